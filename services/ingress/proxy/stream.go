package proxy

import (
	"context"
	"net"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/ingress/route"
	"github.com/musterhq/muster/services/ingress/traffic"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// maxDials is how many endpoints are tried for one stream.
const maxDials = 5

// link is a connection to an endpoint.
type link struct {
	net.Conn
	endpoint *upstream.Endpoint
}

// dial connects to an endpoint of the next backend, or records why it cannot.
func (s *stream) dial(ctx context.Context, network string, record *traffic.Record) (link, bool) {
	i := s.shares.Next()
	if i < 0 || s.backends[i] == nil {
		record.Fault = traffic.Invalid
		if i >= 0 {
			record.Err = route.Unserved(&s.spec.Backends[i])
		}
		return link{}, false
	}
	record.Fault = traffic.NoEndpoint
	b := s.backends[i]
	choice := upstream.Choice{Preview: b.Preview(func(p rollout.Preview) bool { return p.Host != "" && strings.EqualFold(p.Host, record.Host) })}
	for e := b.Pick(choice); e != nil && len(choice.Not) < maxDials; e = b.Pick(choice) {
		conn, err := b.Dial(ctx, network, e)
		record.Endpoint, record.Err = e.Address, err
		if err == nil {
			record.Fault = ""
			return link{conn, e}, true
		}
		record.Fault, choice.Not = traffic.Unreachable, append(choice.Not, e)
	}
	return link{}, false
}

// relay forwards conn, which is the client's socket or a TLS layer on it.
func (l *tcpListener) relay(c *client, conn net.Conn, s *vhost) {
	defer c.belowTLS(conn).Close()
	if s.stream == nil {
		return
	}
	record := traffic.Record{
		Meter: s.stream.meter, Began: time.Now(), Protocol: string(s.Protocol), Host: c.serverName,
		Client: c.address().String(),
	}
	defer l.proxy.log.Add(&record)
	to, ok := s.stream.dial(l.ctx, "tcp", &record)
	if !ok {
		return
	}
	if conn == c.tcp && len(c.hello)+len(c.early) > 0 {
		// If this fails, so does the relay.
		_, _ = to.Write(append(c.hello, c.early...))
		c.hello, c.early = nil, nil
	}
	record.Sent = upstream.Relay(l.ctx, conn, to.Conn, 0)
}
