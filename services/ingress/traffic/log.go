package traffic

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// maxBacklog limits the buffered lines, in bytes.
	maxBacklog = 4 << 20
	// flushDelay is how long lines are batched for one write.
	flushDelay = 50 * time.Millisecond
	// maxFieldBytes is where a field is truncated.
	maxFieldBytes = 1024
)

// StatusClientClosed is nginx's status for a client that has disconnected. It is only logged and counted.
const StatusClientClosed = 499

// Record is the outcome of a request or a stream.
type Record struct {
	Meter                            *Meter
	Began                            time.Time
	Client, Protocol, Host, Endpoint string
	// Path has no query, as queries often hold secrets.
	Method, Path, ID, Agent string
	// Query only distinguishes URLs, and is not logged.
	Query string
	// Status is 0 for a stream.
	Status int
	Sent   int64
	Fault  Fault
	Err    error
	// Waited is the time until the backend's response headers, or until the client gave up on them. It may be 0.
	Waited time.Duration
	// Abandoned is set if the client sent its whole request, and then gave up waiting for the backend's response.
	Abandoned bool
	// Overtaken is set if the endpoint of an abandoned request has responded to a later request.
	Overtaken bool
	// Interrupted is set if the client has left during the response's body.
	Interrupted bool
	// Page is set if the request is for a page, and therefore no long poll.
	Page bool
	// Ignored is set if an error status is intended or the client's fault, and shows neither that the backend works nor that it fails.
	Ignored bool
}

// Log is an access log: a line of JSON for each record. No request waits for it.
type Log struct {
	out     io.Writer
	dropped func()
	wake    chan struct{}

	mu      sync.Mutex
	waiting []byte
}

// NewLog returns a log that calls dropped for each line that it drops because out is too slow. If out is nil,
// records are only counted.
func NewLog(out io.Writer, dropped func()) *Log {
	return &Log{out: out, dropped: dropped, wake: make(chan struct{}, 1)}
}

// Add counts and logs a request or stream that has just ended.
func (l *Log) Add(r *Record) {
	took := time.Since(r.Began)
	r.Meter.count(r, took)
	if l.out == nil {
		return
	}
	var buf [512]byte
	line := r.line(buf[:0], took)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) > maxBacklog {
		l.dropped()
		return
	}
	l.waiting = append(l.waiting, line...)
	wait.Notify(l.wake)
}

// Run writes lines until ctx ends, and then those that are left.
func (l *Log) Run(ctx context.Context) {
	var lines []byte
	for ended := false; !ended; {
		select {
		case <-l.wake:
			<-time.After(flushDelay)
		case <-ctx.Done():
			ended = true
		}
		l.mu.Lock()
		lines, l.waiting = l.waiting, lines[:0]
		l.mu.Unlock()
		if len(lines) > 0 {
			// A full disk must not stop the proxy.
			if _, err := l.out.Write(lines); err != nil {
				l.dropped()
			}
		}
	}
}

func (r *Record) line(b []byte, took time.Duration) []byte {
	b = append(r.Began.UTC().AppendFormat(append(b, `{"time":"`...), time.RFC3339Nano), '"')
	source, cause := r.Meter.source, ""
	if r.Err != nil {
		cause = r.Err.Error()
	}
	for _, field := range [...][2]string{
		{"client", r.Client}, {"protocol", r.Protocol}, {"method", r.Method}, {"host", r.Host}, {"path", r.Path},
		{"kind", source.Kind}, {"namespace", source.Namespace}, {"name", source.Name}, {"endpoint", r.Endpoint},
		{"id", r.ID}, {"agent", r.Agent}, {"reason", string(r.Fault)}, {"error", cause},
	} {
		if field[1] != "" {
			b = quote(append(append(append(b, `,"`...), field[0]...), `":`...), field[1])
		}
	}
	if r.Status != 0 {
		b = strconv.AppendInt(append(b, `,"status":`...), int64(r.Status), 10)
	}
	b = strconv.AppendInt(append(b, `,"bytes":`...), r.Sent, 10)
	b = strconv.AppendFloat(append(b, `,"seconds":`...), took.Seconds(), 'f', 6, 64)
	return append(b, "}\n"...)
}

// quote writes only printable ASCII, so that a client cannot inject terminal escape sequences.
func quote(b []byte, s string) []byte {
	b = append(b, '"')
	for _, c := range []byte(s[:min(len(s), maxFieldBytes)]) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			b = append(b, fmt.Sprintf(`\u%04x`, c)...)
		} else {
			b = append(b, c)
		}
	}
	return append(b, '"')
}
