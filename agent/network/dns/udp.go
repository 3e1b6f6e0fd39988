package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	// maxReaders bounds how many goroutines read queries.
	maxReaders = 4
	// maxWaiting bounds the cache misses in progress. Further queries are dropped, and their clients retry.
	maxWaiting = 8192
	// readBackoff is the delay after a read error.
	readBackoff = 100 * time.Millisecond
)

// packetServer serves DNS over UDP.
type packetServer struct {
	server  *Server
	conn    *net.UDPConn
	waiting chan struct{}
	group   sync.WaitGroup
}

func (s *Server) serveUDP(ctx context.Context, conn *net.UDPConn) error {
	p := &packetServer{server: s, conn: conn, waiting: make(chan struct{}, maxWaiting)}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	errs := make(chan error, maxReaders)
	readers := min(maxReaders, runtime.GOMAXPROCS(0))
	for range readers {
		go func() { errs <- p.read() }()
	}
	var err error
	for range readers {
		if e := <-errs; ctx.Err() == nil && err == nil {
			err = fmt.Errorf("serve dns: %w", e)
			_ = conn.Close()
		}
	}
	p.group.Wait()
	return err
}

// read answers queries until the connection is closed. Each cache miss is handled in a new goroutine.
func (p *packetServer) read() error {
	in, out := make([]byte, dns.DefaultMsgSize), make([]byte, 0, dns.MinMsgSize)
	var q query
	for {
		n, client, err := p.conn.ReadFromUDPAddrPort(in)
		if errors.Is(err, net.ErrClosed) {
			return err
		}
		if err != nil { // for example, ENOMEM
			p.server.logger.Warn("reading DNS queries failed", "error", err)
			<-time.After(readBackoff)
			continue
		}
		reply, done := p.server.respond(out, &q, in[:n], client, false, false)
		if !done {
			p.wait(slices.Clone(in[:n]), client)
			continue
		}
		p.send(reply, client)
		out = reply[:0]
	}
}

func (p *packetServer) wait(raw []byte, client netip.AddrPort) {
	select {
	case p.waiting <- struct{}{}:
	default:
		return
	}
	p.group.Go(func() {
		defer func() { <-p.waiting }()
		reply, _ := p.server.respond(nil, new(query), raw, client, false, true)
		p.send(reply, client)
	})
}

func (p *packetServer) send(reply []byte, client netip.AddrPort) {
	if reply == nil {
		return
	}
	if _, err := p.conn.WriteToUDPAddrPort(reply, client); err != nil {
		p.server.logger.Debug("DNS response not sent", "client", client, "error", err)
	}
}
