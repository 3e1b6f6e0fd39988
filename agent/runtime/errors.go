package runtime

import "errors"

// ErrTimeout is wrapped by the error of a command that exceeded its time limit.
var ErrTimeout = errors.New("timed out")

// ErrNotFound is wrapped by errors about a missing pod, container or image.
var ErrNotFound = errors.New("not found")

// ErrDenied is wrapped by the error of a pull that the registry did not authorize.
var ErrDenied = errors.New("access denied")
