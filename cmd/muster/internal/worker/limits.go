package worker

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// Limits apply to one call. Memory and CPU are enforced only on Linux.
type Limits struct {
	// Memory limits the child's resident anonymous memory, in bytes.
	Memory int64
	// CPU limits the CPU time, so a busy node does not fail a call. Wall limits a call that blocks.
	CPU, Wall time.Duration
}

// LimitError reports a call that was killed.
type LimitError struct {
	// Limit is a text such as "256 MiB of memory".
	Limit string
}

func (e *LimitError) Error() string { return "needs more than " + e.Limit }

type meter struct {
	Limits
	pid       int
	started   time.Time
	cpuBefore time.Duration
}

func newMeter(pid int, limits Limits) meter {
	m := meter{Limits: limits, pid: pid, started: time.Now()}
	m.cpuBefore = m.cpu()
	return m
}

func (m meter) check() error {
	switch {
	case m.memory() > m.Memory:
		return &LimitError{fmt.Sprintf("%d MiB of memory", m.Memory>>20)}
	case m.cpu()-m.cpuBefore > m.CPU:
		return &LimitError{fmt.Sprintf("%s of CPU time", m.CPU)}
	case time.Since(m.started) > m.Wall:
		return &LimitError{m.Wall.String()}
	}
	return nil
}

func (m meter) memory() int64 {
	resident, shared := m.pair("statm", 1)
	return (resident - shared) * int64(os.Getpagesize())
}

func (m meter) cpu() time.Duration {
	const tick = 10 * time.Millisecond // USER_HZ
	user, system := m.pair("stat", 11)
	return time.Duration(user+system) * tick
}

// pair returns two adjacent numbers of a file in proc(5), or zeros. The index begins after the command's name, if any.
func (m meter) pair(file string, index int) (first, second int64) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", m.pid, file))
	text := string(raw)
	fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
	if err != nil || len(fields) < index+2 {
		return 0, 0
	}
	first, _ = strconv.ParseInt(fields[index], 10, 64)
	second, _ = strconv.ParseInt(fields[index+1], 10, 64)
	return first, second
}

// Watch returns a *LimitError when a process exceeds a limit, or the cause when ctx ends.
func Watch(ctx context.Context, pid int, limits Limits) error {
	m := newMeter(pid, limits)
	for wait.Sleep(ctx, sampleInterval) {
		if err := m.check(); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}
