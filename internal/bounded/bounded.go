// Package bounded parses text that an API user controls, within limits on memory and CPU time. It also measures
// encoded objects against the limits on objects (object.go, cost.go), which apply to requests, stored objects and JSON text.
//
// A request's size limit does not protect the code that later parses an annotation, a resource name or the data of a
// ConfigMap. Servers and agents parse such text only through this package, which the linter enforces. Every limit is
// far above real use. A caller treats a LimitError like any other invalid text: it reports the error and continues.
package bounded

import (
	"errors"
	"fmt"
	"strings"
)

// LimitError reports that input exceeds a limit. Its text names the limit and its value.
type LimitError struct {
	// OutOfRange is true if a single value is invalid, and false if the input as a whole is too large.
	OutOfRange bool

	message string
	// field is the path at which the limit was reached, if that is known.
	field string
}

func (e *LimitError) Error() string {
	if e.field == "" {
		return e.message
	}
	return fmt.Sprintf("%.100s: %s", e.field, e.message)
}

// within adds a parent to the field of a LimitError, and returns any other error unchanged.
func within(parent []byte, err error) error {
	if limit, ok := errors.AsType[*LimitError](err); ok {
		limit.field = strings.TrimSuffix(fmt.Sprintf("%.100s.%.100s", parent, limit.field), ".")
	}
	return err
}

// IsLimit reports whether err is or wraps a LimitError.
func IsLimit(err error) bool {
	_, ok := errors.AsType[*LimitError](err)
	return ok
}

// Exceeded returns a LimitError for input that is too large.
func Exceeded(format string, args ...any) error {
	return &LimitError{message: fmt.Sprintf(format, args...)}
}

func outOfRange(format string, args ...any) error {
	return &LimitError{OutOfRange: true, message: fmt.Sprintf(format, args...)}
}
