package runtime

import "errors"

// ErrTimeout is wrapped by the error of a command that exceeded its time limit.
var ErrTimeout = errors.New("timed out")

// ErrNotFound is wrapped by errors about a missing pod, container or image.
var ErrNotFound = errors.New("not found")

// ErrDenied is wrapped by the error of a pull that the registry did not authorize.
var ErrDenied = errors.New("access denied")

// CommandError means that a container cannot run a command, for example because it lacks the program.
type CommandError struct{ Cause error }

// Error implements error.
func (e *CommandError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause.
func (e *CommandError) Unwrap() error { return e.Cause }

// SysctlError means that the kernel lacks one of a sandbox's sysctls, or rejects its value.
type SysctlError struct{ Cause error }

// Error implements error.
func (e *SysctlError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause.
func (e *SysctlError) Unwrap() error { return e.Cause }
