package dns_test

import (
	"net"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"github.com/musterhq/muster/internal/testing/loopaddr"
)

// hundred is a response that needs about 1,600 bytes.
func hundred(query *dns.Msg) *dns.Msg {
	reply := new(dns.Msg).SetReply(query)
	reply.Compress = true
	for i := range 100 {
		reply.Answer = append(reply.Answer, &dns.A{
			Hdr: dns.RR_Header{Name: query.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 60}, A: net.IPv4(192, 0, 2, byte(i)),
		})
	}
	return reply
}

func respond(w dns.ResponseWriter, query *dns.Msg) { _ = w.WriteMsg(hundred(query)) }

// cutOff drops the end of the response, and does not set the TC bit.
func cutOff(bytes int) dns.HandlerFunc {
	return func(w dns.ResponseWriter, query *dns.Msg) {
		wire, _ := hundred(query).Pack()
		_, _ = w.Write(wire[:len(wire)-bytes])
	}
}

func TestFlawedUpstreams(t *testing.T) {
	var received atomic.Int32
	for name, flawed := range map[string]struct{ udp, tcp dns.HandlerFunc }{
		"oversized UDP response": {udp: respond},
		"lost packet": {udp: func(w dns.ResponseWriter, query *dns.Msg) {
			if received.Add(1) > 1 {
				respond(w, query)
			}
		}},
		"UDP is dropped":          {udp: func(dns.ResponseWriter, *dns.Msg) {}, tcp: respond},
		"UDP is rejected":         {tcp: respond},
		"cut off within a record": {udp: cutOff(3), tcp: respond},
		"cut off after a record":  {udp: cutOff(16), tcp: respond},
		"no EDNS": {udp: func(w dns.ResponseWriter, query *dns.Msg) {
			if query.IsEdns0() == nil {
				respond(w, query)
			} else {
				_ = w.WriteMsg(new(dns.Msg).SetRcodeFormatError(query))
			}
		}},
		"stray datagrams": {udp: func(w dns.ResponseWriter, query *dns.Msg) {
			otherID, otherName := new(dns.Msg).SetReply(query), new(dns.Msg).SetReply(query)
			otherID.Id++
			otherName.Question[0].Name = "other.example.com."
			_, _ = w.Write([]byte("short"))
			_, _ = w.WriteMsg(otherID), w.WriteMsg(otherName)
			respond(w, query)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := &upstream{addr: loopaddr.Free()}
			if flawed.udp != nil {
				packets, err := net.ListenPacket("udp4", u.addr.String())
				if err != nil {
					t.Fatal(err)
				}
				u.run(t, &dns.Server{PacketConn: packets, Handler: flawed.udp})
			}
			if flawed.tcp != nil {
				listener, err := net.Listen("tcp4", u.addr.String())
				if err != nil {
					t.Fatal(err)
				}
				u.run(t, &dns.Server{Listener: listener, Handler: flawed.tcp})
			}
			if reply := ask(t, "tcp", serve(t, u.addr), "www.example.com.", dns.TypeA); len(reply.Answer) != 100 {
				t.Errorf("%s with %d addresses, want 100", dns.RcodeToString[reply.Rcode], len(reply.Answer))
			}
		})
	}
}
