// Package minrate aborts HTTP downloads that stall: the server never responds, stops in the middle, or sends
// too slowly. An overall timeout would not work, because a large download may take arbitrarily long.
package minrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// ErrSlow is the error of an aborted request.
var ErrSlow = errors.New("the server stopped sending")

// Transport is an http.RoundTripper that enforces a minimum transfer rate.
type Transport struct {
	Next http.RoundTripper
	// Wait is how long the server may take to send the response headers, and then each additional Bytes of
	// the body.
	Wait time.Duration
	// Bytes must be more than 0.
	Bytes int64
}

// RoundTrip implements http.RoundTripper. It is meant for downloads: sending the request body also counts
// against Wait.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	timer := time.AfterFunc(t.Wait, func() { cancel(fmt.Errorf("%w: no response from %s in %v", ErrSlow, req.URL.Host, t.Wait)) })
	response, err := t.Next.RoundTrip(req.WithContext(ctx))
	timer.Stop()
	if err != nil {
		err = causeOf(ctx, err)
		cancel(nil)
		return nil, err
	}
	response.Body = Guard(ctx, cancel, response.Body, req.URL.Host, t.Wait, t.Bytes)
	return response, nil
}

// Guard returns a reader that calls cancel if content delivers fewer than quota bytes per wait. Cancelling
// ctx must interrupt content.
func Guard(ctx context.Context, cancel context.CancelCauseFunc, content io.ReadCloser, from string, wait time.Duration, quota int64) io.ReadCloser {
	slow := fmt.Errorf("%w: %s sent less than %d bytes in %v", ErrSlow, from, quota, wait)
	return &body{ReadCloser: content, ctx: ctx, cancel: cancel, slow: slow, wait: wait, quota: quota, left: wait}
}

// causeOf returns this package's reason for aborting a request, or else err.
func causeOf(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); errors.Is(cause, ErrSlow) {
		return cause
	}
	return err
}

// body counts only the time spent waiting for the server, not the time between reads.
type body struct {
	io.ReadCloser
	ctx      context.Context
	cancel   context.CancelCauseFunc
	slow     error
	wait     time.Duration
	quota    int64
	left     time.Duration // time remaining to receive quota bytes
	received int64         // of the quota
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	begin := time.Now()
	timer := time.AfterFunc(b.left, func() { b.cancel(b.slow) })
	n, err := b.ReadCloser.Read(p)
	timer.Stop()
	b.left -= time.Since(begin)
	b.received += int64(n)
	if b.received >= b.quota {
		b.left, b.received = b.wait, 0
	}
	if err != nil {
		// This includes EOF, because a server may end its response cleanly when the request is cancelled.
		err = causeOf(b.ctx, err)
	}
	return n, err
}

// Close implements io.Closer.
func (b *body) Close() error {
	b.cancel(nil)
	return b.ReadCloser.Close()
}
