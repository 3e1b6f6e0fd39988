package dns01

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/dnstest"
)

// parse reads KEY=VALUE pairs. A later pair overrides an earlier pair.
func parse(pairs ...string) (*Config, error) {
	data := map[string][]byte{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		data[key] = []byte(value)
	}
	return Parse(data)
}

func configure(t *testing.T, pairs ...string) *Config {
	t.Helper()
	c, err := parse(pairs...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// keysFor returns a configuration that sends all updates and queries to one server.
func keysFor(address string, pairs ...string) []string {
	return append([]string{
		"dns-provider=rfc2136", "zones=a.test", "dns-server=" + address, "dns-resolvers=" + address,
		"tsig-key-name=" + dnstest.KeyName, "tsig-secret=" + dnstest.Secret,
	}, pairs...)
}

// expect checks that an error's problem or remedy contains want, or that there is no error if want is empty.
func expect(t *testing.T, err error, want string) {
	t.Helper()
	text := fmt.Sprint(err)
	if e, ok := errors.AsType[*Error](err); ok {
		text += " " + e.Remedy
	}
	if (err == nil) != (want == "") || !strings.Contains(text, want) {
		t.Errorf("got %s, want %q", text, want)
	}
}

var challenge = Record{Zone: "a.test", Name: "_acme-challenge.a.test", Value: "one"}

func TestParse(t *testing.T) {
	for pair, want := range map[string]string{
		"zones=A.test., _acme-challenge.b.test\r\n":            "",
		"dns-resolvers=2001:db8::1,[2001:db8::2]:5353 ns.test": "",
		"tsig-algorithm=HMAC-SHA512":                           "",
		"dns-provider=route53":                                 "dns-provider must be one of cloudflare, duckdns, porkbun, rfc2136",
		"dns-provider=cloudflare":                              "dns-server does not apply to dns-provider cloudflare",
		"zones=":                                               "zones must list domains",
		"zones=.":                                              "zones must list domains",
		"zones=*.a.test":                                       "without wildcards",
		"dns-server=udp://ns.test":                             "HOST:PORT",
		"dns-resolvers=a,b,c,d,e":                              "at most 4",
		"dns-propagation-timeout=90":                           "must be a duration",
		"dns-propagation-delay=1h":                             "from 0s to 20m",
		"tsig-algorithm=hmac-md5":                              "must be hmac-sha256",
		`tsig-secret="c2VjcmV0"`:                               "without quotes",
		"api-token=Bearer 0123456789ab":                        "without quotes or spaces",
	} {
		_, err := parse(keysFor("ns.test", pair)...)
		expect(t, err, want)
	}
	_, err := parse("zones=a.test")
	expect(t, err, "zones applies only to DNS-01")
	_, err = parse("dns-provider=duckdns", "api-token=x")
	expect(t, err, "requires the key zones")
	_, err = parse("dns-provider=porkbun", "zones=a.test", "api-key=x")
	expect(t, err, "requires the key api-secret-key")
}

func TestZonesEndAtLabels(t *testing.T) {
	c := configure(t, keysFor("ns.test")...)
	for host, want := range map[string]bool{"a.test": true, "*.a.test": true, "x.y.a.test": true, "ba.test": false, "*.test": false, "a.test.b.test": false} {
		if c.Serves(host) != want {
			t.Errorf("%s: served is not %v", host, want)
		}
	}
}

func TestUpdatesKeepOtherValues(t *testing.T) {
	server := dnstest.New(t, "a.test")
	server.Add(t, `_acme-challenge.a.test. TXT "other"`)
	c := configure(t, keysFor(server.Addr, "tsig-key-name=ACME.", "tsig-algorithm=hmac-sha512")...)
	expect(t, c.Create(t.Context(), challenge), "")
	if got := server.TXT(); len(got) != 2 || got[0] != "_acme-challenge.a.test. one" {
		t.Errorf("after the creation: %q", got)
	}
	for range 2 {
		expect(t, c.Remove(t.Context(), challenge), "")
	}
	if got := server.TXT(); len(got) != 1 || got[0] != "_acme-challenge.a.test. other" {
		t.Errorf("after the removal: %q", got)
	}
}

func TestRejectedUpdatesHaveRemedies(t *testing.T) {
	server := dnstest.New(t, "a.test")
	expect(t, configure(t, keysFor(server.Addr, "tsig-secret=d3Jvbmc=")...).Create(t.Context(), challenge), "BADSIG An administrator must check tsig-key-name")
	c := configure(t, keysFor(server.Addr)...)
	expect(t, c.Create(t.Context(), Record{Zone: "x.a.test", Name: "_acme-challenge.x.a.test", Value: "v"}), "set challenge-zones")
	server.ReadOnly.Store(true)
	expect(t, c.Create(t.Context(), challenge), "update policy")
}

func TestLocate(t *testing.T) {
	server := dnstest.New(t)
	server.Add(t, "_acme-challenge.a.test. CNAME hop.b.test.", "hop.b.test. CNAME A.acme.test.",
		"_acme-challenge.loop.a.test. CNAME _acme-challenge.loop.a.test.", "_acme-challenge.away.a.test. CNAME b.test.")
	for _, c := range []struct{ host, zones, want, problem string }{
		{"a.test", "a.test", "a.test _acme-challenge.a.test", ""},
		{"x.y.a.test", "y.a.test,a.test", "y.a.test _acme-challenge.x.y.a.test", ""},
		{"a.test", "_acme-challenge.a.test", "_acme-challenge.a.test _acme-challenge.a.test", ""},
		{"a.test", "acme.test", "acme.test a.acme.test", ""},
		{"none.a.test", "acme.test", " ", "Create a CNAME record from that name to a name in acme.test"},
		{"loop.a.test", "acme.test", " ", "is not delegated"},
		{"away.a.test", "acme.test", " ", "is not delegated"},
	} {
		r, err := configure(t, keysFor(server.Addr, "challenge-zones="+c.zones)...).Locate(t.Context(), c.host, "v")
		expect(t, err, c.problem)
		if r.Zone+" "+r.Name != c.want {
			t.Errorf("%+v: got %+v", c, r)
		}
	}
	porkbun := configure(t, "dns-provider=porkbun", "api-key=k", "api-secret-key=s", "zones=a.test", "challenge-zones=b.test", "dns-resolvers="+server.Addr)
	_, err := porkbun.Locate(t.Context(), "away.a.test", "v")
	expect(t, err, "would remove unrelated TXT records")
}

func TestNameServersTakePrecedenceOverResolvers(t *testing.T) {
	resolver, primary := dnstest.New(t), dnstest.New(t)
	resolver.Add(t, "a.test. NS ns.a.test.", "ns.a.test. A 127.0.0.1")
	primary.Add(t, `_acme-challenge.a.test. TXT "one"`)
	c := configure(t, keysFor(resolver.Addr)...)
	_, c.nameServerPort, _ = net.SplitHostPort(primary.Addr)
	expect(t, c.Await(t.Context(), []Record{challenge}), "")

	secondary := dnstest.New(t)
	resolver.Add(t, `_acme-challenge.a.test. TXT "one"`)
	servers := map[string][]string{"a.test": {primary.Addr, secondary.Addr}}
	expect(t, c.check(t.Context(), challenge, servers), "name server "+secondary.Addr+" does not return the record")
	secondary.Add(t, "_acme-challenge.a.test. CNAME b.test.")
	expect(t, c.check(t.Context(), challenge, servers), "returns a CNAME record to b.test")
}

func TestAwaitWithoutNameServers(t *testing.T) {
	server := dnstest.New(t)
	server.Add(t, `_acme-challenge.a.test. TXT "stale"`)
	c := configure(t, keysFor(server.Addr)...)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	expect(t, c.Await(ctx, []Record{challenge}), "did not propagate")
	expect(t, configure(t, keysFor(server.Addr, "dns-propagation-timeout=0")...).Await(t.Context(), []Record{challenge}), "")
	server.Add(t, `_acme-challenge.a.test. TXT "one"`)
	expect(t, c.Await(t.Context(), []Record{challenge}), "")
}
