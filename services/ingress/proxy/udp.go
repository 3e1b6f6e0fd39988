package proxy

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/musterhq/muster/services/ingress/traffic"
	"github.com/musterhq/muster/services/ingress/upstream"
)

const (
	// flowIdle is the idle timeout of a flow, as in the kernel's connection tracking.
	flowIdle = 2 * time.Minute
	// flowDial limits name resolution, which blocks the port's other clients.
	flowDial = time.Second
)

type datagram [1 << 16]byte

var datagrams = sync.Pool{New: func() any { return new(datagram) }}

// udpListener opens a socket to an endpoint for each client. At the limit, it evicts the least recently used flow.
type udpListener struct {
	*net.UDPConn
	proxy        *Proxy
	frontendPort frontendPort
	replies      sync.WaitGroup

	mu    sync.Mutex
	flows *simplelru.LRU[netip.AddrPort, *link]
}

func (p *Proxy) listenUDP(at frontendPort, local netip.AddrPort) (listener, error) {
	flows, err := simplelru.NewLRU(p.config.MaxFlows, func(_ netip.AddrPort, flow *link) { flow.Close() })
	if err != nil {
		return nil, err
	}
	socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(local))
	return &udpListener{UDPConn: socket, proxy: p, frontendPort: at, flows: flows}, err
}

func (l *udpListener) addr() netip.AddrPort { return l.LocalAddr().(*net.UDPAddr).AddrPort() }

func (l *udpListener) serve() {
	buffer := new(datagram)
	for {
		n, from, err := l.ReadFromUDPAddrPort(buffer[:])
		if errors.Is(err, net.ErrClosed) {
			break
		}
		if err != nil {
			continue
		}
		if flow := l.flow(from); flow != nil {
			// A datagram may be lost.
			_ = flow.SetDeadline(time.Now().Add(flowIdle))
			_, _ = flow.Write(buffer[:n])
		}
	}
	l.mu.Lock()
	l.flows.Purge()
	l.mu.Unlock()
	l.replies.Wait()
}

// flow returns a client's flow. It creates a new flow if the old endpoint is no longer a backend.
func (l *udpListener) flow(client netip.AddrPort) *link {
	s, _ := l.proxy.table.protocolAt(l.frontendPort)
	l.mu.Lock()
	flow, known := l.flows.Get(client)
	l.mu.Unlock()
	leads := s != nil && s.stream != nil
	if known && leads && slices.ContainsFunc(s.stream.backends, func(b *upstream.Backend) bool { return b != nil && b.Has(flow.endpoint) }) {
		return flow
	}
	if known {
		l.forget(client, flow)
	}
	if !leads {
		return nil
	}
	record := &traffic.Record{Meter: s.stream.meter, Began: time.Now(), Protocol: string(s.Protocol), Client: client.Addr().Unmap().String()}
	ctx, cancel := context.WithTimeout(context.Background(), flowDial)
	defer cancel()
	made, ok := s.stream.dial(ctx, "udp", record)
	if !ok {
		l.proxy.log.Add(record)
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.flows.Add(client, &made) {
		l.proxy.dropped.WithLabelValues("flow").Inc()
	}
	l.replies.Go(func() { l.reply(client, &made, record) })
	return &made
}

func (l *udpListener) forget(client netip.AddrPort, flow *link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now, _ := l.flows.Peek(client); now == flow {
		l.flows.Remove(client)
	}
}

// reply forwards an endpoint's datagrams to the client. It holds a buffer only while a datagram is ready.
func (l *udpListener) reply(client netip.AddrPort, flow *link, record *traffic.Record) {
	defer l.proxy.log.Add(record)
	defer l.forget(client, flow)
	raw, err := flow.Conn.(*net.UDPConn).SyscallConn()
	for err == nil && record.Err == nil {
		err = raw.Read(func(fd uintptr) (done bool) {
			buffer := datagrams.Get().(*datagram)
			defer datagrams.Put(buffer)
			n, err := syscall.Read(int(fd), buffer[:])
			if errors.Is(err, syscall.EAGAIN) {
				return false
			}
			record.Err = err
			if err == nil {
				n, _ = l.WriteToUDPAddrPort(buffer[:n], client)
				record.Sent += int64(n)
				_ = flow.SetDeadline(time.Now().Add(flowIdle))
			}
			return true
		})
	}
	if record.Err != nil {
		record.Fault = traffic.Unreachable
		flow.endpoint.Eject()
	}
}
