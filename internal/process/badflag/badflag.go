// Package badflag records which flag a startup error is about, so that a command can name the line of the
// configuration file that sets the flag.
package badflag

import (
	"errors"
	"fmt"
)

// Errorf is fmt.Errorf for an error about a flag, which is named without dashes. It adds nothing to the message.
func Errorf(flag, format string, args ...any) error {
	return Mark(flag, fmt.Errorf(format, args...))
}

// Mark records that err is about a flag. It returns nil if err is nil.
func Mark(flag string, err error) error {
	if err == nil {
		return nil
	}
	return &flagError{flag: flag, err: err}
}

// MarkAll records that err is about a combination of flags, because a file may set only one of them.
func MarkAll(err error, flags ...string) error {
	for _, flag := range flags {
		err = Mark(flag, err)
	}
	return err
}

// Is reports whether any error in err's tree is about the flag.
func Is(err error, flag string) bool { return errors.Is(err, &flagError{flag: flag}) }

type flagError struct {
	flag string
	err  error
}

func (e *flagError) Error() string { return e.err.Error() }
func (e *flagError) Unwrap() error { return e.err }

func (e *flagError) Is(target error) bool {
	other, ok := target.(*flagError)
	return ok && other.flag == e.flag
}
