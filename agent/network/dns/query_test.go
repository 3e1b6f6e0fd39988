package dns_test

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"

	agentdns "github.com/musterhq/muster/agent/network/dns"
	"github.com/musterhq/muster/internal/testing/loopaddr"
	"github.com/musterhq/muster/internal/testing/poll"
)

// TestReplyHasTheNameAsAsked wants the letters back as they came: some resolvers mix upper
// and lower case, and take an answer with others for a forged one.
func TestReplyHasTheNameAsAsked(t *testing.T) {
	server := serve(t, upstreamServer(t).addr)
	for _, name := range []string{"WhoAmI.default.SVC.cluster.local.", "wWw.ExamplE.com.", "www.example.COM."} {
		reply := ask(t, "udp", server, name, dns.TypeA)
		if len(reply.Answer) != 1 || reply.Question[0].Name != name || reply.Answer[0].Header().Name != name {
			t.Errorf("asked for %s, got %v", name, reply)
		}
	}
}

// exchangeRaw sends bytes, and gives what comes back: the answer where one is wanted, and
// otherwise what came before the answer to a second query. The server has several readers,
// so either may be answered first.
func exchangeRaw(t *testing.T, server string, sent []byte, wanted bool) *dns.Msg {
	t.Helper()
	conn, err := net.Dial("udp4", server)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	whole, err := new(dns.Msg).SetQuestion("whoami.default.svc.cluster.local.", dns.TypeA).Pack()
	if err != nil {
		t.Fatal(err)
	}
	whole[0], whole[1] = 0xff, 0xff
	for _, b := range [][]byte{sent, whole} {
		if _, err := conn.Write(b); err != nil {
			t.Fatal(err)
		}
	}
	var first *dns.Msg
	for second := false; !second || (wanted && first == nil); {
		in := make([]byte, 1500)
		if err := conn.SetReadDeadline(time.Now().Add(poll.Limit)); err != nil {
			t.Fatal(err)
		}
		n, err := conn.Read(in)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("no answer after %x", sent)
		}
		reply := new(dns.Msg)
		if err := reply.Unpack(in[:n]); err != nil {
			t.Fatalf("%x is answered by %x: %v", sent, in[:n], err)
		}
		if reply.Id == 0xffff {
			second = true
		} else {
			first = reply
		}
	}
	return first
}

func TestInvalidQueries(t *testing.T) {
	server := serve(t)
	packed := func(change func(*dns.Msg)) []byte {
		m := new(dns.Msg).SetQuestion("whoami.default.svc.cluster.local.", dns.TypeA)
		m.Id = 7
		change(m)
		b, err := m.Pack()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	none := -1
	for name, test := range map[string]struct {
		sent  []byte
		rcode int
	}{
		"an answer":      {packed(func(m *dns.Msg) { m.Response = true }), none},
		"half a header":  {packed(func(*dns.Msg) {})[:7], none},
		"half a name":    {packed(func(*dns.Msg) {})[:20], dns.RcodeFormatError},
		"no type":        {packed(func(*dns.Msg) {})[:46], dns.RcodeFormatError},
		"no question":    {packed(func(m *dns.Msg) { m.Question = nil }), dns.RcodeFormatError},
		"two questions":  {packed(func(m *dns.Msg) { m.Question = append(m.Question, m.Question[0]) }), dns.RcodeFormatError},
		"an update":      {packed(func(m *dns.Msg) { m.Opcode = dns.OpcodeUpdate }), dns.RcodeNotImplemented},
		"another class":  {packed(func(m *dns.Msg) { m.Question[0].Qclass = dns.ClassCHAOS }), dns.RcodeRefused},
		"half an option": {packed(func(m *dns.Msg) { m.SetEdns0(1232, false) })[:54], dns.RcodeFormatError},
		"a pointed name": {append(packed(func(m *dns.Msg) { m.Question = nil })[:4], 0, 1, 0, 0, 0, 0, 0, 0, 0xc0, 12, 0, 1, 0, 1), dns.RcodeFormatError},
	} {
		reply, got := exchangeRaw(t, server, test.sent, test.rcode != none), none
		if reply != nil {
			got = reply.Rcode
		}
		if got != test.rcode {
			t.Errorf("%s: got %d, want %d", name, got, test.rcode)
		}
	}
}

func TestClientPayloadSize(t *testing.T) {
	server := serve(t)
	for size, whole := range map[uint16]bool{100: false, 512: false, 1232: false, 4096: true, 65535: true} {
		query := new(dns.Msg).SetQuestion("many.default.svc.cluster.local.", dns.TypeA).SetEdns0(size, true)
		client := dns.Client{UDPSize: 65535}
		reply, _, err := client.Exchange(query, server)
		if err != nil {
			t.Fatal(err)
		}
		opt := reply.IsEdns0()
		reply.Compress = true
		if reply.Truncated == whole || len(reply.Answer) == 0 || reply.Len() > max(512, int(size)) || opt == nil || !opt.Do() {
			t.Errorf("for %d bytes: %d of them, truncated %v, %d answers, %v", size, reply.Len(), reply.Truncated, len(reply.Answer), opt)
		}
	}
}

// changing is a view whose service another one takes the place of.
type changing struct {
	*view[*corev1.Service]
	now atomic.Pointer[corev1.Service]
}

func (c *changing) Get(string, string) (*corev1.Service, bool) {
	s := c.now.Load()
	return s, s != nil
}

func TestChangesInvalidateTheCache(t *testing.T) {
	services, endpoints := cluster()
	c := &changing{view: services}
	at := loopaddr.New()
	s, err := agentdns.New(agentdns.Config{Address: at, Port: port, Services: c, EndpointSlices: endpoints,
		Upstreams: []netip.AddrPort{}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	run(t, s.Run)
	<-s.Ready()
	for _, want := range []string{"", "10.96.0.1", "10.96.0.2", ""} {
		c.now.Store(nil)
		if want != "" {
			c.now.Store(service("new", corev1.ServiceSpec{ClusterIP: want, Ports: http}))
		}
		s.Changed()
		for range 2 {
			if got := data(ask(t, "udp", netip.AddrPortFrom(at, port).String(), "new.default.svc.cluster.local.", dns.TypeA).Answer); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	}
}

// TestAddressesAreRotated has a name outside with several addresses, whose order is
// kept for as long as the answer is.
func TestAddressesAreRotated(t *testing.T) {
	server := serve(t, upstreamServer(t).addr)
	first := map[string]bool{}
	for range 100 {
		reply := ask(t, "udp", server, "three.multi.example.com.", dns.TypeA)
		if got := data(reply.Answer); got != "192.0.2.1, 192.0.2.2, 192.0.2.3" {
			t.Fatalf("got %s", got)
		}
		first[strings.Fields(reply.Answer[0].String())[4]] = true
	}
	if len(first) != 3 {
		t.Errorf("clients begin with %v", first)
	}
}
