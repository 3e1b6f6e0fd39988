package rest

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/requestmetrics"
	"github.com/musterhq/muster/services/apiserver/internal/fairness/seats"
)

const (
	// stallLimit is how long a read or write may wait for the client before it is disconnected. At most 64
	// KiB are written at once, so a client that reads 2 KiB a second stays connected.
	stallLimit = 30 * time.Second
	// A slow client loses its seats after stallLimit divided by seatShare, so that others need not wait for
	// it.
	seatShare = 30
	// blockingSize is the smallest write that may block. Smaller writes go to net/http's buffers, whose final
	// flush is bounded by the server's WriteTimeout.
	blockingSize = 4 << 10 // bytes
)

// responseWriter tracks whether the response has started, which seats the request holds, and whether the
// client has stalled.
type responseWriter struct {
	http.ResponseWriter
	started  bool
	record   *record // for the audit log; may be nil
	code     int     // 0 until WriteHeader
	labels   requestmetrics.Labels
	warnings warnings
	rejected bool // There was no seat.
	timedOut bool // The request exceeded its timeout.

	control     *http.ResponseController
	stall       time.Duration
	longRunning bool // the server's WriteTimeout is disabled

	// The charges to the user's account. See account.go.
	accounts                        *account.Accounts
	stream, request, response, work account.Charge
	changed                         bool // The request is a write, which has paid for its response.
	// retained is the memory that the request needs in addition to what it writes.
	retained int

	mu          sync.Mutex      // guards the fields below
	caller      context.Context // nil until the request is authenticated
	unread      account.Charge
	unpaid      int  // the memory of the pending read or write that no charge covers
	abandoned   bool // The response no longer waits for the write, whose warnings and annotations are dropped.
	seat        seats.Seat
	guard       *time.Timer           // nil until the first blocking read or write
	setDeadline func(time.Time) error // interrupts the pending read or write; nil if there is none
	late        bool                  // the client has stalled long enough to lose its seats
}

func newResponseWriter(w http.ResponseWriter, stall time.Duration, accounts *account.Accounts) *responseWriter {
	return &responseWriter{ResponseWriter: w, control: http.NewResponseController(w), stall: stall, accounts: accounts, retained: responseBytes}
}

// writerOf returns the responseWriter that the handler passes to each verb.
func writerOf(w http.ResponseWriter) *responseWriter { return w.(*responseWriter) }

// Unwrap lets http.ResponseController reach the connection.
func (t *responseWriter) Unwrap() http.ResponseWriter { return t.ResponseWriter }

// start completes the headers before the first byte of the response.
func (t *responseWriter) start() {
	if !t.started {
		t.started = true
		defaultCacheControl(t.Header())
		t.warnings.flush(t.Header())
	}
}

// WriteHeader starts the response.
func (t *responseWriter) WriteHeader(code int) {
	t.start()
	if t.code == 0 {
		t.code = code
	}
	t.record.recordCode(code)
	t.ResponseWriter.WriteHeader(code)
}

// Write writes a part of the response.
func (t *responseWriter) Write(p []byte) (int, error) {
	t.start()
	t.work.Release()
	t.record.recordBody(p)
	if len(p) < blockingSize && !t.longRunning {
		return t.ResponseWriter.Write(p)
	}
	written := 0
	for {
		part := p[written:min(len(p), written+writeSize)]
		t.watch(t.control.SetWriteDeadline, len(p))
		n, err := t.ResponseWriter.Write(part)
		t.unwatch()
		written += n
		if err != nil || written == len(p) {
			return written, err
		}
	}
}

// writeSize is how much is written at once.
const writeSize = 64 << 10 // bytes

// FlushError sends what was written.
func (t *responseWriter) FlushError() error {
	t.watch(t.control.SetWriteDeadline, 0)
	defer t.unwatch()
	return t.control.Flush()
}

// setLongRunning removes the write timeout, for a watch, a log, an image or a long list. A client that stops
// reading is still disconnected.
func (t *responseWriter) setLongRunning() {
	if !t.longRunning {
		t.longRunning = true
		_ = t.control.SetWriteDeadline(time.Time{}) // none in tests without a connection
	}
}

// watch starts the stall timer, which runs until unwatch is called. pending is the size of what is being written.
func (t *responseWriter) watch(setDeadline func(time.Time) error, pending int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.setDeadline, t.late = setDeadline, false
	t.unpaid = t.retained + pending - t.response.Bytes() - t.request.Bytes()
	if t.guard == nil {
		t.guard = time.AfterFunc(t.stall/seatShare, t.stalled)
	} else {
		t.guard.Reset(t.stall / seatShare)
	}
}

func (t *responseWriter) unwatch() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.setDeadline = nil
	t.guard.Stop()
}

// stalled is called when the client is too slow.
func (t *responseWriter) stalled() {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.setDeadline == nil:
	case t.late, !t.chargeUnread():
		_ = t.setDeadline(time.Unix(1, 0)) // in the past: ends the write or read that waits
	default:
		t.late = true
		t.seat.Release()
		t.guard.Reset(t.stall - t.stall/seatShare)
	}
}

// chargeUnread charges a request that is about to lose its seat, and reports whether the account allows that. t.mu must
// be held.
func (t *responseWriter) chargeUnread() bool {
	if t.caller == nil || t.unpaid <= 0 || t.unread.Bytes() > 0 {
		return true
	}
	var err error
	t.unread, err = t.accounts.Try(t.caller, account.Buffers, t.unpaid)
	return err == nil
}

// setSeat sets the seat that the request in ctx holds.
func (t *responseWriter) setSeat(ctx context.Context, s seats.Seat) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.caller, t.seat = ctx, s
}

// releaseSeat releases the request's seat.
func (t *responseWriter) releaseSeat() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seat.Release()
}

// releaseSeat releases the seat of the request that w responds to.
func releaseSeat(w http.ResponseWriter) {
	if t, ok := w.(*responseWriter); ok {
		t.releaseSeat()
	}
}

// watchedBody is a request body whose reads fail when the client stalls or ctx ends.
type watchedBody struct {
	io.ReadCloser
	t   *responseWriter
	ctx context.Context
}

func (b watchedBody) Read(p []byte) (int, error) {
	if b.ctx.Err() != nil {
		return 0, context.Cause(b.ctx)
	}
	b.t.watch(b.t.control.SetReadDeadline, 0)
	defer b.t.unwatch()
	return b.ReadCloser.Read(p)
}
