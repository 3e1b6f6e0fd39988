package writer

import (
	"bytes"
	"io"
	"time"
)

// flushDelay is how long an unterminated line is buffered before it is written as a partial entry, so that
// prompts and progress bars are visible. It is shorter than kubectl's startup time, so `kubectl logs` sees
// everything printed before.
const flushDelay = 20 * time.Millisecond

// lines splits a stream into lines, and long or slow lines into partial entries.
type lines struct {
	chunks chan []byte // closed at the stream's end, with err
	taken  chan struct{}
	err    error

	buf  []byte
	done int // bytes of buf that next has returned
	wait *time.Timer
}

func readLines(r io.Reader) *lines {
	l := &lines{chunks: make(chan []byte), taken: make(chan struct{}), buf: make([]byte, 0, 2*maxLine), wait: time.NewTimer(flushDelay)}
	go l.read(r)
	return l
}

func (l *lines) read(r io.Reader) {
	defer close(l.chunks)
	for chunk := make([]byte, maxLine); l.err == nil; {
		var n int
		n, l.err = r.Read(chunk)
		if n > 0 {
			l.chunks <- chunk[:n]
			<-l.taken
		}
	}
}

// next returns a line with its newline, or a partial line. The result is valid until the next call. The
// caller must call next until it returns an error.
func (l *lines) next() ([]byte, error) {
	l.buf = l.buf[:copy(l.buf, l.buf[l.done:])]
	l.done = 0
	if len(l.buf) > 0 {
		l.wait.Reset(flushDelay)
	}
	for {
		if i := bytes.IndexByte(l.buf, '\n'); i >= 0 && i < maxLine {
			return l.take(i + 1), nil
		}
		if len(l.buf) >= maxLine {
			return l.take(maxLine), nil
		}
		var late <-chan time.Time
		if len(l.buf) > 0 {
			late = l.wait.C
		}
		select {
		case chunk, ok := <-l.chunks:
			if !ok {
				return l.take(len(l.buf)), l.err
			}
			if len(l.buf) == 0 {
				l.wait.Reset(flushDelay)
			}
			l.buf = append(l.buf, chunk...)
			l.taken <- struct{}{}
		case <-late:
			return l.take(len(l.buf)), nil
		}
	}
}

func (l *lines) take(n int) []byte {
	l.done = n
	return l.buf[:n]
}
