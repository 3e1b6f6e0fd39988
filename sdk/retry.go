package sdk

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/process/wait"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// Bounds of the exponential backoff between attempts, before 50% jitter.
const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// withRetry runs call and retries it while shouldRetry returns true. It stops when ctx ends or, if ctx has
// no deadline, after Config.CallTimeout. call must apply that timeout to the first attempt itself.
func withRetry[R any](ctx context.Context, c *Client, shouldRetry func(context.Context, error) bool, call func(context.Context) (R, error)) (R, error) {
	end := time.Now().Add(c.timeout)
	if err := c.reach.awaitFirst(ctx); err != nil {
		var none R
		return none, err
	}
	r, err := call(ctx)
	if err != nil && shouldRetry(ctx, err) {
		r, err = retryUntil(ctx, end, shouldRetry, err, call)
	}
	return r, c.reach.explain(err)
}

// retryUntil retries a call that failed with err. If ctx has no deadline, it stops at end.
func retryUntil[R any](ctx context.Context, end time.Time, shouldRetry func(context.Context, error) bool, err error, call func(context.Context) (R, error)) (R, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, end)
		defer cancel()
	}
	var r R
	backoff := wait.Backoff{Initial: minBackoff, Max: maxBackoff}
	for waitToRetry(ctx, backoff.Next(), retryAfter(err)) {
		if r, err = call(ctx); err == nil || !shouldRetry(ctx, err) {
			break
		}
	}
	return r, err
}

// shouldRetry reports whether to retry a failed read.
func shouldRetry(ctx context.Context, err error) bool {
	stalled := errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
	return (err != nil && !isAPIStatus(err) && (stalled || IsRetryable(err))) || (isAPIStatus(err) && isRetryLater(err))
}

// shouldRetry reports whether to retry a failed write: it must be idempotent or known not to have been
// applied.
func (o Operation) shouldRetry(ctx context.Context, err error) bool {
	return isRetryLater(err) || (o.idempotent() && shouldRetry(ctx, err))
}

// idempotent reports whether the operation is safe to repeat, even after concurrent writes.
func (o Operation) idempotent() bool {
	patch := o.op.GetPatch()
	return patch.GetType() == apiv1.PatchType_PATCH_TYPE_APPLY || patch.GetDryRun() ||
		o.op.GetCreate().GetDryRun() || o.op.GetUpdate().GetDryRun() || o.op.GetUpdateStatus().GetDryRun() || o.op.GetDelete().GetDryRun()
}

// isRetryLater reports whether the server applied nothing and asked for a retry, because it has no leader
// or is overloaded. Other 429 errors, such as an eviction that a PodDisruptionBudget blocks, have no
// Retry-After.
func isRetryLater(err error) bool {
	return apierrors.IsServiceUnavailable(err) || (apierrors.IsTooManyRequests(err) && retryAfter(err) > 0)
}

// retryAfter returns the delay that the server requested, or 0.
func retryAfter(err error) time.Duration {
	seconds, _ := apierrors.SuggestsClientDelay(err)
	return time.Duration(seconds) * time.Second
}

// waitToRetry waits for d with 50% jitter, but no less than least, which has jitter too. It returns false if ctx
// ends, and does so immediately if ctx's deadline is too close.
func waitToRetry(ctx context.Context, d, least time.Duration) bool {
	d = max(wait.Jitter(d), wait.Spread(least))
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < d {
		return false
	}
	return wait.Sleep(ctx, d)
}
