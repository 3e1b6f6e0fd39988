package localapi

import (
	"context"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/rtt"
)

// A machine on which nobody calls the API costs its servers nothing.
func TestNoProbesWithoutClients(t *testing.T) {
	b := New(slog.New(slog.DiscardHandler), func() []string { return nil })
	s := &backend{address: "a", listed: true}
	b.backends[s.address] = s
	b.left = time.Now()
	if !b.inUse(t.Context(), s) {
		t.Error("forgotten at once: the next call would have to wait")
	}
	b.left = time.Now().Add(-linger)
	if b.inUse(t.Context(), s) || len(b.backends) > 0 {
		t.Error("looked at for nobody")
	}
}

// closeRecorder is a connection that records whether it was closed.
type closeRecorder struct {
	net.Conn
	closed bool
}

func (c *closeRecorder) Close() error {
	c.closed = true
	return nil
}

func TestSlowServerKeepsItsConnectionsUntilAnotherIsReady(t *testing.T) {
	b := New(slog.New(slog.DiscardHandler), func() []string { return nil })
	conn := &closeRecorder{}
	overloaded := &backend{address: "a", listed: true, conns: map[net.Conn]struct{}{conn: {}}}
	other := &backend{address: "b", listed: true, state: slow}
	b.backends = map[string]*backend{"a": overloaded, "b": other, "removed": {state: ready}, "leaderless": {listed: true, state: alive}}
	for range 2 * maxTimeouts {
		b.setState(overloaded, slow, nil)
	}
	if conn.closed || overloaded.state != slow {
		t.Errorf("without an alternative: closed = %t, state = %s; want an open connection to a slow server", conn.closed, overloaded.state)
	}
	b.setState(other, ready, nil)
	b.setState(overloaded, slow, nil)
	if !conn.closed || overloaded.state != dead {
		t.Errorf("with an alternative: closed = %t, state = %s; want a closed connection to a dead server", conn.closed, overloaded.state)
	}
}

func TestLastServerGetsTimeToAccept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 2 * time.Second
		slowEcho := func(ctx context.Context, _, _ string) (net.Conn, error) {
			if !wait.Sleep(ctx, delay) {
				return nil, ctx.Err()
			}
			near, far := net.Pipe()
			go func() { _, _ = io.Copy(far, far) }()
			return near, nil
		}
		b := New(slog.New(slog.DiscardHandler), func() []string { return []string{"a", "b", "c"} })
		for address, state := range map[string]state{"a": slow, "b": slow, "c": dead} {
			b.backends[address] = &backend{address: address, connect: slowEcho, rtt: new(rtt.Estimator), state: state, conns: map[net.Conn]struct{}{}}
		}
		client, accepted := net.Pipe()
		go b.serve(t.Context(), accepted)
		go func() { _, _ = io.WriteString(client, "x") }()
		begin := time.Now()
		_, err := client.Read(make([]byte, 1))
		if took := time.Since(begin); err != nil || took != dialTimeout+delay {
			t.Errorf("after %v: %v; want a response from the second server after %v", took, err, dialTimeout+delay)
		}
	})
}
