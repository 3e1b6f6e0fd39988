package writer

import (
	"fmt"
	"time"

	"github.com/musterhq/muster/agent/logs/losses"
)

const (
	// retryInterval is how often a failed log is retried. Lines in between are dropped, so that the container
	// runs at full speed.
	retryInterval = time.Second
	// reportInterval is how often a continuing loss is reported to the agent.
	reportInterval = time.Minute
)

// lost counts the output that could not be written to the log.
type lost struct {
	log, pipe string
	now       bool // entries are being lost
	err       error
	tried     time.Time

	lines, bytes  int64 // since the last successful write
	reportedAt    time.Time
	reportedLines int64
	reportedBytes int64
}

func (l *lost) any() bool { return l.now }

// wait reports whether it is too early to retry.
func (l *lost) wait(now time.Time) bool { return l.now && now.Sub(l.tried) < retryInterval }

func (l *lost) add(partial bool, line []byte) {
	l.bytes += int64(len(line))
	if !partial {
		l.lines++
		l.bytes++ // the newline
	}
}

func (l *lost) fail(err error, now time.Time) {
	l.now, l.err, l.tried = true, err, now
	if now.Sub(l.reportedAt) >= reportInterval {
		l.reportedAt = now
		l.report()
	}
}

// report sends the unreported losses to the agent. If the agent is stopped, they are sent later.
func (l *lost) report() {
	if l.pipe == "" || (l.lines == l.reportedLines && l.bytes == l.reportedBytes) {
		return
	}
	err := losses.Send(l.pipe, losses.Report{Log: l.log, Lines: l.lines - l.reportedLines, Bytes: l.bytes - l.reportedBytes, Error: l.err.Error()})
	if err == nil {
		l.reportedLines, l.reportedBytes = l.lines, l.bytes
	}
}

// notice returns the log line that replaces the lost lines.
func (l *lost) notice() string {
	return fmt.Sprintf("muster: %d lines (%d bytes) are missing here: %v", l.lines, l.bytes, l.err)
}

// reset is called after a successful write.
func (l *lost) reset() {
	if !l.now {
		return
	}
	l.report()
	*l = lost{log: l.log, pipe: l.pipe, reportedAt: l.reportedAt}
}
