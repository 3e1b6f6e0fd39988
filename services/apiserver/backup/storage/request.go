package storage

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// A request to a bucket may take requestTime, plus the time that its content needs at minRate bytes per second.
	requestTime = 2 * time.Minute
	minRate     = 32 << 10
	// patience is how long a failed request is repeated.
	patience = 5 * time.Minute
	// firstAttempts is how often a request is sent to an endpoint that accepts connections, but has not responded yet.
	firstAttempts = 4
)

// A repeated request would get these responses too.
var (
	errRangeIgnored = errors.New("the S3 endpoint ignored the requested range")
	errNoLength     = errors.New("the S3 endpoint sent no Content-Length")
)

// requester repeats the requests of one client, including the transfer of their bodies. It is safe for concurrent use.
//
// It waits only for an endpoint that has responded before, so that a wrong address fails quickly. Each operation has a
// new client, so its first request gets a few quick attempts if the connection breaks. Once it has given up on a
// request, it repeats no other until one succeeds, so that an outage does not cost each request the whole patience.
type requester struct {
	host               string
	responded, givenUp atomic.Bool
}

// retry calls send until it succeeds or fails permanently. It waits for at most half of the time that ctx has left, so
// that the caller can still report the cause. After the whole patience, the error is an ErrStalled.
func (r *requester) retry(ctx context.Context, send func() error) error {
	limit := patience
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	backoff := wait.Backoff{Initial: 250 * time.Millisecond, Max: 20 * time.Second}
	var firstFailure time.Time
	for attempt := 1; ; attempt++ {
		err := send()
		if err == nil || minio.ToErrorResponse(err).StatusCode != 0 {
			r.responded.Store(true)
		}
		if err == nil {
			r.givenUp.Store(false)
			return nil
		}
		mayWork := r.responded.Load() || (attempt < firstAttempts && isDropped(err))
		if ctx.Err() != nil || !isTransient(err) || !mayWork || r.givenUp.Load() {
			return err
		}
		if firstFailure.IsZero() {
			firstFailure = time.Now()
		}
		switch waited := time.Since(firstFailure); {
		case waited >= patience:
			r.givenUp.Store(true)
			return fmt.Errorf("%w: %s has failed for %v: %w", ErrStalled, r.host, patience, err)
		case waited >= limit, !wait.Sleep(ctx, wait.Jitter(backoff.Next())):
			return err
		}
	}
}

// request is retry with a timeout for each attempt. send calls expect to restart the timeout for that many bytes.
func (r *requester) request(ctx context.Context, send func(ctx context.Context, expect func(bytes int64)) error) error {
	return r.retry(ctx, func() error {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		timer := time.AfterFunc(requestTime, func() {
			cancel(fmt.Errorf("%w: %s did not respond, or transferred less than %d KiB/s", ErrStalled, r.host, minRate>>10))
		})
		defer timer.Stop()
		err := send(ctx, func(bytes int64) { timer.Reset(requestTime + time.Duration(bytes/minRate)*time.Second) })
		if err != nil && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return err
	})
}

// isDropped reports whether a request has failed after its connection was established, and without a long wait.
func isDropped(err error) bool {
	operation, ok := errors.AsType[*net.OpError](err)
	if ok && operation.Op != "read" && operation.Op != "write" {
		return false
	}
	failure, ok := errors.AsType[net.Error](err)
	timedOut := ok && failure.Timeout()
	return !timedOut && !errors.Is(err, ErrStalled)
}

// isTransient reports whether a repeated request may succeed. That is so for any fault of the connection.
func isTransient(err error) bool {
	response, isResponse := errors.AsType[minio.ErrorResponse](err)
	if !isResponse {
		_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
		is := func(permanent error) bool { return errors.Is(err, permanent) }
		return !isUntrusted && !slices.ContainsFunc([]error{errRangeIgnored, errNoLength, errSpan}, is)
	}
	switch {
	case outOfSpace(response), response.StatusCode == http.StatusNotImplemented:
		return false
	case response.StatusCode >= http.StatusInternalServerError, response.StatusCode == http.StatusRequestTimeout:
		return true
	case response.StatusCode == http.StatusOK && response.Code == minio.InternalError:
		return true // S3 sends the status before it has joined the parts of an upload.
	}
	return isThrottled(response) || slices.Contains([]string{"RequestTimeout", "IncompleteBody", "BadDigest", "OperationAborted"}, response.Code)
}

func isThrottled(r minio.ErrorResponse) bool {
	return r.StatusCode == http.StatusTooManyRequests || r.Code == "SlowDown"
}

// outOfSpace recognizes the responses to a full disk or an exceeded quota, for which S3 has no standard code.
func outOfSpace(r minio.ErrorResponse) bool {
	if isThrottled(r) { // Providers call their limits of requests and bandwidth a quota too.
		return false
	}
	text := strings.ToLower(r.Code + " " + r.Message)
	says := func(word string) bool { return strings.Contains(text, word) }
	words := []string{"quota", "storagefull", "cap exceeded", "no space"}
	return r.StatusCode == http.StatusInsufficientStorage || slices.ContainsFunc(words, says)
}

// withErrorCode adds the S3 error code, by which providers document their errors.
func withErrorCode(err error) error {
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok && response.Code != "" {
		return fmt.Errorf("S3 error %.64s: %w", response.Code, err)
	}
	return err
}
