// Package dnstest provides an authoritative DNS server on loopback that accepts signed updates (RFC 2136).
package dnstest

import (
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// The TSIG key that updates must be signed with.
const (
	KeyName = "acme"
	Secret  = "dGVzdC1rZXktb2YtdGhlLWRucy1zZXJ2ZXI="
)

// Server is a DNS server. It follows CNAME records among its own records, so it can also act as a resolver.
type Server struct {
	// Addr is the address for both UDP and TCP.
	Addr string
	// Hidden omits TXT records from responses, as a secondary server does before a zone transfer.
	Hidden atomic.Bool
	// ReadOnly rejects updates with REFUSED.
	ReadOnly atomic.Bool

	zones   []string
	mu      sync.Mutex
	records []dns.RR
}

// New starts a server that accepts updates for the zones, and stops it when the test ends.
func New(t testing.TB, zones ...string) *Server {
	tcp, udp := listen(t)
	s := &Server{Addr: tcp.Addr().String(), zones: zones}
	for _, server := range []*dns.Server{{Listener: tcp}, {PacketConn: udp}} {
		started := make(chan struct{})
		server.Handler, server.TsigSecret, server.NotifyStartedFunc = s, map[string]string{KeyName + ".": Secret}, func() { close(started) }
		server.MsgAcceptFunc = func(dns.Header) dns.MsgAcceptAction { return dns.MsgAccept }
		go func() { _ = server.ActivateAndServe() }()
		<-started
		t.Cleanup(func() { _ = server.Shutdown() })
	}
	return s
}

// listen opens the same port for TCP and UDP.
func listen(t testing.TB) (net.Listener, net.PacketConn) {
	for attempt := 0; ; attempt++ {
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		udp, err := net.ListenPacket("udp", tcp.Addr().String())
		if err == nil {
			return tcp, udp
		}
		tcp.Close()
		if attempt == 20 {
			t.Fatal(err)
		}
	}
}

// Add adds records in zone file syntax.
func (s *Server) Add(t testing.TB, lines ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, line := range lines {
		rr, err := dns.NewRR(line)
		if err != nil {
			t.Fatal(err)
		}
		s.records = append(s.records, rr)
	}
}

// Clear removes all records.
func (s *Server) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records = nil
}

// TXT returns the TXT records as "name value", sorted.
func (s *Server) TXT() (out []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, rr := range s.records {
		if txt, ok := rr.(*dns.TXT); ok {
			out = append(out, txt.Hdr.Name+" "+txt.Txt[0])
		}
	}
	slices.Sort(out)
	return out
}

// ServeDNS implements dns.Handler.
func (s *Server) ServeDNS(w dns.ResponseWriter, request *dns.Msg) {
	s.mu.Lock()
	defer s.mu.Unlock()
	response := new(dns.Msg).SetReply(request)
	switch tsig := request.IsTsig(); {
	case request.Opcode != dns.OpcodeUpdate:
		response.Authoritative, response.Answer = true, s.lookup(request.Question[0].Name, request.Question[0].Qtype, 0)
	case tsig == nil:
		response.Rcode = dns.RcodeRefused
	case w.TsigStatus() != nil:
		response.Rcode = dns.RcodeNotAuth
		response.SetTsig(tsig.Hdr.Name, tsig.Algorithm, tsig.Fudge, time.Now().Unix()).IsTsig().Error = dns.RcodeBadSig
	default:
		response.Rcode = s.update(request)
		response.SetTsig(tsig.Hdr.Name, tsig.Algorithm, tsig.Fudge, time.Now().Unix())
	}
	_ = w.WriteMsg(response)
}

func (s *Server) lookup(name string, kind uint16, depth int) (answer []dns.RR) {
	for _, rr := range s.records {
		switch alias, isAlias := rr.(*dns.CNAME); {
		case rr.Header().Name != name:
		case rr.Header().Rrtype == kind && (kind != dns.TypeTXT || !s.Hidden.Load()):
			answer = append(answer, rr)
		case isAlias && depth < 8:
			return append([]dns.RR{rr}, s.lookup(alias.Target, kind, depth+1)...)
		}
	}
	return answer
}

func (s *Server) update(request *dns.Msg) (rcode int) {
	zone := request.Question[0].Name
	switch {
	case !slices.ContainsFunc(s.zones, func(z string) bool { return z+"." == zone }):
		return dns.RcodeNotAuth
	case slices.ContainsFunc(request.Ns, func(rr dns.RR) bool { return !dns.IsSubDomain(zone, rr.Header().Name) }):
		return dns.RcodeNotZone
	case s.ReadOnly.Load():
		return dns.RcodeRefused
	}
	for _, rr := range request.Ns {
		add := rr.Header().Class == dns.ClassINET
		rr.Header().Class = dns.ClassINET
		s.records = slices.DeleteFunc(s.records, func(have dns.RR) bool { return dns.IsDuplicate(have, rr) })
		if add {
			s.records = append(s.records, rr)
		}
	}
	return dns.RcodeSuccess
}
