package ssh

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/internal/text/printable"
)

const (
	maxMessageBytes = 2000
	maxErrorLines   = 25
)

// displayed makes a line from a machine safe for a terminal.
func displayed(line string) string {
	line = strings.ReplaceAll(strings.TrimRight(line, "\r "), "\t", " ")
	return printable.Escape(clip.Ellipsis(line, maxMessageBytes))
}

// tail keeps the last messages of a script.
type tail struct {
	lines []string
	show  func(string)
}

func (t *tail) add(line string) {
	line = displayed(line)
	if line == "" {
		return
	}
	if t.show != nil {
		t.show(line)
	}
	t.lines = append(t.lines, line)
	t.lines = t.lines[max(0, len(t.lines)-maxErrorLines):]
}

func (t *tail) String() string {
	return cmp.Or(strings.Join(t.lines, "\n  "), "a command failed without a message")
}

// lineWriter prints whole lines with a prefix.
type lineWriter struct {
	to     io.Writer
	prefix string
	line   []byte
}

// Write implements io.Writer.
func (w *lineWriter) Write(content []byte) (int, error) {
	for _, b := range content {
		if b == '\n' {
			_, _ = fmt.Fprintln(w.to, w.prefix+displayed(string(w.line)))
			w.line = w.line[:0]
		} else if len(w.line) <= maxMessageBytes {
			w.line = append(w.line, b)
		}
	}
	return len(content), nil
}
