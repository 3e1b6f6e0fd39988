package dns

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/musterhq/muster/agent/host/nameservers"
)

// maxInFlight bounds the number of concurrent upstream queries.
const maxInFlight = 1000

// forwarder queries upstream servers.
type forwarder struct {
	self  netip.AddrPort
	fixed []netip.AddrPort
	tcp   bool          // never use UDP
	slots chan struct{} // semaphore for queries in flight

	mu           sync.Mutex
	source       string    // the file that was read
	read         time.Time // its modification time when read
	upstream     []netip.AddrPort
	unresponsive map[netip.AddrPort]time.Time // when an upstream last failed to respond
}

// newForwarder uses the fixed servers, or those in the host's resolv.conf if there are none.
func newForwarder(self netip.AddrPort, fixed []netip.AddrPort) *forwarder {
	return &forwarder{self: self, fixed: fixed,
		slots: make(chan struct{}, maxInFlight), unresponsive: map[netip.AddrPort]time.Time{}}
}

// ask forwards a question upstream.
func (f *forwarder) ask(ctx context.Context, asked question) (*dns.Msg, error) {
	select {
	case f.slots <- struct{}{}:
		defer func() { <-f.slots }()
	default:
		return nil, fmt.Errorf("too many concurrent upstream queries (limit %d)", cap(f.slots))
	}
	upstreams, err := f.upstreams()
	if err != nil {
		return nil, err
	}
	if len(upstreams) == 0 {
		return nil, errors.New("resolv.conf lists no upstream server")
	}
	reply, err := f.race(ctx, f.unresponsiveLast(upstreams), asked)
	if err != nil {
		return nil, err
	}
	reply = withoutOPT(reply)
	reply.Authoritative = false
	return reply, nil
}

// withoutOPT removes the OPT record, which applies only to the upstream hop.
func withoutOPT(m *dns.Msg) *dns.Msg {
	var extra []dns.RR
	for _, rr := range m.Extra {
		if rr.Header().Rrtype != dns.TypeOPT {
			extra = append(extra, rr)
		}
	}
	m.Extra = extra
	return m
}

// upstreams returns the upstream servers, and rereads resolv.conf if it has changed. It excludes this server.
func (f *forwarder) upstreams() ([]netip.AddrPort, error) {
	if f.fixed != nil {
		return f.fixed, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	path := nameservers.Path()
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read upstream servers: %w", err)
	}
	if path == f.source && info.ModTime().Equal(f.read) {
		return f.upstream, nil
	}
	conf, err := dns.ClientConfigFromFile(path)
	if err != nil {
		return nil, fmt.Errorf("read upstream servers: %w", err)
	}
	port, err := strconv.ParseUint(conf.Port, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("read upstream servers: %w", err)
	}
	f.upstream, f.source, f.read = nil, path, info.ModTime()
	for _, server := range conf.Servers {
		addr, err := netip.ParseAddr(server)
		if at := netip.AddrPortFrom(addr, uint16(port)); err == nil && at != f.self {
			f.upstream = append(f.upstream, at)
		}
	}
	return f.upstream, nil
}
