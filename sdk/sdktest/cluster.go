// Package sdktest provides clusters for tests. Use [StartControlPlane], which runs the real API server, unless a
// test needs virtual time or injected faults.
//
// For those tests, [New] returns a fake cluster. It serves ObjectService over in-memory connections
// with the real semantics of revisions, conditional writes, watches with initial events and expiry,
// transactions, bindings and graceful deletion. It stores any type that client-go knows, performs no
// validation, and works inside testing/synctest bubbles.
package sdktest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
)

// Cluster is a fake cluster: one store shared by any number of servers.
type Cluster struct {
	store    *store
	unserved unserved

	mu      sync.Mutex
	servers map[string]*server
	fail    func(method string, req any) error
	stalled map[string]bool
	calls   map[string]int
}

type server struct {
	grpc   *grpc.Server
	lis    *bufconn.Listener
	done   chan struct{}
	frozen chan struct{} // closed when thawed; nil while running
}

// New starts a cluster with the named servers, or with one server "s1" by default. The cluster stops when
// the test ends.
func New(t testing.TB, servers ...string) *Cluster {
	t.Helper()
	c := Open(servers...)
	t.Cleanup(c.Close)
	return c
}

// Open is like [New] for use outside a test. The caller must call Close.
func Open(servers ...string) *Cluster {
	c := &Cluster{store: newStore(), servers: map[string]*server{}, calls: map[string]int{}, stalled: map[string]bool{}}
	if len(servers) == 0 {
		servers = []string{"s1"}
	}
	for _, name := range servers {
		c.Start(name)
	}
	return c
}

// Close stops all running servers.
func (c *Cluster) Close() {
	for _, name := range c.names() {
		c.Stop(name)
	}
}

func (c *Cluster) names() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.servers))
}

// Client returns a client for all servers, which is closed when the test ends. The change functions can
// adjust its configuration.
func (c *Cluster) Client(t testing.TB, change ...func(*sdk.Config)) *sdk.Client {
	t.Helper()
	cfg := sdk.Config{Dialer: c.Dial, Servers: c.names()}
	for _, f := range change {
		f(&cfg)
	}
	client, err := sdk.Dial(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// interceptedStream lets Fail reject the request of a server-streaming RPC.
type interceptedStream struct {
	grpc.ServerStream
	before func(req any) error
}

func (a interceptedStream) RecvMsg(req any) error {
	if err := a.ServerStream.RecvMsg(req); err != nil {
		return err
	}
	return a.before(req)
}

// Start starts a server, for example after Stop.
func (c *Cluster) Start(name string) {
	s := &server{lis: bufconn.Listen(1 << 20), done: make(chan struct{})}
	s.grpc = grpc.NewServer(
		grpc.MaxRecvMsgSize(64<<20),
		grpc.UnaryInterceptor(func(ctx context.Context, req any, info *grpc.UnaryServerInfo, h grpc.UnaryHandler) (any, error) {
			if err := c.before(info.FullMethod, req); err != nil {
				return nil, err
			}
			if c.isStalled(name) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return h(ctx, req)
		}),
		grpc.StreamInterceptor(func(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, h grpc.StreamHandler) error {
			if info.FullMethod == apiv1.ObjectService_Exchange_FullMethodName {
				return h(srv, ss) // Unimplemented, so clients use unary RPCs, which Calls and Fail see
			}
			return h(srv, interceptedStream{ss, func(req any) error { return c.before(info.FullMethod, req) }})
		}))
	apiv1.RegisterObjectServiceServer(s.grpc, &service{store: c.store, unserved: &c.unserved})
	go func() {
		defer close(s.done)
		_ = s.grpc.Serve(s.lis)
	}()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.servers[name] = s
}

// Stop kills a server: it closes its connections and accepts no new ones.
func (c *Cluster) Stop(name string) {
	c.mu.Lock()
	s := c.servers[name]
	delete(c.servers, name)
	c.mu.Unlock()
	if s != nil {
		if s.frozen != nil {
			close(s.frozen)
		}
		s.grpc.Stop()
		<-s.done
	}
}

// Freeze simulates a paused process: the server's connections stay open but carry no data until Stop.
func (c *Cluster) Freeze(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.servers[name]; s != nil && s.frozen == nil {
		s.frozen = make(chan struct{})
	}
}

// Stall simulates a server that is partitioned from the other servers: it accepts calls but never responds.
// Watches are unaffected.
func (c *Cluster) Stall(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stalled[name] = true
}

func (c *Cluster) isStalled(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stalled[name]
}

// Compact discards the change history, so that watches from earlier revisions expire.
func (c *Cluster) Compact() { c.store.compact() }

// Unserve makes the servers reject exactly these types, such as "k8s.io.api.core.v1.Pod", as servers of an
// older version would.
func (c *Cluster) Unserve(types ...string) { c.unserved.set(types) }

// Fail injects errors. f is called before each call with the full method name, such as
// "/muster.api.v1.ObjectService/Get". If f returns an error, the call fails without any effect. A nil f
// disables injection.
func (c *Cluster) Fail(f func(method string, req any) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fail = f
}

// Calls returns the number of calls so far to a method, such as "Transact".
func (c *Cluster) Calls(method string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls[apiv1.ObjectService_ServiceDesc.ServiceName+"/"+method]
}

func (c *Cluster) before(method string, req any) error {
	c.mu.Lock()
	fail := c.fail
	c.calls[method[1:]]++
	c.mu.Unlock()
	if fail != nil {
		return fail(method, req)
	}
	return nil
}

// Dial is a dialer for sdk.Config. The address is the name of a server.
func (c *Cluster) Dial(ctx context.Context, name string) (net.Conn, error) {
	c.mu.Lock()
	s := c.servers[name]
	c.mu.Unlock()
	if s == nil {
		return nil, fmt.Errorf("dial %s: %w", name, errors.New("connection refused"))
	}
	conn, err := s.lis.DialContext(ctx)
	if err != nil {
		return nil, err
	}
	return &freezable{Conn: conn, cluster: c, server: s, closed: make(chan struct{})}, nil
}

// freezable is the client's end of a connection to a server that may be frozen.
type freezable struct {
	net.Conn
	cluster *Cluster
	server  *server
	closed  chan struct{}
	once    sync.Once
}

func (f *freezable) thawed() error {
	f.cluster.mu.Lock()
	frozen := f.server.frozen
	f.cluster.mu.Unlock()
	if frozen == nil {
		return nil
	}
	select {
	case <-frozen:
		return nil
	case <-f.closed:
		return net.ErrClosed
	}
}

// Read withholds data while the server is frozen.
func (f *freezable) Read(b []byte) (int, error) {
	n, err := f.Conn.Read(b)
	if ferr := f.thawed(); ferr != nil {
		return 0, ferr
	}
	return n, err
}

// Write blocks while the server is frozen.
func (f *freezable) Write(b []byte) (int, error) {
	if err := f.thawed(); err != nil {
		return 0, err
	}
	return f.Conn.Write(b)
}

// Close closes the connection and unblocks reads and writes.
func (f *freezable) Close() error {
	f.once.Do(func() { close(f.closed) })
	return f.Conn.Close()
}
