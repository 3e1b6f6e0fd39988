package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// The bytes that a request takes, for its user's account.
const (
	// responseBytes is the buffer of a response, and gzipBytes its compressor.
	responseBytes, gzipBytes = 256 << 10, 1 << 20
	// itemBytes is an item of a list, or an event of a watch, before it is encoded.
	itemBytes = 200
	// encodedPerByte is for the unpacked value of an object and its JSON.
	encodedPerByte = 4
)

// chargeStream charges a request that continues without a seat. Its headers and parsed query stay in memory too.
func chargeStream(w *responseWriter, r *http.Request) (err error) {
	if w.stream, err = w.accounts.Try(r.Context(), account.Streams, account.StreamBytes); err != nil {
		return err
	}
	size := objects.SelectorBytes(r.URL.RawQuery)
	for name, values := range r.Header {
		for _, value := range values {
			size += len(name) + len(value) + itemBytes
		}
	}
	return w.chargeRequest(r.Context(), size)
}

// chargePod charges the pod that a stream keeps decoded, until ctx ends. The charge of the stream covers an ordinary pod.
func (c *connector) chargePod(ctx context.Context, pod objects.Stored) error {
	memory := bounded.Encoded{Object: (*corev1.Pod)(nil), Value: pod.Value}.Memory()
	if memory < responseBytes {
		return nil
	}
	charge, err := c.objects.Accounts().Try(ctx, account.Buffers, memory)
	if err == nil {
		context.AfterFunc(ctx, charge.Release)
	}
	return err
}

// chargeRequest charges what the client has sent, or is about to send. It does not wait, because an unread body would
// block the other requests of its HTTP/2 connection.
func (t *responseWriter) chargeRequest(ctx context.Context, bytes int) (err error) {
	if account.Counts(account.Buffers, bytes) {
		t.request, err = t.accounts.Try(ctx, account.Buffers, bytes)
	}
	return err
}

// chargeResponse waits until the user may have a response with an object of the given size.
func (t *responseWriter) chargeResponse(ctx context.Context, size int) error {
	return t.accounts.Raise(ctx, &t.response, account.Buffers, size*encodedPerByte)
}

// chargePage is chargeResponse for the largest object of a list.
func (t *responseWriter) chargePage(ctx context.Context, items []objects.Stored) error {
	t.retained = responseBytes + len(items)*itemBytes
	largest := 0
	for i := range items {
		largest = max(largest, items[i].Size())
	}
	if !account.Counts(account.Buffers, largest*encodedPerByte) {
		return nil
	}
	// The items stay in memory while the request waits without its seat.
	waiting, err := t.accounts.Try(ctx, account.Streams, len(items)*itemBytes)
	if err != nil {
		return err
	}
	defer waiting.Release()
	return t.chargeResponse(ctx, largest)
}

// chargeEncoding waits until the user may decode an object, if the response's format needs that. The charge lasts until
// the next write, so that a slow client does not hold it.
func (t *responseWriter) chargeEncoding(ctx context.Context, f form, o objects.Stored) error {
	if t.changed || (f.media != typeYAML && f.as == asWhole && o.Transcodes()) {
		return nil
	}
	return t.accounts.Raise(ctx, &t.work, account.Work, o.Size()*account.WorkPerByte)
}

// releaseCharges ends the request's charges.
func (t *responseWriter) releaseCharges() {
	t.releaseResponse()
	t.request.Release()
	t.stream.Release()
}

// releaseResponse ends the charges for what has been sent.
func (t *responseWriter) releaseResponse() {
	t.work.Release()
	t.response.Release()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unread.Release()
}

// change runs a write when the user's account allows its work, which also covers the encoding of the response. A
// request must not fail for lack of memory after it has changed something.
func (t *responseWriter) change(ctx context.Context, work int, run func() error) (err error) {
	if t.work, err = t.accounts.Take(ctx, account.Work, work); err != nil {
		return err
	}
	t.changed = true
	if work < account.MaxWork/4 {
		return run()
	}
	return t.untilDeadline(ctx, run)
}

// untilDeadline returns at the request's deadline even if run does not. The libraries that patch and validate objects
// cannot be interrupted, so run then continues in the background, and keeps its charges.
func (t *responseWriter) untilDeadline(ctx context.Context, run func() error) error {
	done := make(chan error, 1)
	go func() {
		defer func() {
			if cause := recover(); cause != nil {
				done <- fmt.Errorf("panic while changing an object: %v\n%s", cause, debug.Stack())
			}
		}()
		done <- run()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return <-done // Only run knows whether the change may have been stored.
	}
	t.mu.Lock()
	t.abandoned = true
	t.mu.Unlock()
	work, request := t.work, t.request
	t.work, t.request = account.Charge{}, account.Charge{}
	go func() {
		_ = <-done // The client has had its response.
		work.Release()
		request.Release()
	}()
	return ctx.Err()
}
