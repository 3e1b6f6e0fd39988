package gctuner

import (
	"syscall"
	"time"
)

// cpuTime returns the CPU time that the process has used.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // Only invalid arguments fail.
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
