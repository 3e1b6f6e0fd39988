package dns_test

import (
	"io"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"

	agentdns "github.com/musterhq/muster/agent/network/dns"
	"github.com/musterhq/muster/internal/model/corefile"
	"github.com/musterhq/muster/internal/testing/loopaddr"
)

// configured is a server that answers as the config map says, with what it says changed first.
func configured(t *testing.T, upstream netip.AddrPort, data map[string]string, log io.Writer) (*agentdns.Server, string) {
	t.Helper()
	services, endpoints := cluster()
	at := loopaddr.Free()
	s, err := agentdns.New(agentdns.Config{Address: at.Addr(), Port: port, Services: services, EndpointSlices: endpoints,
		ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), Upstreams: []netip.AddrPort{upstream}, Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	configure(t, s, data)
	run(t, s.Run)
	<-s.Ready()
	return s, at.String()
}

// output is what a server logs.
type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

func configure(t *testing.T, s *agentdns.Server, data map[string]string) {
	t.Helper()
	config, err := corefile.Read(data)
	if err != nil {
		t.Fatal(err)
	}
	s.Configure(config)
}

func TestConfigure(t *testing.T) {
	node, corp := upstreamServer(t), upstreamServer(t)
	const ns = ".default.svc.cluster.local."
	logged := new(output)
	s, server := configured(t, node.addr, nil, logged)
	data1 := map[string]string{
		"a.server": `
corp.example 10.in-addr.arpa {
    forward . ` + corp.addr.String() + `
    cache 7
}
log.example {
    log
    forward . /etc/resolv.conf
}
shop.example {
    rewrite name regex (.*)\.shop\.example {1}.default.svc.cluster.local
    forward . ` + server + ` # itself: the name is another one by then
}
closed.example {
    hosts {
        10.0.0.9 a.closed.example
    }
}`,
		"b.override": `
hosts {
    10.0.0.7 db.example.com
    fd00::7  db.example.com
    10.0.0.8 *.apps.example.com
    10.0.0.6 listed.corp2.example
    192.0.2.66 www.example.com
    ttl 77
    fallthrough
}
forward corp2.example ` + corp.addr.String() + `
template IN A ip.example {
    match ^(\d+)\.ip\.example\.$
    answer "{{ .Name }} 60 IN A 10.0.0.{{ index .Match 1 }}"
    fallthrough
}
template ANY ANY blocked.example {
    rcode NXDOMAIN
}
template IN A alias.example {
    answer "{{ .Name }} 60 IN CNAME whoami.default.svc.cluster.local."
}
rewrite name old.example.com www.example.com
rewrite name suffix .here.example .default.svc.cluster.local`,
	}
	ask(t, "udp", server, "db.example.com.", dns.TypeA) // It must not be kept.
	configure(t, s, data1)
	for _, test := range []struct {
		name  string
		qtype uint16
		rcode int
		want  string
	}{
		{"www.corp.example.", dns.TypeA, dns.RcodeSuccess, "192.0.2.1"},
		{"4.3.2.10.in-addr.arpa.", dns.TypePTR, dns.RcodeSuccess, "192.0.2.1"}, // It answers everybody so.
		{"2.1.244.10.in-addr.arpa.", dns.TypePTR, dns.RcodeSuccess, "db-0.db" + ns},
		{"10.1.244.10.in-addr.arpa.", dns.TypePTR, dns.RcodeNameError, ""},
		{"WhoAmI.shop.example.", dns.TypeA, dns.RcodeSuccess, "10.96.7.7"},
		{"none.shop.example.", dns.TypeA, dns.RcodeNameError, ""},
		{"other.shop.example.", dns.TypeA, dns.RcodeNameError, ""},
		{"a.closed.example.", dns.TypeA, dns.RcodeSuccess, "10.0.0.9"},
		{"b.closed.example.", dns.TypeA, dns.RcodeNameError, ""},
		{"db.example.com.", dns.TypeA, dns.RcodeSuccess, "10.0.0.7"},
		{"db.example.com.", dns.TypeAAAA, dns.RcodeSuccess, "fd00::7"},
		{"db.example.com.", dns.TypeTXT, dns.RcodeSuccess, ""},
		{reverse("fd00::7"), dns.TypePTR, dns.RcodeSuccess, "db.example.com."},
		{"old.example.com.", dns.TypeA, dns.RcodeSuccess, "192.0.2.66"},
		{"any.apps.example.com.", dns.TypeA, dns.RcodeSuccess, "10.0.0.8"},
		{"a.b.apps.example.com.", dns.TypeA, dns.RcodeSuccess, "192.0.2.1"},
		{"listed.corp2.example.", dns.TypeA, dns.RcodeSuccess, "10.0.0.6"},
		{"5.ip.example.", dns.TypeA, dns.RcodeSuccess, "10.0.0.5"},
		{"x.ip.example.", dns.TypeA, dns.RcodeSuccess, "192.0.2.1"},
		{"a.blocked.example.", dns.TypeAAAA, dns.RcodeNameError, ""},
		{"whoami.here.example.", dns.TypeA, dns.RcodeSuccess, "10.96.7.7"},
		{"whoami" + ns, dns.TypeA, dns.RcodeSuccess, "10.96.7.7"},
	} {
		for range 2 { // made, and kept
			reply := ask(t, "udp", server, test.name, test.qtype)
			if reply.Rcode != test.rcode || data(reply.Answer) != test.want {
				t.Errorf("%s: %s %q, want %s %q", test.name, dns.RcodeToString[reply.Rcode], data(reply.Answer), dns.RcodeToString[test.rcode], test.want)
			}
			for _, rr := range reply.Answer {
				if rr.Header().Name != test.name {
					t.Errorf("asked for %s, and %s is answered", test.name, rr.Header().Name)
				}
			}
		}
	}
	if asked := corp.names(); !slices.Equal(asked, []string{"www.corp.example.", "4.3.2.10.in-addr.arpa."}) {
		t.Errorf("the server of corp.example was asked for %v", asked)
	}
	if asked := strings.Join(node.names(), " "); asked != "db.example.com. a.b.apps.example.com. x.ip.example." {
		t.Errorf("the node's server was asked for %v", asked)
	}
	// An alias leads to what is said here, too.
	for name, want := range map[string]string{"outside" + ns: "192.0.2.66, www.example.com.", "alias.example.": "10.96.7.7, whoami" + ns} {
		if got := data(ask(t, "udp", server, name, dns.TypeA).Answer); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	ask(t, "udp", server, "www.log.example.", dns.TypeA)
	if got := logged.String(); strings.Count(got, "msg=query") != 1 || !strings.Contains(got, "name=www.log.example. type=A client=127.") || !strings.Contains(got, "answer=NOERROR") {
		t.Errorf("logged: %s", got)
	}
	for name, most := range map[string]uint32{"www.corp.example.": 7, "db.example.com.": 77} {
		if ttl := ask(t, "udp", server, name, dns.TypeA).Answer[0].Header().Ttl; ttl > most || ttl < most-5 {
			t.Errorf("%s may be kept for %d s, want %d", name, ttl, most)
		}
	}
	configure(t, s, nil)
	if got := data(ask(t, "udp", server, "db.example.com.", dns.TypeA).Answer); got != "192.0.2.1" {
		t.Errorf("after the config map is gone, db.example.com is %s", got)
	}
}
