package ssh

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/internal/text/shell"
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

// changedKey matches OpenSSH's rejection of a changed host key.
var changedKey = regexp.MustCompile(`[Hh]ost key for (\S+) has changed and you have requested strict checking`)

// advise adds the remedy for a reinstalled machine, which not every build of ssh prints.
func (w *lineWriter) advise(line string) {
	if found := changedKey.FindStringSubmatch(line); found != nil {
		_, _ = fmt.Fprintf(w.to, "%sA reinstalled machine has a new host key. If you reinstalled this machine, run `%s`, log in with ssh, "+
			"compare the fingerprint with the machine's console, and repeat the command. Otherwise, do not connect.\n", w.prefix, shell.Join("ssh-keygen", "-R", found[1]))
	}
}

// Write implements io.Writer.
func (w *lineWriter) Write(content []byte) (int, error) {
	for _, b := range content {
		if b == '\n' {
			_, _ = fmt.Fprintln(w.to, w.prefix+displayed(string(w.line)))
			w.advise(displayed(string(w.line)))
			w.line = w.line[:0]
		} else if len(w.line) <= maxMessageBytes {
			w.line = append(w.line, b)
		}
	}
	return len(content), nil
}
