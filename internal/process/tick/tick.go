// Package tick aligns the periodic timers of a process, so that they expire together.
//
// Waking an idle Go process takes several threads and system calls, and costs more CPU time than most polling
// loops do. A tick is a multiple of an interval since the process started. Loops with related intervals thus
// share their wakeups, while different processes do not call a server in lockstep.
//
// The next tick may be arbitrarily close. Do not use this package where a minimum delay matters.
package tick

import (
	"context"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

var start = time.Now()

// Until returns the time until the next tick, which is positive and at most interval. interval must be positive.
func Until(interval time.Duration) time.Duration {
	elapsed := time.Since(start)
	if elapsed < 0 { // Virtual time begins in the past, and its ticks must be reproducible.
		elapsed = time.Duration(time.Now().UnixNano())
	}
	return interval - elapsed%interval
}

// Wait waits for the next tick. It returns false if ctx ends first.
func Wait(ctx context.Context, interval time.Duration) bool {
	return wait.Sleep(ctx, Until(interval))
}
