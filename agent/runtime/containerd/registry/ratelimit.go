package registry

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// A request is repeated up to maxRetries times if the limit ends within maxPause.
	maxRetries = 2
	maxPause   = 5 * time.Second
	// defaultHold applies to a registry that sends no Retry-After.
	defaultHold = 10 * time.Second
	// maxHold bounds Retry-After, so that a wrong value does not block an image until the agent restarts.
	maxHold = time.Hour
)

// RateLimits remembers the responses with status 429, so that no pull repeats a request before its
// Retry-After. The zero value is ready for concurrent use.
type RateLimits struct {
	mu    sync.Mutex
	until map[limitKey]time.Time
}

// limitKey includes the repository and the credentials, so that one pod cannot block the images of others.
type limitKey struct {
	host, repository string
	credentials      [sha256.Size]byte
}

// rateLimited replaces a response with status 429, which containerd would repeat immediately.
type rateLimited struct {
	host  string
	until time.Time
}

// Error implements error.
func (e *rateLimited) Error() string {
	return fmt.Sprintf("429 Too Many Requests from %s, retrying after %s", e.host, e.until.UTC().Format("15:04:05 MST"))
}

// limit wraps a transport for the requests of one pull.
func (p *pull) limit(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(req *http.Request) (*http.Response, error) {
		key := limitKey{req.URL.Host, p.repository, sha256.Sum256(fmt.Append(nil, p.auth))}
		if until := p.Limits.get(key); time.Now().Before(until) {
			return nil, &rateLimited{key.host, until}
		}
		for retries := 0; ; retries++ {
			response, err := next.RoundTrip(req)
			if err != nil || response.StatusCode != http.StatusTooManyRequests {
				return response, err
			}
			_ = response.Body.Close()
			hold, stated := retryAfter(response.Header)
			pause := hold
			if !stated {
				hold, pause = defaultHold, time.Second<<retries
			}
			if retries == maxRetries || pause > maxPause || req.Method == http.MethodPost {
				return nil, &rateLimited{key.host, p.Limits.hold(key, hold)}
			}
			if !wait.Sleep(req.Context(), pause) {
				return nil, req.Context().Err()
			}
		}
	})
}

// retryAfter reads a number of seconds or a date (RFC 9110, section 10.2.3).
func retryAfter(header http.Header) (time.Duration, bool) {
	value := header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		return min(max(time.Duration(seconds)*time.Second, time.Second), maxHold), true
	}
	date, err := http.ParseTime(value)
	if err != nil {
		return 0, false
	}
	now, err := http.ParseTime(header.Get("Date")) // The node's clock may differ from the registry's.
	if err != nil {
		now = time.Now()
	}
	return min(max(date.Sub(now), time.Second), maxHold), true
}

func (l *RateLimits) get(key limitKey) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.until[key]
}

// hold records a limit, and returns its end.
func (l *RateLimits) hold(key limitKey, d time.Duration) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.until == nil {
		l.until = map[limitKey]time.Time{}
	}
	now := time.Now()
	maps.DeleteFunc(l.until, func(_ limitKey, until time.Time) bool { return until.Before(now) })
	l.until[key] = now.Add(d)
	return l.until[key]
}
