// Package conflict decides which version of a file a service gets, if both the user and the service have changed the file.
package conflict

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/musterhq/muster/internal/text/printable"
)

// Choice is the version of a file that the service gets.
type Choice int

// The choices, and their flags.
const (
	Undecided Choice = iota
	KeepService
	TakeLocal

	KeepFlag = "ignore-local-changes"
	TakeFlag = "prefer-local-changes"
)

// maxNamed is the number of files that a message names.
const maxNamed = 10

// Policy is the user's way to decide. With the zero value, every conflict is an Error.
type Policy struct {
	// Choice comes from a flag, and applies to all files.
	Choice Choice
	// Ask prompts for one file. It is nil without a terminal, and returns Undecided if the user cancels.
	Ask func(file string) Choice
	// Command is the user's command line, for advice.
	Command string
}

// Resolve returns KeepService or TakeLocal for each file, or an *Error. The files are named as the user knows them.
// Call Resolve before you change anything.
func (p Policy) Resolve(files []string) (map[string]Choice, error) {
	choices := map[string]Choice{}
	for _, file := range files {
		choice := p.Choice
		if choice == Undecided && p.Ask != nil {
			choice = p.Ask(printable.Escape(file))
		}
		if choice == Undecided {
			return nil, &Error{Files: files, Command: p.Command}
		}
		choices[file] = choice
	}
	return choices, nil
}

// Complete follows an error with conflicts. It adds those that find returns, because the advised flags decide them too.
// Any other error is returned unchanged, and so is a conflict at whose prompt the user has cancelled.
func (p Policy) Complete(err error, find func() error) error {
	if !errors.As(err, new(*Error)) || p.Ask != nil {
		return err
	}
	all := &Error{}
	others := all.collect(errors.Join(err, find()))
	return errors.Join(append(others, all)...)
}

// collect adds the conflicts among joined errors to e, and returns the other errors.
func (e *Error) collect(err error) (others []error) {
	if joined, isJoined := err.(interface{ Unwrap() []error }); isJoined {
		for _, part := range joined.Unwrap() {
			others = append(others, e.collect(part)...)
		}
		return others
	}
	var found *Error
	if !errors.As(err, &found) {
		return []error{err}
	}
	e.Files, e.Command = append(e.Files, found.Files...), cmp.Or(e.Command, found.Command)
	return nil
}

// Error means that the user has not decided.
type Error struct {
	Files   []string
	Command string
}

func (e *Error) Error() string {
	return fmt.Sprintf("your local changes conflict with the service's files: %s\n"+
		"to keep the service's version of these files, run:\n  %s --%s\n"+
		"to copy your version, and save the service's version, run:\n  %[2]s --%[4]s",
		Names(e.Files), cmp.Or(e.Command, "muster compose up"), KeepFlag, TakeFlag)
}

// Names lists the first files for a message, and counts the others.
func Names(files []string) string {
	names := printable.Escape(strings.Join(files[:min(len(files), maxNamed)], ", "))
	if len(files) > maxNamed {
		return fmt.Sprintf("%s and %d more", names, len(files)-maxNamed)
	}
	return names
}
