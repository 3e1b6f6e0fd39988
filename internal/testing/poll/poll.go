// Package poll is how tests wait for a condition.
//
// All waits share one generous limit. The limit only ends a test that hangs: it is never a
// claim about how fast Muster is. Assert durations in virtual time, or write a benchmark.
package poll

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// Limit is how long a test waits for anything before it fails. It is not derived from the
// test's deadline, which a synctest bubble cannot read, and which one hung wait would use up
// for the rest of the package.
const Limit = 2 * time.Minute

// The interval between checks doubles, so that quick conditions are seen quickly. A check that starts a program takes
// 100 ms of CPU time, and would starve what it waits for. The interval is therefore also twice the check's duration.
const (
	firstInterval   = time.Millisecond
	maxInterval     = 200 * time.Millisecond
	maxSlowInterval = 500 * time.Millisecond
)

// Until calls check until it returns nil. If ctx ends or Limit passes first, Until returns the
// last error of check.
func Until(ctx context.Context, check func() error) error {
	begin := time.Now()
	ctx, cancel := context.WithTimeout(ctx, Limit)
	defer cancel()
	backoff := wait.Backoff{Initial: firstInterval, Max: maxInterval}
	for {
		started := time.Now()
		err := check()
		if err == nil {
			return nil
		}
		rest := min(2*time.Since(started), maxSlowInterval)
		if !wait.Sleep(ctx, max(backoff.Next(), rest)) {
			return fmt.Errorf("gave up after %v: %w", time.Since(begin).Round(time.Second), err)
		}
	}
}

// NoError waits until check returns nil, and otherwise ends the test with the last error. It
// also works in a cleanup function.
func NoError(t testing.TB, check func() error) {
	t.Helper()
	if err := Until(context.Background(), check); err != nil {
		t.Fatal(err)
	}
}

// True waits until the condition holds, and otherwise ends the test with its description.
func True(t testing.TB, description string, condition func() bool) {
	t.Helper()
	unmet := errors.New("still waiting until " + description)
	NoError(t, func() error {
		if condition() {
			return nil
		}
		return unmet
	})
}
