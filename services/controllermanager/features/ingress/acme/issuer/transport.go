package issuer

import (
	"bytes"
	"errors"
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

// transport limits response sizes and records Retry-After, which acmez does not expose. Until that time it sends nothing,
// and repeats the issuer's response. acmez retries after a server error and reports only the last result, so an error of
// the transport would hide the cause. It is not safe for concurrent use.
type transport struct {
	next    http.RoundTripper
	limited time.Time
	// refusal is the response that has set limited.
	refusal storedResponse
	status  int // of the last response, or 0
	// known holds prefetched JSON responses by URL.
	known map[string][]byte
}

// storedResponse is a response that can be returned several times.
type storedResponse struct {
	status      int
	contentType string
	body        []byte
}

func (s storedResponse) response() *http.Response {
	return &http.Response{StatusCode: s.status, Header: http.Header{"Content-Type": {s.contentType}}, Body: io.NopCloser(bytes.NewReader(s.body))}
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	t.status = 0
	if body, ok := t.known[r.URL.String()]; ok {
		return storedResponse{http.StatusOK, "application/json", body}.response(), nil
	}
	switch {
	case r.URL.Scheme != "https":
		return nil, errors.New("the issuer refers to a URL that does not use HTTPS")
	case time.Now().Before(t.limited):
		t.status = t.refusal.status
		return t.refusal.response(), nil
	}
	resp, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	t.status = resp.StatusCode
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseBytes)
	until := limit(resp, time.Now())
	if until.IsZero() {
		return resp, nil
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body) // The status matters even if the body is incomplete.
	t.limited = until
	t.refusal = storedResponse{resp.StatusCode, resp.Header.Get("Content-Type"), body}
	return t.refusal.response(), nil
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
