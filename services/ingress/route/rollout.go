package route

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// abandonedAfter is how long a client must have waited for its disconnection to count as the endpoint's failure.
// Clients usually give up on an endpoint that hangs before the proxy does.
const abandonedAfter = time.Second

// previews reports whether the request selects the new revision of a rollout.
func (x *Exchange) previews(p rollout.Preview) bool {
	if name, value, ok := strings.Cut(p.Header, "="); ok && slices.Contains(x.fields().Values(name), value) {
		return true
	}
	if name, value, ok := strings.Cut(p.Cookie, "="); ok {
		if got, found := cookieValue(x.request, name); found && got == value {
			return true
		}
	}
	return p.Host != "" && strings.EqualFold(p.Host, x.Host)
}

// sample is an attempt that counts for the verdict of a rollout. The zero value counts nothing.
type sample struct {
	side  *upstream.Side
	began time.Time
	// took is the time until the response headers.
	took time.Duration
}

// beginSample starts to measure an attempt, if it says something about its side.
//
// The comparison needs both sides to get the same kind of requests. So only a request's first attempt counts:
// otherwise the small side would get the blame for all requests that fail everywhere. And previews count only
// while they are the new side's only requests.
func (a *attempts) beginSample(e *upstream.Endpoint) sample {
	side := e.Side()
	if side == nil || len(a.choice.Not) > 0 || a.x.backend == a.fallback || (a.choice.Preview != nil && !side.Withdrawn()) {
		return sample{}
	}
	return sample{side: side, began: time.Now()}
}

// settleSample counts an attempt whose outcome is clear from its response headers. It returns true if the outcome
// depends on the body, which can still be truncated or end in a gRPC error.
func (a *attempts) settleSample(s *sample, e *upstream.Endpoint, response *http.Response, err error) (pending bool) {
	if s.side == nil {
		return false
	}
	connected := a.x.out.Connected
	s.took = time.Since(cmp.Or(connected, s.began)) // The time that a pod takes to wake says nothing about its revision.
	switch {
	case e.MaySleep() && connected.IsZero() && (errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)):
		// The client or the route has not waited for the wake. If the wake fails, the readiness check finds that.
	case err != nil && e.Retired():
		// The pod's node may have failed. If the pod itself has, the readiness and restart checks find that.
	case err != nil:
		// This includes upstream.ErrStale, which is also how a handler that crashes on a reused connection looks.
		if status := a.x.clientsFault(); status == 0 || (status == statusClientClosed && s.took >= abandonedAfter) {
			s.side.Count(true, s.took)
		}
	case response.StatusCode >= http.StatusInternalServerError, response.StatusCode == http.StatusSwitchingProtocols:
		s.side.Count(response.StatusCode != http.StatusSwitchingProtocols, s.took)
	default:
		return true
	}
	return false
}

// endSample counts a pending attempt.
func (a *attempts) endSample(s *sample) { s.side.Count(a.x.record.Fault != "", s.took) }
