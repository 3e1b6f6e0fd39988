package txn

import (
	"errors"
	"fmt"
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
		return fmt.Errorf("nothing was changed:\n  %s", strings.ReplaceAll(err.Error(), "\n", "\n  "))
	}
	return nil
}
