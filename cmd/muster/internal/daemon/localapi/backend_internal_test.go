package localapi

import (
	"log/slog"
	"net"
	"testing"
	"time"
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

func TestSlowServerKeepsItsConnectionsUntilAnotherResponds(t *testing.T) {
	b := New(slog.New(slog.DiscardHandler), func() []string { return nil })
	conn := &closeRecorder{}
	overloaded := &backend{address: "a", listed: true, conns: map[net.Conn]struct{}{conn: {}}}
	other := &backend{address: "b", listed: true, state: slow}
	b.backends = map[string]*backend{"a": overloaded, "b": other, "removed": {state: ready}}
	for range 2 * maxTimeouts {
		b.setState(overloaded, slow, nil)
	}
	if conn.closed || overloaded.state != slow {
		t.Errorf("without an alternative: closed = %t, state = %s; want an open connection to a slow server", conn.closed, overloaded.state)
	}
	b.setState(other, alive, nil)
	b.setState(overloaded, slow, nil)
	if !conn.closed || overloaded.state != dead {
		t.Errorf("with an alternative: closed = %t, state = %s; want a closed connection to a dead server", conn.closed, overloaded.state)
	}
}
