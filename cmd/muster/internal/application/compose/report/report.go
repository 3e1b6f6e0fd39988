// Package report carries a Compose command's progress, warnings and results to its user.
package report

import (
	"fmt"
	"io"
	"slices"
	"sync"
)

// Reporter presents a command to its user. The terminal, the runner of a Git source and the dashboard implement it.
// Output makes one call of Progress or Warn at a time.
type Reporter interface {
	// Progress says what happens to a service or a volume.
	Progress(subject, text string)
	Warn(Warning)
	Show(Result) error
	// Log receives notes, and the output of builds and uploads.
	Log() io.Writer
}

// Warning is a message about a command that has not failed.
type Warning struct {
	// Kind is empty for most warnings.
	Kind    Kind
	Message string
	// Failure is set if a service has started and then failed.
	Failure error
}

// Kind classifies a Warning.
type Kind string

const (
	// FilesNotCopied means that the repository has other files than a volume was filled with.
	FilesNotCopied Kind = "FilesNotCopied"
	// Replanned means that the earlier warnings were about a discarded plan. Those that still apply are reported again.
	Replanned Kind = "Replanned"
	// UnlikeDocker reminds the user of a normal difference from Docker. A command reports it once.
	UnlikeDocker Kind = "UnlikeDocker"
)

// Output is what the workflows call. It omits repetitions, and is safe for concurrent use.
type Output struct {
	to Reporter

	mu sync.Mutex
	// last has the last progress message of each subject.
	last     map[string]string
	reminded bool
	// seen has the keys of First.
	seen map[string]bool
}

// To returns the Output of one command.
func To(r Reporter) *Output {
	return &Output{to: r, last: map[string]string{}, seen: map[string]bool{}}
}

// Progress reports a subject's progress, unless that is unchanged.
func (o *Output) Progress(subject, text string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	// Several goroutines report, each with its own snapshot and goal.
	stages := []string{"starting", "started", "healthy"}
	late := slices.Contains(stages, text) && slices.Index(stages, text) < slices.Index(stages, o.last[subject])
	if text == "" || o.last[subject] == text || late {
		return
	}
	o.last[subject] = text
	o.to.Progress(subject, text)
}

// Warnf reports a warning without a Kind.
func (o *Output) Warnf(format string, args ...any) {
	o.Warn(Warning{Message: fmt.Sprintf(format, args...)})
}

// Warn reports a warning.
func (o *Output) Warn(w Warning) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if w.Kind == UnlikeDocker && o.reminded {
		return
	}
	o.reminded = o.reminded || w.Kind == UnlikeDocker
	if w.Kind == Replanned {
		clear(o.seen)
	}
	o.to.Warn(w)
}

// First reports whether the command has not asked for a key before. A Replanned warning starts again.
func (o *Output) First(key string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	isFirst := !o.seen[key]
	o.seen[key] = true
	return isFirst
}

// Note writes a line to the log.
func (o *Output) Note(text string) { _, _ = fmt.Fprintln(o.Log(), "Note: "+text) }

// Show reports a result.
func (o *Output) Show(r Result) error { return o.to.Show(r) }

// Log returns the writer for the output of builds and uploads.
func (o *Output) Log() io.Writer { return o.to.Log() }
