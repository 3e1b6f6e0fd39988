package route

import (
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxKept is how much of a body is kept for another attempt and for mirrors.
	maxKept = 64 << 10
	// Linger is how long a client may pause while it sends the rest of a body after its response.
	Linger = 5 * time.Second
)

var errAbandoned = errors.New("the request body is no longer available")

// body is a request body. Each attempt reads it from the start, which is kept in memory while the body is short.
type body struct {
	source  io.ReadCloser
	control *http.ResponseController
	http1   bool
	// noReadTimeout is set for gRPC streams to a gRPC backend, which may be idle for any time.
	noReadTimeout bool
	limit         int64

	complete, long atomic.Bool
	// rejectStatus is the error status for a body that is invalid, too large or too slow.
	rejectStatus atomic.Int32

	timing sync.Mutex
	ended  bool // only end sets deadlines from now on

	// mu is held while reading from the client, because an abandoned attempt may still be reading.
	mu   sync.Mutex
	kept []byte
	read int64
	err  error
}

func newBody(w http.ResponseWriter, r *http.Request) *body {
	return &body{source: r.Body, control: http.NewResponseController(w), http1: r.ProtoMajor == 1}
}

// cursor is the position of one attempt in a body.
type cursor struct {
	body   *body
	at     int64
	closed atomic.Bool
}

func (b *body) open() io.ReadCloser { return &cursor{body: b} }

func (c *cursor) Close() error {
	c.closed.Store(true)
	return nil
}

func (c *cursor) Read(p []byte) (n int, err error) {
	b := c.body
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case c.closed.Load(), c.at < b.read && b.long.Load():
		return 0, errAbandoned
	case c.at < b.read:
		n = copy(p, b.kept[c.at:])
	case b.err != nil:
		return 0, b.err
	default:
		n, err = b.receive(p)
	}
	c.at += int64(n)
	return n, err
}

func (b *body) receive(p []byte) (int, error) {
	b.setDeadline(time.Now().Add(ClientTimeout))
	n, err := b.source.Read(p)
	b.setDeadline(time.Time{})
	b.read += int64(n)
	switch {
	case b.limit > 0 && b.read > b.limit:
		b.rejectStatus.Store(http.StatusRequestEntityTooLarge)
		n, err = 0, errAbandoned
	case errors.Is(err, os.ErrDeadlineExceeded):
		b.rejectStatus.Store(http.StatusRequestTimeout)
	case err != nil && err != io.EOF:
		b.rejectStatus.Store(http.StatusBadRequest)
	}
	if b.read > maxKept || b.rejectStatus.Load() != 0 {
		b.kept = nil
		b.long.Store(true)
	} else {
		b.kept = append(b.kept, p[:n]...)
	}
	b.err = err
	b.complete.Store(err == io.EOF)
	return n, err
}

// content returns the whole body, if it is complete and short.
func (b *body) content() ([]byte, bool) {
	if !b.complete.Load() || b.long.Load() {
		return nil, false
	}
	return b.kept, true
}

// end waits until nothing reads from the client any more, which net/http requires before a handler returns.
func (b *body) end() {
	if b.complete.Load() {
		return
	}
	b.timing.Lock()
	b.ended = true
	b.timing.Unlock()
	if !b.http1 {
		b.source.Close()
	}
	if !b.mu.TryLock() {
		if b.http1 {
			_ = b.control.SetReadDeadline(time.Now())
		}
		b.mu.Lock()
	}
	defer b.mu.Unlock()
	b.err = errAbandoned
	if b.http1 {
		_ = b.control.SetReadDeadline(time.Now().Add(Linger))
	}
}

func (b *body) setDeadline(t time.Time) {
	b.timing.Lock()
	defer b.timing.Unlock()
	if !b.ended && !b.noReadTimeout {
		_ = b.control.SetReadDeadline(t)
	}
}
