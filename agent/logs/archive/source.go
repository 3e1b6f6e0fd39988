package archive

import (
	"bytes"
	"errors"
	"io"
	"os"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/agent/logs"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

const (
	// maxLine is the length from which a line is split.
	maxLine = 64 << 10
	// partialWait is how long a following search waits for the rest of a line.
	partialWait = time.Second
	// maxOpenFiles bounds the memory of all searches, because each open file has a block. One namespace can have half.
	maxOpenFiles = 2048
)

// line is a complete line. Its text may point into a block.
type line struct {
	at     int64
	stderr bool
	text   []byte
}

// cursor is how far a search has read a file.
type cursor struct {
	offset int64
	// partial has the beginning of an unfinished line of standard output, and of standard error.
	partial [2]line
}

func (c *cursor) unfinished() bool { return c.partial[0].text != nil || c.partial[1].text != nil }

// source reads the matching lines of one file, from its cursor on.
type source struct {
	file
	*cursor
	pod *pod
	// final is true if the search will not read the file again.
	final bool

	in    *blocks
	lines []line // the rest of the current block
	spare []line // the memory of lines
	done  bool
}

// advance reads until the source has a line, and reports false if it has no more.
func (s *search) advance(src *source) (bool, error) {
	for len(src.lines) == 0 && !src.done {
		if err := s.heartbeat(); err != nil {
			return false, err
		}
		if err := s.fill(src); err != nil {
			return false, err
		}
	}
	if len(src.lines) > 0 {
		return true, nil
	}
	s.close(src)
	return false, nil
}

// fill reads one block. A file that cannot be read is skipped with a warning.
func (s *search) fill(src *source) (err error) {
	namespace := s.query.GetNamespace()
	release, err := s.a.turn.Acquire(s.ctx, namespace)
	if err != nil {
		return status.FromContextError(err).Err()
	}
	defer release()
	if src.in == nil {
		if !s.a.openFiles.Take(namespace) {
			return status.Errorf(codes.ResourceExhausted,
				"searches exceed the namespace's share of the node's limit of %d open log files; select fewer pods", maxOpenFiles)
		}
		if src.in, err = s.a.open(src.pod.Pod, src.file); src.in == nil {
			s.a.openFiles.Return(namespace)
		}
	}
	var block []byte
	if err == nil {
		block, err = src.in.read(src.offset, &s.packer)
	}
	src.lines = src.spare[:0]
	switch {
	case err == nil:
		s.parse(src, block)
	case errors.Is(err, io.EOF) && !src.in.packed:
		src.done = true
	default:
		if !errors.Is(err, io.EOF) && !errors.Is(err, os.ErrNotExist) {
			s.warn(src.pod, err)
		}
		src.done, src.offset = true, whole
	}
	for i, l := range src.partial {
		if src.done && l.text != nil && (src.final || time.Since(time.Unix(0, l.at)) > partialWait) {
			src.partial[i] = line{}
			s.filter(src, l)
		}
	}
	src.spare = src.lines
	return nil
}

func (s *search) parse(src *source, block []byte) {
	for raw := range bytes.Lines(block) {
		e, ok := logs.Parse(raw)
		l := line{e.Time.UnixNano(), e.Stderr, e.Text}
		// Leave the lines that were written during this round for the next, so that they are merged in order.
		// A line from the future, after the clock was set back, must not stop the reading.
		if ok && (l.at >= s.until || (l.at > s.round && !e.Time.After(time.Now()))) {
			src.done = true
			return
		}
		src.offset += int64(len(raw))
		if !ok {
			continue
		}
		partial := &src.partial[0]
		if e.Stderr {
			partial = &src.partial[1]
		}
		if e.Partial || partial.text != nil {
			l.text = append(partial.text, l.text...)
		}
		if e.Partial && len(l.text) < maxLine {
			*partial = l
			continue
		}
		*partial = line{}
		if end := wholeCharacters(l.text); e.Partial && end < len(l.text) {
			*partial = line{l.at, l.stderr, bytes.Clone(l.text[end:])}
			l.text = l.text[:end]
		}
		s.filter(src, l)
	}
}

// wholeCharacters returns the length of text without an incomplete UTF-8 character at its end.
func wholeCharacters(text []byte) int {
	for i := max(0, len(text)-utf8.UTFMax+1); i < len(text); i++ {
		if !utf8.FullRune(text[i:]) {
			return i
		}
	}
	return len(text)
}

func (s *search) filter(src *source, l line) {
	if l.at >= s.since && (s.query.Regexp == nil || s.query.Regexp.Match(l.text)) {
		src.lines = append(src.lines, l)
	}
}

// take removes the source's next line.
func (src *source) take() *logsv1.Line {
	l := src.lines[0]
	src.lines = src.lines[1:]
	return &logsv1.Line{
		Time: timestamppb.New(time.Unix(0, l.at)), Pod: src.pod.Name, PodUid: src.pod.UID,
		Container: src.container, Restart: int32(src.attempt), Stderr: l.stderr, Text: bytes.Clone(l.text),
	}
}

func (s *search) close(src *source) {
	if src.in != nil {
		src.in.file.Close()
		s.a.openFiles.Return(s.query.GetNamespace())
	}
	src.in, src.lines, src.spare = nil, nil, nil
}
