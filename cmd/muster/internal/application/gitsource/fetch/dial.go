package fetch

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// dialer opens connections that fail when the server is silent, and close when their context ends.
type dialer struct {
	silence time.Duration
}

type connection struct {
	net.Conn
	silence time.Duration
	// timedOut preserves the cause, which SSH and net/http can report as a closed connection.
	timedOut atomic.Bool
}

func (d dialer) dial(ctx context.Context, address string) (*connection, error) {
	tcp := net.Dialer{Timeout: d.silence}
	conn, err := tcp.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return &connection{Conn: conn, silence: d.silence}, nil
}

func (c *connection) Read(p []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.silence)); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.timedOut.Store(true)
	}
	return n, err
}
