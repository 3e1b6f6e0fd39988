package sdk_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/musterhq/muster/internal/testing/randtest"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// stallable is a network whose connections can withhold what they read.
type stallable struct {
	*listing
	// stalls selects the connections that stall, by their order of creation.
	stalls func(n int) bool
	until  atomic.Int64 // Unix nanoseconds

	lock  sync.Mutex
	conns []*stalledConn
}

type stalledConn struct {
	net.Conn
	until *atomic.Int64
	// lag makes the connections recover in their order of creation. If they recovered at the same instant, a trial
	// connection could be the first to respond, and the client would rightly move to its server.
	lag    time.Duration
	life   context.Context
	end    context.CancelFunc
	writes atomic.Int64
}

func (s *stallable) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := s.listing.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	s.lock.Lock()
	defer s.lock.Unlock()
	c := &stalledConn{Conn: conn, until: new(atomic.Int64), lag: time.Duration(len(s.conns)) * time.Microsecond}
	c.life, c.end = context.WithCancel(context.Background())
	if s.stalls(len(s.conns)) {
		c.until = &s.until
	}
	s.conns = append(s.conns, c)
	return c, nil
}

// first returns the first connection and the number of connections.
func (s *stallable) first() (*stalledConn, int) {
	s.lock.Lock()
	defer s.lock.Unlock()
	return s.conns[0], len(s.conns)
}

func (c *stalledConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	stall, cancel := context.WithDeadline(c.life, time.Unix(0, c.until.Load()).Add(c.lag))
	defer cancel()
	<-stall.Done()
	return n, err
}

func (c *stalledConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func (c *stalledConn) Close() error {
	c.end()
	return c.Conn.Close()
}

func TestClientLeavesOnlyForABetterServer(t *testing.T) {
	const stall = 300 * time.Second
	all, first := func(int) bool { return true }, func(n int) bool { return n == 0 }
	for name, test := range map[string]struct {
		servers     []string
		stalls      func(n int) bool
		leavesAfter time.Duration // at most; 0 is never
	}{
		"the only server stalls":                 {[]string{"s1"}, all, 0},
		"all servers stall":                      {[]string{"s1", "s2", "s3"}, all, 0},
		"one server stalls":                      {[]string{"s1", "s2", "s3"}, first, 2 * time.Second},
		"the next server stalls too":             {[]string{"s1", "s2", "s3"}, func(n int) bool { return n < 2 }, 2500 * time.Millisecond},
		"a server behind a load balancer stalls": {[]string{"s1"}, first, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			randtest.Bubble(t, func(t *testing.T) {
				s := &stallable{listing: &listing{listeners: map[string]*bufconn.Listener{}, members: test.servers}, stalls: test.stalls}
				for _, address := range test.servers {
					defer s.start(address)()
				}
				c, err := sdk.Dial(sdk.Config{Servers: test.servers, Dialer: s.dial})
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				listMembers(t, c)
				time.Sleep(15100 * time.Millisecond)
				conn, _ := s.first()
				s.until.Store(time.Now().Add(stall).UnixNano())
				if test.leavesAfter > 0 {
					time.Sleep(test.leavesAfter)
					if conn.life.Err() == nil {
						t.Error("the client has kept its connection")
					}
					return
				}
				conn.writes.Store(0)
				time.Sleep(stall - time.Second)
				if _, dials := s.first(); dials > 15+(len(test.servers)-1)*int(stall/(4*time.Second)) || conn.writes.Load() > 10 {
					t.Errorf("the client has opened %d connections, and written %d times to the stalled one", dials, conn.writes.Load())
				}
				time.Sleep(time.Minute)
				if conn.life.Err() != nil {
					t.Error("the client has closed its connection")
				}
			})
		})
	}
}

func TestClientBacksOffOnlyFromAnOverloadedServer(t *testing.T) {
	rejecting := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return nil, errors.New("busy") }}
	for name, test := range map[string]struct {
		serve       func(net.Conn)
		least, most int64 // connections in two minutes
	}{
		"rejected":  {func(c net.Conn) { _ = tls.Server(c, rejecting).Handshake() }, 12, 32},
		"timed out": {func(net.Conn) {}, 7, 15},
		"closed":    {func(c net.Conn) { _ = c.Close() }, 90, 180},
	} {
		t.Run(name, func(t *testing.T) {
			randtest.Bubble(t, func(t *testing.T) {
				var dials atomic.Int64
				c, err := sdk.Dial(sdk.Config{Servers: []string{"s1"}, TLS: &tls.Config{}, Dialer: func(context.Context, string) (net.Conn, error) {
					dials.Add(1)
					near, far := net.Pipe()
					go test.serve(far)
					return near, nil
				}})
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				listMembers(t, c)
				time.Sleep(115 * time.Second)
				if dials.Load() < test.least || dials.Load() > test.most {
					t.Errorf("%d connections, want %d to %d", dials.Load(), test.least, test.most)
				}
			})
		})
	}
}

func TestClientSettlesIfCallsTimeOutOnAllServers(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		l := &listing{listeners: map[string]*bufconn.Listener{}}
		defer l.start("s1")()
		defer l.start("s2")()
		c, err := sdk.Dial(sdk.Config{Servers: []string{"s1", "s2"}, Dialer: l.dial})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		listMembers(t, c)
		moves := 0
		for start, server := time.Now(), c.Server(); time.Since(start) < 5*time.Minute; {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			_, _ = clusterv1.NewClusterServiceClient(c.Conn()).TransferLeadership(ctx, &clusterv1.TransferLeadershipRequest{})
			cancel()
			time.Sleep(100 * time.Millisecond)
			if c.Server() != server && c.Server() != "" {
				moves, server = moves+1, c.Server()
			}
		}
		if moves == 0 || moves > 12 {
			t.Errorf("the client has changed its server %d times", moves)
		}
	})
}

// TransferLeadership never responds in time.
func (*listing) TransferLeadership(ctx context.Context, _ *clusterv1.TransferLeadershipRequest) (*clusterv1.TransferLeadershipResponse, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}
