package serve

import (
	"cmp"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/musterhq/muster/internal/process/account"
)

// Readers closes the connections of gRPC clients that do not read their responses. gRPC has no write timeout:
// as long as the client responds to pings, an unread message blocks its stream. Ending only the stream is not
// enough, because gRPC keeps its queued data.
type Readers struct {
	limit  time.Duration
	limits map[string]time.Duration // by full method name
	// charged are the streaming methods whose unread messages are charged, by full name.
	charged  map[string]bool
	accounts *account.Accounts
	unread   unread

	mu    sync.Mutex
	conns map[string]net.Conn // by the client's address
}

// NewReaders returns Readers that give a client limit to read each message, and charge unread responses to the accounts.
func NewReaders(limit time.Duration, accounts *account.Accounts) *Readers {
	return &Readers{
		limit: limit, limits: map[string]time.Duration{}, conns: map[string]net.Conn{},
		charged: map[string]bool{}, accounts: accounts, unread: unread{charges: map[holder]map[*account.Charge]struct{}{}},
	}
}

// Allow sets another limit for a streaming method. Call it before the server starts.
func (r *Readers) Allow(method string, limit time.Duration) { r.limits[method] = limit }

// Charge charges the unread messages of a streaming method, which requires Codec. Call it before the server starts.
func (r *Readers) Charge(method string) { r.charged[method] = true }

// Listen wraps lis to track its connections.
func (r *Readers) Listen(lis net.Listener) net.Listener { return &readersListener{lis, r} }

type readersListener struct {
	net.Listener
	readers *Readers
}

func (l *readersListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	known := &readersConn{Conn: conn, readers: l.readers}
	l.readers.mu.Lock()
	defer l.readers.mu.Unlock()
	l.readers.conns[conn.RemoteAddr().String()] = known
	return known, nil
}

type readersConn struct {
	net.Conn
	readers *Readers
}

func (c *readersConn) Close() error {
	c.readers.mu.Lock()
	if address := c.RemoteAddr().String(); c.readers.conns[address] == c {
		delete(c.readers.conns, address)
	}
	c.readers.mu.Unlock()
	c.readers.unread.closed(holder{address: c.RemoteAddr().String()})
	return c.Conn.Close()
}

// Watch is a stream interceptor that closes a client's connection if a send blocks for too long.
func (r *Readers) Watch(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	p, ok := peer.FromContext(stream.Context())
	if !ok {
		return handler(srv, stream)
	}
	address := p.Addr.String()
	s := &readersStream{ServerStream: stream, limit: cmp.Or(r.limits[info.FullMethod], r.limit)}
	s.guard = time.AfterFunc(s.limit, func() { r.end(address) })
	s.guard.Stop()
	defer s.guard.Stop()
	if r.charged[info.FullMethod] {
		s.next = &response{call: stream.Context(), holder: holder{address, s}}
		defer r.unread.closed(s.next.holder)
	}
	return handler(srv, s)
}

func (r *Readers) end(address string) {
	r.mu.Lock()
	conn := r.conns[address]
	r.mu.Unlock()
	if conn != nil {
		_ = conn.Close()
	}
}

// readersStream times each send.
type readersStream struct {
	grpc.ServerStream
	limit time.Duration
	guard *time.Timer
	next  *response // wraps each message; nil unless the messages are charged
}

func (s *readersStream) SendMsg(m any) error {
	s.guard.Reset(s.limit)
	defer s.guard.Stop()
	if s.next == nil {
		return s.ServerStream.SendMsg(m)
	}
	s.next.message = m
	err := s.ServerStream.SendMsg(s.next)
	s.next.message = nil
	return err
}
