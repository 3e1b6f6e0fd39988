package issuer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"
)

const (
	// maxResponseBytes limits the size of a response. A certificate chain takes a hundredth of it.
	maxResponseBytes = 1 << 20
	// maxRetryAfter caps Retry-After. The rate limits of Let's Encrypt are weekly.
	maxRetryAfter = 7 * 24 * time.Hour
	// defaultRetryAfter applies to a 429 without Retry-After.
	defaultRetryAfter = time.Hour
)

// transport limits response sizes and records rate limits, which acmez does not expose. It sends nothing
// while a rate limit is in effect. It is not safe for concurrent use.
type transport struct {
	next    http.RoundTripper
	limited time.Time
	status  int // of the last response, or 0
	// known holds prefetched JSON responses by URL.
	known map[string][]byte
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	t.status = 0
	if body, ok := t.known[r.URL.String()]; ok {
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(bytes.NewReader(body))}, nil
	}
	switch {
	case r.URL.Scheme != "https":
		return nil, errors.New("the issuer refers to a URL that does not use HTTPS")
	case time.Now().Before(t.limited):
		return nil, fmt.Errorf("rate-limited by the issuer until %s", t.limited.UTC().Format(time.RFC3339))
	}
	resp, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	t.status = resp.StatusCode
	if until := limit(resp, time.Now()); !until.IsZero() {
		t.limited = until
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseBytes)
	return resp, nil
}

// rejected reports whether the last request failed with a client error, which a retry would not fix.
func (t *transport) rejected() bool {
	return t.status/100 == 4 && t.status != http.StatusTooManyRequests
}

// limit returns until when a response asks the client to back off, or the zero time.
func limit(resp *http.Response, now time.Time) time.Time {
	if resp.StatusCode < http.StatusBadRequest {
		return time.Time{}
	}
	text := resp.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 64); err == nil {
		return now.Add(time.Duration(min(seconds, uint64(maxRetryAfter/time.Second))) * time.Second)
	}
	if at, err := http.ParseTime(text); err == nil {
		return now.Add(min(at.Sub(now), maxRetryAfter))
	}
	if resp.StatusCode == http.StatusTooManyRequests {
		return now.Add(defaultRetryAfter)
	}
	return time.Time{}
}
