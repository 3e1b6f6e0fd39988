package logquery

import (
	"fmt"
	"slices"
	"time"

	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

// maxTailBytes bounds the lines of a Tail, which are held in memory.
const maxTailBytes = 8 << 20

// Tail keeps the newest lines of those that are added, in any order.
type Tail struct {
	limit int
	lines []*logsv1.Line
	bytes int
	// floor is the time of the newest line that was dropped.
	floor time.Time
}

// NewTail returns a Tail of n lines.
func NewTail(n int32) *Tail { return &Tail{limit: int(n)} }

// Add offers a line.
func (t *Tail) Add(l *logsv1.Line) {
	t.lines, t.bytes = append(t.lines, l), t.bytes+Size(l)
	if len(t.lines) > 2*t.limit || t.bytes > 2*maxTailBytes {
		t.trim()
	}
}

// Wants reports whether a line with this time could be among the newest.
func (t *Tail) Wants(at time.Time) bool { return t.limit > 0 && !at.Before(t.floor) }

// Lines returns the newest lines, oldest first, and a warning if the size limit has reduced their number.
func (t *Tail) Lines() (lines []*logsv1.Line, warnings []string) {
	t.trim()
	if len(t.lines) < t.limit && !t.floor.IsZero() {
		warnings = append(warnings, fmt.Sprintf("the last %d lines exceed the limit of %d MiB, so fewer are shown", t.limit, maxTailBytes>>20))
	}
	return t.lines, warnings
}

func (t *Tail) trim() {
	slices.SortStableFunc(t.lines, Compare)
	drop := 0
	for ; len(t.lines)-drop > t.limit || t.bytes > maxTailBytes; drop++ {
		t.bytes -= Size(t.lines[drop])
		if at := t.lines[drop].GetTime().AsTime(); at.After(t.floor) {
			t.floor = at
		}
	}
	t.lines = slices.Delete(t.lines, 0, drop)
}
