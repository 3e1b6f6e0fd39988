package apply

import (
	"context"
	"time"
)

// withRestartableTimeout is like context.WithTimeout, with a function that starts the time again. After the timeout,
// the context's cause is context.DeadlineExceeded.
func withRestartableTimeout(parent context.Context, timeout time.Duration) (ctx context.Context, restart, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	timer := time.AfterFunc(timeout, func() { cancel(context.DeadlineExceeded) })
	restart = func() { timer.Reset(timeout) }
	stop = func() {
		timer.Stop()
		cancel(nil)
	}
	return ctx, restart, stop
}
