//go:build !linux

package gctuner

import "time"

// cpuTime is not measured, because the tuned processes run only on Linux.
func cpuTime() time.Duration { return 0 }
