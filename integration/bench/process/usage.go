package process

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Resident returns the bytes of its memory that are resident.
func (p *Process) Resident() (int64, error) {
	if p.cmd == nil {
		return 0, errors.New("resident memory: not started")
	}
	bytes, err := Resident(p.cmd.Process.Pid)
	if err != nil {
		err = fmt.Errorf("%w, see %s", err, p.Log)
	}
	return bytes, err
}

// Resident returns the bytes of a process's memory that are resident, as VmRSS in
// /proc/PID/status (see proc(5)).
func Resident(pid int) (int64, error) { return memory(pid, "VmRSS:") }

// Anonymous returns the part of Resident that is not of files, such as its binary: what the kernel
// cannot take back, nor share with other processes.
func (p *Process) Anonymous() (int64, error) {
	if p.cmd == nil {
		return 0, errors.New("anonymous memory: not started")
	}
	return Anonymous(p.cmd.Process.Pid)
}

// Anonymous returns RssAnon of a process, in bytes.
func Anonymous(pid int) (int64, error) { return memory(pid, "RssAnon:") }

// TakePeak returns the highest value of Resident since the process started, or since the previous call.
func TakePeak(pid int) (int64, error) {
	peak, err := memory(pid, "VmHWM:")
	if err != nil {
		return 0, err
	}
	const resetPeak = "5" // See proc_pid_clear_refs(5).
	return peak, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte(resetPeak), 0)
}

func memory(pid int, field string) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, fmt.Errorf("resident memory: %w", err)
	}
	for line := range strings.Lines(string(status)) {
		if rest, ok := strings.CutPrefix(line, field); ok {
			kib, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
			return kib << 10, err
		}
	}
	return 0, errors.New("resident memory: the process has ended")
}

// Used returns the processor time that it has used since its start; see Used.
func (p *Process) Used() time.Duration {
	if p == nil || p.cmd == nil {
		return 0
	}
	return Used(p.cmd.Process.Pid)
}

// Used returns the user and system CPU time of a process, or 0 once it has ended. It reads the process's
// CPU clock, because the 10 ms ticks of /proc are too coarse for an idle server.
func Used(pid int) time.Duration {
	var used unix.Timespec
	if unix.ClockGettime(int32(^pid<<3|2), &used) != nil { // The ID that clock_getcpuclockid(3) returns.
		return 0
	}
	return time.Duration(used.Nano())
}

// Own returns the processor time that this process has used.
func Own() time.Duration {
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) != nil {
		return 0
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
