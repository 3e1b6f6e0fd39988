package proxy_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/ingress/proxy/proxytest"
)

// identity is a certificate that is its own CA.
type identity struct {
	ingressconfig.Certificate
	pair []tls.Certificate
	pool *x509.CertPool
}

func newIdentity(t *testing.T, name string) identity {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	template := &x509.Certificate{DNSNames: []string{name}, URIs: []*url.URL{{Scheme: "spiffe", Host: name}}, NotAfter: time.Now().Add(time.Hour)}
	template.Subject.CommonName = name
	der, _ := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	secret, _ := x509.MarshalPKCS8PrivateKey(key)
	chain, keyPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})
	pair, err := tls.X509KeyPair(chain, keyPEM)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(pair.Leaf)
	return identity{ingressconfig.Certificate{Chain: string(chain), Key: string(keyPEM)}, []tls.Certificate{pair}, pool}
}

func secure(host string, id identity, routes ...ingressconfig.Route) ingressconfig.VirtualHost {
	return ingressconfig.VirtualHost{Port: 443, Protocol: ingressconfig.HTTPS, Host: host, TLS: &ingressconfig.ServerTLS{Certificates: []ingressconfig.Certificate{id.Certificate}}, Routes: routes}
}

func serveTLS(t *testing.T, h http.Handler, config *tls.Config) netip.AddrPort {
	server := httptest.NewUnstartedServer(h)
	server.TLS, server.EnableHTTP2, server.Config.ErrorLog = config, true, log.New(io.Discard, "", 0)
	config.NextProtos = []string{"h2", "http/1.1"}
	server.StartTLS()
	t.Cleanup(server.Close)
	return netip.MustParseAddrPort(server.Listener.Addr().String())
}

// greet returns the name in the certificate that a server name gets.
func greet(t *testing.T, rig *proxytest.Rig, name string) (string, error) {
	c := tls.Client(dial(t, rig, "tcp", "443"), &tls.Config{ServerName: name, InsecureSkipVerify: true})
	defer c.Close()
	if err := c.Handshake(); err != nil {
		return "", err
	}
	return c.ConnectionState().PeerCertificates[0].DNSNames[0], nil
}

func TestCertificatesAreChosenByNameAndChangeAtOnce(t *testing.T) {
	rig, client := newRig(t, "a")
	both := secure("*.test", newIdentity(t, "*.test"))
	both.TLS.Certificates = append(both.TLS.Certificates, newIdentity(t, "x.y.test").Certificate)
	rig.Set("rest", shard(both, ingressconfig.VirtualHost{Port: 443, Protocol: ingressconfig.HTTPS, Host: "bare.example", TLS: &ingressconfig.ServerTLS{}}))
	rig.Set("a", shard(secure("a.test", newIdentity(t, "old"), to("/", "a"))))
	equal(t, "protocol", get(t, client, "https://a.test/").Proto, "HTTP/2.0")
	rig.Set("a", shard(secure("a.test", newIdentity(t, "new"), to("/", "a"))))
	if err := rig.SetShard("broken", shard(secure("broken.test", identity{}))); err == nil {
		t.Error("a certificate that is none was taken")
	}
	for name, want := range map[string]string{"A.test": "new", "b.test": "*.test", "x.y.test": "x.y.test", "bare.example": "ingress.invalid", "other.example": "", "broken.test": ""} {
		got, _ := greet(t, rig, name)
		equal(t, name, got, want)
	}
	equal(t, "the connection from before", get(t, client, "https://a.test/").TLS.PeerCertificates[0].DNSNames[0], "old")
}

func TestARequestForAnotherScopeIsMisdirected(t *testing.T) {
	rig, _ := newRig(t, "a")
	id := newIdentity(t, "any")
	var vhosts []ingressconfig.VirtualHost
	for _, scope := range []string{"", "*.test", "b.test"} {
		s := secure(scope, id, to("/", "a"))
		s.Scope = scope
		vhosts = append(vhosts, s)
	}
	rig.Set("p", shard(vhosts...))
	for _, c := range [][3]string{{"a.test", "c.test", "a"}, {"a.test", "b.test", "421"}, {"b.test", "x.example", "421"}, {"x.example", "y.example", "a"}} {
		equal(t, c[0]+" asked for "+c[1], get(t, rig.Client(frontend, nil), "https://"+c[0], "Host: "+c[1]).outcome(), c[2])
	}
}

func TestARequestForTheNameOfAStreamIsMisdirected(t *testing.T) {
	rig, client := newRig(t, "wild")
	rig.Set("p", shard(secure("*.test", newIdentity(t, "*.test"), to("/", "wild")), ingressconfig.VirtualHost{Port: 443, Protocol: ingressconfig.TLS, Host: "through.test"}))
	for host, want := range map[string]string{"b.test": "wild", "through.test": "421"} {
		equal(t, host, get(t, client, "https://a.test/", "Host: "+host).outcome(), want)
	}
}

