package txn

import (
	"errors"
	"strings"
)

// Ignore returns nil for an expected error.
func Ignore(err error, expected func(error) bool) error {
	if err != nil && expected(err) {
		return nil
	}
	return err
}

// Unchanged is the error for problems that were found before the first write. It is nil if there are none.
func Unchanged(problems ...error) error {
	if err := errors.Join(problems...); err != nil {
		return unchangedError{err}
	}
	return nil
}

type unchangedError struct{ error }

func (e unchangedError) Error() string {
	return "nothing was changed:\n  " + strings.ReplaceAll(e.error.Error(), "\n", "\n  ")
}

func (e unchangedError) Unwrap() error { return e.error }
