package fanout

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/internal/transport/leanrpc"
)

// Connect returns a working connection to a member. The context bounds only the connection attempt.
type Connect func(context.Context) (leanrpc.ClientConn, error)

// WhenReady returns a Connect that creates a gRPC client, and waits until that has connected.
func WhenReady(newClient func() (*grpc.ClientConn, error)) Connect {
	return func(ctx context.Context) (leanrpc.ClientConn, error) {
		conn, err := newClient()
		if err != nil {
			return nil, err
		}
		conn.Connect()
		for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
			if state == connectivity.TransientFailure || !conn.WaitForStateChange(ctx, state) {
				_ = conn.Close()
				return nil, errDown
			}
		}
		return conn, nil
	}
}

// CallNode passes a node's connection to use, with a query's limits on time and data.
func (c *Cluster) CallNode(ctx context.Context, name string, use func(context.Context, grpc.ClientConnInterface) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	m, ok := c.members.Node(name)
	if !ok {
		return errDown
	}
	return c.call(ctx, m, use)
}

func (c *Cluster) call(ctx context.Context, m Member, use func(context.Context, grpc.ClientConnInterface) error) error {
	conn, err := c.connect(ctx, m)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return use(timeseries.WithBudget(ctx, maxBytesPerMember), conn)
}

func (c *Cluster) connect(ctx context.Context, m Member) (leanrpc.ClientConn, error) {
	if until, ok := c.silent.Load(m.String()); m.Down || (ok && time.Now().Before(until.(time.Time))) {
		return nil, errDown
	}
	c.silent.Delete(m.String())
	timeout := connectTimeout
	if m.Tunnelled {
		timeout *= 2 // A tunnel doubles the round trips.
	}
	deadline := time.Now().Add(timeout)
	attempt, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	conn, err := m.Connect(attempt)
	if err == nil {
		return conn, nil
	}
	if !time.Now().Before(deadline) && ctx.Err() == nil {
		c.silent.Store(m.String(), time.Now().Add(skipSilent))
	}
	return nil, errDown
}
