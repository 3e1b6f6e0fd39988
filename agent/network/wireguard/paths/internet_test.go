package paths_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"golang.zx2c4.com/wireguard/conn"

	"github.com/musterhq/muster/services/relay"
)

// internet carries UDP between hosts in memory. Its NATs choose a new port for every destination, accept replies
// only from that destination, and forget a mapping after 30 seconds.
type internet struct {
	mu       sync.Mutex
	random   *rand.Rand
	delay    time.Duration
	loss     float64
	blocked  func(from, to netip.AddrPort) bool
	sockets  map[place]*socket
	mappings map[flow]*mapping
	lastPort uint16
}

// site is a private network behind a NAT. The nil site is the public network.
type site struct{ public netip.Addr }

type place struct {
	site    *site
	address netip.AddrPort
}

type flow struct {
	from place
	to   netip.AddrPort
}

type mapping struct {
	outside netip.AddrPort
	used    time.Time
}

type datagram struct {
	from netip.AddrPort
	data []byte
}

func (i *internet) with(change func()) {
	i.mu.Lock()
	defer i.mu.Unlock()
	change()
}

func (m *mapping) valid(s *site) bool {
	return m != nil && m.outside.Addr() == s.public && time.Since(m.used) < 30*time.Second
}

func (i *internet) send(from place, to netip.AddrPort, data []byte) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.random.Float64() < i.loss || (i.blocked != nil && i.blocked(from.address, to)) {
		return
	}
	source, target, delay := from.address, i.sockets[place{from.site, to}], time.Millisecond
	if !to.Addr().IsPrivate() {
		delay += i.delay
		if from.site != nil {
			m := i.mappings[flow{from, to}]
			if !m.valid(from.site) {
				i.lastPort++
				m = &mapping{outside: netip.AddrPortFrom(from.site.public, i.lastPort)}
				i.mappings[flow{from, to}] = m
			}
			m.used, source = time.Now(), m.outside
		}
		target = i.sockets[place{nil, to}]
		for f, m := range i.mappings {
			if m.outside == to && f.to == source && m.valid(f.from.site) {
				target = i.sockets[f.from]
			}
		}
	}
	if target != nil {
		d := datagram{source, bytes.Clone(data)}
		time.AfterFunc(delay, func() {
			select {
			case target.inbox <- d:
			default:
			}
		})
	}
}

// host is a machine's network stack.
type host struct {
	internet *internet
	site     *site
	ip       netip.Addr
}

func (h host) listen(port uint16) *socket {
	s := &socket{host: h, inbox: make(chan datagram, 64), closed: make(chan struct{}), expired: make(chan struct{}, 1)}
	h.internet.with(func() {
		if port == 0 {
			h.internet.lastPort++
			port = h.internet.lastPort
		}
		s.place = place{h.site, netip.AddrPortFrom(h.ip, port)}
		h.internet.sockets[s.place] = s
	})
	return s
}

func (h host) dial(_ context.Context, address string) (net.Conn, error) {
	s := h.listen(0)
	s.remote = netip.MustParseAddrPort(address)
	return s, nil
}

// socket implements the methods of net.Conn that probes use.
type socket struct {
	net.Conn
	host            host
	place           place
	remote          netip.AddrPort
	inbox           chan datagram
	closed, expired chan struct{}
}

func (s *socket) RemoteAddr() net.Addr { return net.UDPAddrFromAddrPort(s.remote) }

func (s *socket) Write(b []byte) (int, error) {
	s.host.internet.send(s.place, s.remote, b)
	return len(b), nil
}

func (s *socket) Read(b []byte) (int, error) {
	select {
	case d := <-s.inbox:
		return copy(b, d.data), nil
	case <-s.expired:
		return 0, os.ErrDeadlineExceeded
	}
}

func (s *socket) SetReadDeadline(t time.Time) error {
	if !t.IsZero() {
		s.expired <- struct{}{}
	} else if len(s.expired) > 0 {
		<-s.expired
	}
	return nil
}

func (s *socket) Close() error {
	s.host.internet.with(func() {
		if s.host.internet.sockets[s.place] == s {
			delete(s.host.internet.sockets, s.place)
			close(s.closed)
		}
	})
	return nil
}

// bind implements conn.Bind.
type bind struct {
	conn.StdNetBind
	host   host
	socket *socket
}

func (b *bind) BatchSize() int { return 1 }

func (b *bind) Open(port uint16) ([]conn.ReceiveFunc, uint16, error) {
	s := b.host.listen(port)
	b.socket = s
	return []conn.ReceiveFunc{func(packets [][]byte, sizes []int, from []conn.Endpoint) (int, error) {
		select {
		case d := <-s.inbox:
			sizes[0], from[0] = copy(packets[0], d.data), &conn.StdNetEndpoint{AddrPort: d.from}
			return 1, nil
		case <-s.closed:
			return 0, net.ErrClosed
		}
	}}, s.place.address.Port(), nil
}

func (b *bind) Close() error {
	if b.socket == nil {
		return nil
	}
	return b.socket.Close()
}

func (b *bind) Send(packets [][]byte, to conn.Endpoint) error {
	for _, p := range packets {
		b.host.internet.send(b.socket.place, to.(*conn.StdNetEndpoint).AddrPort, p)
	}
	return nil
}

// relaySocket implements relay.Socket.
type relaySocket struct{ *socket }

func (h host) listenRelay(port int) (relay.Socket, error) {
	return relaySocket{h.listen(uint16(port))}, nil
}

func (s relaySocket) Read(packet []byte) (int, relay.Address, error) {
	select {
	case d := <-s.inbox:
		return copy(packet, d.data), relay.Address{Remote: d.from}, nil
	case <-s.closed:
		return 0, relay.Address{}, net.ErrClosed
	}
}

func (s relaySocket) Write(packet []byte, to relay.Address) error {
	s.host.internet.send(s.place, to.Remote, packet)
	return nil
}
