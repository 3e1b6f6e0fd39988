package route

import (
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/ingress/traffic"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// maxConnectRetries limits the retries of a request that reached no endpoint.
const maxConnectRetries = 5

var errNoEndpoint = errors.New("the backend has no ready and healthy endpoint")

func limited(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, timeout)
}

// forward tries endpoints until one responds or the retries are exhausted, and sends the response to the client.
func (r *Route) forward(x *Exchange, c choice) {
	ctx, cancel := limited(x.request.Context(), r.spec.Timeouts.Request)
	defer cancel()
	if err := r.takeBody(x); err != nil {
		x.failed(err)
		return
	}
	c.Preview = x.backend.Preview(x.previews)
	if c.Preview != nil {
		c.stuck = x.backend.Find(c.stuckID, c.Preview)
	}
	e := c.stuck
	if e == nil {
		e = x.backend.Pick(c.Choice)
	}
	if e == nil {
		x.failed(errNoEndpoint)
	}
	for a := (attempts{Route: r, x: x, choice: c}); e != nil; {
		e = a.try(ctx, e)
	}
}

// attempts is the retry state of one request.
type attempts struct {
	*Route
	x                       *Exchange
	choice                  choice
	connectRetries, retries int
}

// try returns the next endpoint to try, or nil once the client has its response.
func (a *attempts) try(whole context.Context, e *upstream.Endpoint) *upstream.Endpoint {
	ctx, cancel := limited(whole, a.spec.Timeouts.Attempt)
	defer cancel()
	x := a.x
	x.record.Endpoint = e.Address
	sample := a.beginSample(e)
	response, err := x.backend.RoundTrip(ctx, e, &x.out)
	if a.settleSample(&sample, e, response, err) {
		defer a.endSample(&sample)
	}
	next, wait := a.next(e, response, err)
	switch {
	case next != nil && whole.Err() == nil:
		if err == nil {
			response.Body.Close()
		}
		if err = pause(whole, wait); err == nil {
			return next
		}
	case err == nil:
		defer response.Body.Close()
		x.record.Waited = time.Since(x.record.Began)
		e.NoteResponse(x.record.Began)
		if a.replaced(x, response.StatusCode, response.Header, traffic.BackendError) {
			return nil
		}
		relocate(response.Header, &a.spec.Relocation, x)
		x.copyHeader(response)
		// A client keeps its cookie while the fallback serves it, because its endpoint may come back.
		if a.spec.Balance.Sticky != nil && e != a.choice.stuck && x.backend != a.fallback {
			a.stick(x, e)
		}
		x.pass(response)
		return nil
	}
	x.record.Overtaken = e.RespondedSince(x.record.Began)
	x.failed(err)
	return nil
}

// next decides whether to retry, on which endpoint, and after what delay.
func (a *attempts) next(last *upstream.Endpoint, response *http.Response, err error) (*upstream.Endpoint, time.Duration) {
	policy, x := a.spec.Retry, a.x
	if err == nil && (policy == nil || !slices.Contains(policy.Codes, response.StatusCode)) {
		return nil, 0
	}
	unseen := errors.Is(err, upstream.ErrUnreachable)
	repeatable := unseen || x.out.Idempotent() || (policy != nil && policy.Unsafe)
	if !repeatable || (x.body != nil && x.body.long.Load() && x.spool == nil) {
		return nil, 0
	}
	a.choice.Not = append(a.choice.Not, last)
	e := x.backend.Pick(a.choice.Choice)
	spare := (e != nil && unseen) || errors.Is(err, upstream.ErrStale)
	if e == nil {
		e = x.backend.Pick(upstream.Choice{Key: a.choice.Key, Preview: a.choice.Preview})
	}
	switch {
	case spare && a.connectRetries < maxConnectRetries:
		a.connectRetries++
		return e, 0
	case policy != nil && a.retries < policy.Attempts:
		a.retries++
		return e, policy.Backoff
	}
	return nil, 0
}

func pause(ctx context.Context, d time.Duration) error {
	if d > 0 {
		wait.Sleep(ctx, d)
	}
	return ctx.Err()
}

func faultOf(err error) (traffic.Fault, int) {
	switch {
	case errors.Is(err, errNoEndpoint):
		return traffic.NoEndpoint, http.StatusServiceUnavailable
	case errors.Is(err, errSpoolTooLarge):
		return traffic.Invalid, http.StatusRequestEntityTooLarge
	case errors.Is(err, errSpool):
		return traffic.Broken, http.StatusServiceUnavailable
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return traffic.Timeout, http.StatusGatewayTimeout
	case errors.Is(err, upstream.ErrUnreachable):
		return traffic.Unreachable, http.StatusBadGateway
	}
	return traffic.Broken, http.StatusBadGateway
}

// clientsFault returns the status for a client that sent an invalid body or disconnected, or 0.
func (x *Exchange) clientsFault() int {
	if x.body != nil && x.body.rejectStatus.Load() != 0 {
		return int(x.body.rejectStatus.Load())
	}
	if x.request.Context().Err() != nil {
		return statusClientClosed
	}
	return 0
}

// failed responds to a request that got no response from its backend.
func (x *Exchange) failed(err error) {
	switch status := x.clientsFault(); status {
	case statusClientClosed:
		x.noteAbandoned()
		panic(http.ErrAbortHandler)
	case 0:
		fault, status := faultOf(err)
		x.record.Err = err
		if !x.route.replaced(x, status, nil, fault) {
			x.fail(status, fault, err)
		}
	default:
		x.record.Ignored = true
		x.Reject(status)
	}
}

// noteAbandoned records that a client has given up on the backend. A client that was still sending was not waiting.
func (x *Exchange) noteAbandoned() {
	waited := time.Since(x.record.Began)
	if waited >= abandonedAfter && !x.Unread() {
		x.record.Waited = waited
		x.record.Abandoned = true
	}
}
