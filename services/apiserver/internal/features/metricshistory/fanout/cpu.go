package fanout

import (
	"context"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

type chargeKey struct{}

// WithCharge returns a context under which Meter reports to charge, from any goroutine.
func WithCharge(ctx context.Context, charge func(cpu time.Duration)) context.Context {
	return context.WithValue(ctx, chargeKey{}, charge)
}

// Meter charges the calling goroutine's CPU time until it calls stop. Elapsed time would charge a query for slow
// nodes and for the load of other queries.
func Meter(ctx context.Context) (stop func()) {
	charge, ok := ctx.Value(chargeKey{}).(func(time.Duration))
	if !ok {
		return func() {}
	}
	runtime.LockOSThread()
	start := threadTime()
	return func() {
		used := threadTime() - start
		runtime.UnlockOSThread()
		charge(used)
	}
}

func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // Every supported kernel has this clock.
	return time.Duration(t.Nano())
}
