package report

import (
	"fmt"
	"io"

	"github.com/musterhq/muster/internal/text/printable"
)

// Terminal is the Reporter of the command line. Out receives what a script may read, and Err everything else.
type Terminal struct{ Out, Err io.Writer }

// Progress implements Reporter.
func (t Terminal) Progress(subject, text string) {
	_, _ = fmt.Fprintln(t.Err, printable.Escape(subject+": "+text))
}

// Warn implements Reporter.
func (t Terminal) Warn(w Warning) {
	prefix := "Warning: "
	if w.Kind == UnlikeDocker {
		prefix = "Note: "
	}
	_, _ = fmt.Fprintln(t.Err, prefix+w.Message)
}

// Show implements Reporter.
func (t Terminal) Show(r Result) error {
	to := t.Out
	if _, isAdvice := r.(Trash); isAdvice {
		to = t.Err
	}
	_, err := io.WriteString(to, r.Lines())
	return err
}

// Log implements Reporter.
func (t Terminal) Log() io.Writer { return t.Err }
