// Package wait has the cancellable sleep and the exponential backoff that all components use.
//
// k8s.io/apimachinery/pkg/util/wait has no plain sleep, its jitter only lengthens a delay, and its Backoff stops
// growing after a number of steps. Package tick aligns periodic loops that need no minimum delay.
package wait

import (
	"context"
	"math"
	"time"
)

// Forever is a timeout that never expires.
const Forever time.Duration = math.MaxInt64

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	return For[struct{}](ctx, nil, d)
}

// For waits until signal delivers a value or is closed, or until the timeout expires. It returns false if ctx
// ends first.
func For[T any](ctx context.Context, signal <-chan T, timeout time.Duration) bool {
	var expired <-chan time.Time
	if timeout != Forever {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		expired = timer.C
	}
	select {
	case <-ctx.Done():
		return false
	case <-signal:
	case <-expired:
	}
	return true
}
