package load

import (
	"context"
	"fmt"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// Pause waits for d, or for the end of ctx, whose cause it returns.
func Pause(ctx context.Context, d time.Duration) error {
	if !wait.Sleep(ctx, d) {
		return context.Cause(ctx)
	}
	return nil
}

// Until calls check every 50 ms until it returns nil, and returns its last error after the timeout.
// The fixed interval bounds the error of a measurement.
func Until(ctx context.Context, timeout time.Duration, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		err := check()
		if err == nil {
			return nil
		}
		if Pause(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("not within %v: %w", timeout, err)
		}
	}
}
