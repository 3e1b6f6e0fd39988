package dns_test

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/musterhq/muster/internal/testing/loopaddr"
)

// upstream is a server outside the cluster: names with "slow" take a while,
// "big" answers need TCP, "missing" ones do not exist.
type upstream struct {
	addr netip.AddrPort

	mu    sync.Mutex
	asked []string
	seen  map[transmission]bool
}

// transmission is the same for a query and its retransmissions, which a slow machine causes.
type transmission struct {
	network, from string
	id            uint16
}

func (u *upstream) record(from net.Addr, query *dns.Msg) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.seen == nil {
		u.seen = map[transmission]bool{}
	}
	key := transmission{from.Network(), from.String(), query.Id}
	if !u.seen[key] {
		u.seen[key] = true
		u.asked = append(u.asked, query.Question[0].Name)
	}
}

func (u *upstream) names() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return append([]string{}, u.asked...)
}

func upstreamServer(t testing.TB) *upstream {
	t.Helper()
	u := &upstream{addr: loopaddr.Free()}
	packets, err := net.ListenPacket("udp4", u.addr.String())
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp4", u.addr.String())
	if err != nil {
		t.Fatal(err)
	}
	u.run(t, &dns.Server{PacketConn: packets, Handler: u})
	u.run(t, &dns.Server{Listener: listener, Handler: u})
	return u
}

func (u *upstream) run(t testing.TB, server *dns.Server) {
	t.Helper()
	started := make(chan struct{})
	server.NotifyStartedFunc = func() { close(started) }
	run(t, func(ctx context.Context) error {
		stop := context.AfterFunc(ctx, func() { _ = server.Shutdown() })
		defer stop()
		return server.ActivateAndServe()
	})
	<-started
}

func (u *upstream) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	name := query.Question[0].Name
	u.record(w.RemoteAddr(), query)
	reply := new(dns.Msg).SetReply(query)
	answers := 1
	switch {
	case strings.HasPrefix(name, "missing"):
		answers, reply.Rcode = 0, dns.RcodeNameError
		soa, _ := dns.NewRR("example.com. 60 IN SOA ns.example.com. host.example.com. 1 2 3 4 60")
		reply.Ns = append(reply.Ns, soa)
	case strings.HasPrefix(name, "big"):
		answers = 200
	case strings.HasPrefix(name, "three.multi"):
		answers = 3
	case strings.HasPrefix(name, "slow"):
		<-time.After(100 * time.Millisecond)
	}
	for i := range answers {
		rr, _ := dns.NewRR(fmt.Sprintf("%s 60 IN A 192.0.2.%d", name, i+1))
		reply.Answer = append(reply.Answer, rr)
	}
	size := 1232
	if _, tcp := w.RemoteAddr().(*net.TCPAddr); tcp {
		size = dns.MaxMsgSize
	}
	reply.Truncate(size)
	_ = w.WriteMsg(reply)
}

func TestForwarding(t *testing.T) {
	u := upstreamServer(t)
	server := serve(t, u.addr)
	for range 3 {
		if got := data(ask(t, "udp", server, "www.example.com.", dns.TypeA).Answer); got != "192.0.2.1" {
			t.Errorf("www.example.com is %s", got)
		}
		if reply := ask(t, "udp", server, "missing.example.com.", dns.TypeA); reply.Rcode != dns.RcodeNameError {
			t.Errorf("missing.example.com: %s", dns.RcodeToString[reply.Rcode])
		}
		if reply := ask(t, "tcp", server, "big.example.com.", dns.TypeA); len(reply.Answer) != 200 {
			t.Errorf("big.example.com has %d addresses, want 200", len(reply.Answer))
		}
	}
	// One question each, and one more by TCP for the big one.
	if asked := u.names(); len(asked) != 4 {
		t.Errorf("upstream was asked for %v, want each once", asked)
	}
}

func TestConcurrentQueriesAreMerged(t *testing.T) {
	u := upstreamServer(t)
	server := serve(t, u.addr)
	var clients sync.WaitGroup
	for range 20 {
		clients.Go(func() {
			if got := data(ask(t, "udp", server, "slow.example.com.", dns.TypeA).Answer); got != "192.0.2.1" {
				t.Errorf("slow.example.com is %s", got)
			}
		})
	}
	clients.Wait()
	if asked := u.names(); len(asked) != 1 {
		t.Errorf("upstream was asked %d times, want once", len(asked))
	}
}

func TestUpstreamsThatFail(t *testing.T) {
	u := upstreamServer(t)
	closed := loopaddr.Free()
	if got := data(ask(t, "udp", serve(t, closed, u.addr), "www.example.com.", dns.TypeA).Answer); got != "192.0.2.1" {
		t.Errorf("with one of two upstreams gone: %q", got)
	}
	if reply := ask(t, "udp", serve(t, closed), "www.example.com.", dns.TypeA); reply.Rcode != dns.RcodeServerFailure {
		t.Errorf("with all upstreams gone: %s", dns.RcodeToString[reply.Rcode])
	}
	if reply := ask(t, "udp", serve(t), "www.example.com.", dns.TypeA); reply.Rcode != dns.RcodeServerFailure {
		t.Errorf("without upstreams: %s", dns.RcodeToString[reply.Rcode])
	}
}

// TestSilentUpstream wants that a server which never answers costs one question
// time, and not all.
func TestSilentUpstream(t *testing.T) {
	unresponsive, err := net.ListenPacket("udp4", loopaddr.Free().String())
	if err != nil {
		t.Fatal(err)
	}
	defer unresponsive.Close()
	u := upstreamServer(t)
	server := serve(t, netip.MustParseAddrPort(unresponsive.LocalAddr().String()), u.addr)
	for _, name := range []string{"www.example.com.", "two.example.com.", "three.example.com."} {
		if got := data(ask(t, "udp", server, name, dns.TypeA).Answer); got != "192.0.2.1" {
			t.Errorf("%s is %q", name, got)
		}
	}
	// The marker is queued behind every query.
	if _, err := unresponsive.WriteTo([]byte{0}, unresponsive.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	asked := map[string]bool{}
	for buffer := make([]byte, 512); ; {
		var query dns.Msg
		if n, _, err := unresponsive.ReadFrom(buffer); err != nil || query.Unpack(buffer[:n]) != nil {
			break
		}
		asked[query.Question[0].Name] = true
	}
	if len(asked) != 1 {
		t.Errorf("the silent server was asked for %v, want only the first name", asked)
	}
}

// TestUpstreamWithoutTCP gets what UDP could carry, which many clients make do with.
func TestUpstreamWithoutTCP(t *testing.T) {
	u := &upstream{addr: loopaddr.Free()}
	packets, err := net.ListenPacket("udp4", u.addr.String())
	if err != nil {
		t.Fatal(err)
	}
	u.run(t, &dns.Server{PacketConn: packets, Handler: u})
	if reply := ask(t, "udp", serve(t, u.addr), "big.example.com.", dns.TypeA); !reply.Truncated || len(reply.Answer) == 0 {
		t.Errorf("got %s, truncated %v, %d answers", dns.RcodeToString[reply.Rcode], reply.Truncated, len(reply.Answer))
	}
}
