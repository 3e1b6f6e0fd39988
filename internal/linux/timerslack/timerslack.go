// Package timerslack raises a server's timer slack, so that the kernel wakes its threads less often.
//
// While a process is busy, the Go runtime's sysmon thread wakes every 20 µs to retake processors from
// goroutines that are in system calls. The default timer slack adds 50 µs (PR_SET_TIMERSLACK(2const)). On a
// leader that wrote 430 entries per second, sysmon woke 5,500 times per second. Mostly the write had already
// finished; otherwise the processor went to a thread that had to be woken and found little to do. A longer
// slack coalesces these wakeups.
package timerslack

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// slack is how late a thread may wake. Running goroutines are still preempted after about 10 ms, and no
// server timer needs millisecond precision. A goroutine in a system call holds its processor for at most
// twice the slack. Between 0.3 and 10 ms, 2 and 3 ms gave the highest put throughput.
const slack = 2 * time.Millisecond

// reexecEnv is set across the re-exec. It prevents a loop if the kernel does not preserve the slack.
const reexecEnv = "MUSTER_TIMER_SLACK_SET"

// Relax sets the slack for all threads of this process. Threads inherit it, and the runtime starts some
// before main, so the process re-executes itself. Call Relax first, and only in programs without child
// processes, which would inherit the slack too. It does nothing if the slack is already set, or if there is
// only one processor, which a system call would then block for longer. On error, nothing has changed.
func Relax() error {
	if os.Getenv(reexecEnv) != "" {
		return os.Unsetenv(reexecEnv)
	}
	if runtime.GOMAXPROCS(0) < 2 {
		return nil
	}
	runtime.LockOSThread() // The new program's threads inherit from this one.
	defer runtime.UnlockOSThread()
	now, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil {
		return fmt.Errorf("get timer slack: %w", err)
	}
	if time.Duration(now) >= slack {
		return nil
	}
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0); err != nil {
		return fmt.Errorf("set timer slack: %w", err)
	}
	err = reexec()
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(now), 0, 0, 0) // restore
	return fmt.Errorf("keep timer slack: %w", err)
}

func reexec() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return fmt.Errorf("run %s: %w", self, syscall.Exec(self, os.Args, append(os.Environ(), reexecEnv+"=1")))
}
