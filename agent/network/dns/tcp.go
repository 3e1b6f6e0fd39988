package dns

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/miekg/dns"
)

func (s *Server) serveTCP(ctx context.Context, listener net.Listener) error {
	started, ended := make(chan struct{}), make(chan error, 1)
	server := &dns.Server{Listener: listener, Handler: dns.HandlerFunc(s.serveMessage), ReadTimeout: 10 * time.Second,
		MaxTCPQueries: -1, NotifyStartedFunc: func() { close(started) }}
	go func() { ended <- server.ActivateAndServe() }()
	select {
	case err := <-ended:
		return fmt.Errorf("serve dns: %w", err)
	case <-started: // The server cannot be shut down before it has started.
	}
	select {
	case err := <-ended:
		return fmt.Errorf("serve dns: %w", err)
	case <-ctx.Done():
	}
	// The deadline is for idle connections, not for queries in progress.
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = server.ShutdownContext(stop)
	if err := <-ended; err != nil {
		s.logger.Debug("DNS TCP server stopped", "error", err)
	}
	return nil
}

// serveMessage answers a query over TCP.
func (s *Server) serveMessage(w dns.ResponseWriter, m *dns.Msg) {
	raw, err := m.Pack()
	if err != nil {
		s.logger.Debug("invalid DNS query", "client", w.RemoteAddr(), "error", err)
		return
	}
	client, _ := netip.ParseAddrPort(w.RemoteAddr().String())
	reply, _ := s.respond(nil, new(query), raw, client, true, true)
	if reply == nil {
		return
	}
	if _, err := w.Write(reply); err != nil {
		s.logger.Debug("DNS response not sent", "client", w.RemoteAddr(), "error", err)
	}
}