func TestClientCertificates(t *testing.T) {
	rig, _ := newRig(t, "a")
	id, friend, stranger := newIdentity(t, "any"), newIdentity(t, "friend"), newIdentity(t, "friend")
	closed, optional, wild := secure("closed.test", id, to("/", "a")), secure("optional.test", id, to("/", "a")), secure("*.wild.test", id, to("/", "a"))
	closed.TLS.ClientCAs, wild.TLS.ClientCAs, optional.TLS.ClientCAs, optional.TLS.ClientOptional = friend.Chain, friend.Chain, friend.Chain, true
	rig.Set("p", shard(closed, optional, wild, secure("open.wild.test", id)))
	for _, c := range []struct {
		who                 identity
		greets, asks, wants string
	}{
		{friend, "closed.test", "closed.test", "200"}, {stranger, "closed.test", "closed.test", "refused"}, {identity{}, "closed.test", "closed.test", "refused"},
		{stranger, "optional.test", "optional.test", "200"}, {identity{}, "optional.test", "optional.test", "200"},
		{stranger, "optional.test", "closed.test", "421"}, {identity{}, "open.wild.test", "closed.test", "421"},
		{friend, "open.wild.test", "optional.test", "421"},
		// The open virtual host has no route, and the next is not open.
		{identity{}, "open.wild.test", "open.wild.test", "421"},
	} {
		got := "refused"
		client := rig.Client(frontend, &tls.Config{InsecureSkipVerify: true, ServerName: c.greets, Certificates: c.who.pair})
		if response, err := client.Get("https://" + c.asks); err == nil {
			got = read(t, response, nil).Status[:3]
		}
		equal(t, c.greets+" asked for "+c.asks, got, c.wants)
	}
}

func TestTLSToBackends(t *testing.T) {
	rig, client := newRig(t)
	server, ours, other := newIdentity(t, "in.test"), newIdentity(t, "proxy"), newIdentity(t, "in.test")
	endpoints(rig, "a", serveTLS(t, echo("a"), &tls.Config{Certificates: server.pair, ClientCAs: ours.pool, ClientAuth: tls.RequireAndVerifyClientCert}))
	// Those that fail come after one that has left a connection open.
	for i, c := range []struct {
		tls  ingressconfig.ClientTLS
		want string
	}{
		{ingressconfig.ClientTLS{ServerName: "in.test", CAs: server.Chain, Certificate: &ours.Certificate}, "a"},
		{ingressconfig.ClientTLS{ServerName: "in.test", CAs: server.Chain}, "502"},
		{ingressconfig.ClientTLS{ServerName: "in.test", CAs: other.Chain, Certificate: &ours.Certificate}, "502"},
		{ingressconfig.ClientTLS{ServerName: "x.test", CAs: server.Chain, Certificate: &ours.Certificate}, "502"},
		{ingressconfig.ClientTLS{CAs: server.Chain, Certificate: &ours.Certificate}, "502"},
		{ingressconfig.ClientTLS{ServerName: "x.test", CAs: server.Chain, DNSNames: []string{"y.test", "in.test"}, Certificate: &ours.Certificate}, "a"},
		{ingressconfig.ClientTLS{ServerName: "x.test", CAs: server.Chain, URIs: []string{"spiffe://in.test"}, Certificate: &ours.Certificate}, "a"},
		{ingressconfig.ClientTLS{ServerName: "in.test", CAs: server.Chain, URIs: []string{"spiffe://x.test"}, Certificate: &ours.Certificate}, "502"},
		{ingressconfig.ClientTLS{Unverified: true, Certificate: &ours.Certificate}, "a"},
	} {
		for _, http2 := range []bool{false, true} {
			rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) { r.Backends[0].TLS, r.Backends[0].HTTP2 = &c.tls, http2 })))
			if a := get(t, client, "http://a/"); a.outcome() != c.want || (c.want == "a" && (a.seen.Proto == "HTTP/2.0") != http2) {
				t.Errorf("case %d, HTTP/2 %v: %s by %s", i, http2, a.outcome(), a.seen.Proto)
			}
		}
	}
}

func TestPassthroughAndTerminationShareAPort(t *testing.T) {
	rig, _ := newRig(t, "web", "ended")
	inner, outer := newIdentity(t, "through.test"), newIdentity(t, "*.test")
	endpoints(rig, "through", serveTLS(t, echo("through"), &tls.Config{Certificates: inner.pair}))
	stream := func(name string) *ingressconfig.Stream {
		return &ingressconfig.Stream{Backends: []ingressconfig.Backend{service(name)}}
	}
	ended := secure("ended.test", outer)
	ended.Protocol, ended.Stream = ingressconfig.TLS, stream("ended")
	rig.Set("p", shard(secure("web.test", outer, to("/", "web")), ended,
		ingressconfig.VirtualHost{Port: 443, Protocol: ingressconfig.TLS, Host: "through.test", Stream: stream("through")},
		ingressconfig.VirtualHost{Port: 443, Protocol: ingressconfig.TLS, Host: "nowhere.test", Stream: stream("nobody")}))
	for name, id := range map[string]identity{"web": outer, "ended": outer, "through": inner} {
		a := get(t, rig.Client(frontend, &tls.Config{RootCAs: id.pool}), "https://"+name+".test/")
		equal(t, name, a.outcome(), name)
		equal(t, name+" was read as HTTP", a.seen.Header.Get("X-Real-IP") != "", name == "web")
	}
	if _, err := greet(t, rig, "unknown.test"); err == nil || !strings.Contains(err.Error(), "unrecognized name") {
		t.Errorf("an unknown name beside HTTPS: %v", err)
	}
	rig.Set("p", shard(ingressconfig.VirtualHost{Port: 443, Protocol: ingressconfig.TLS, Host: "nowhere.test", Stream: stream("nobody")}))
	for _, name := range []string{"nowhere.test", "unknown.test"} {
		if _, err := greet(t, rig, name); !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
