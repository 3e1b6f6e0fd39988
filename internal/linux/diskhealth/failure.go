package diskhealth

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"syscall"
)

// ErrHung means that a test has missed its deadline.
var ErrHung = errors.New("the disk does not respond")

// IsFailure reports whether an error means that a disk has failed.
func IsFailure(err error) bool {
	causes := []error{ErrHung, syscall.EROFS, syscall.EIO, errCorrupt, syscall.EBADMSG, syscall.ESTALE, syscall.ENOTCONN, syscall.ENODEV, syscall.ENXIO}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// Failure describes a failed disk.
type Failure struct {
	// Device may be empty. Path is the directory that was tested.
	Device, Path string
	// Holds names what is on the disk.
	Holds []string
	Cause error
}

// Reason returns the kind of the failure, as the reason of a condition.
func (f Failure) Reason() string {
	switch {
	case errors.Is(f.Cause, ErrHung):
		return "DiskHung"
	case errors.Is(f.Cause, syscall.EROFS):
		return "DiskReadOnly"
	}
	return "DiskErrors"
}

func (f Failure) Error() string {
	state := "returns errors (" + f.Cause.Error() + ")"
	switch {
	case errors.Is(f.Cause, ErrHung):
		state = "does not respond"
	case errors.Is(f.Cause, syscall.EROFS):
		state = "is read-only"
	}
	disk := strings.TrimSpace("the disk " + f.Device)
	return fmt.Sprintf("%s of %s %s; it holds %s", disk, f.Path, state, enumerate(f.Holds))
}

func enumerate(names []string) string {
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

func (f Failure) Unwrap() error { return f.Cause }

// Observe returns a logger that also passes each error in a warning to suspect. Every writer logs its failures, so none
// needs to know a Monitor.
func Observe(logger *slog.Logger, suspect func(error)) *slog.Logger {
	return slog.New(observer{logger.Handler(), suspect})
}

type observer struct {
	slog.Handler
	suspect func(error)
}

func (o observer) Handle(ctx context.Context, record slog.Record) error {
	if record.Level >= slog.LevelWarn {
		for attr := range record.Attrs {
			if err, ok := attr.Value.Any().(error); ok {
				o.suspect(err)
			}
		}
	}
	return o.Handler.Handle(ctx, record)
}

// Unwrap lets a support dump find the recent lines of the log.
func (o observer) Unwrap() slog.Handler { return o.Handler }

func (o observer) WithAttrs(attrs []slog.Attr) slog.Handler {
	return observer{o.Handler.WithAttrs(attrs), o.suspect}
}

func (o observer) WithGroup(name string) slog.Handler {
	return observer{o.Handler.WithGroup(name), o.suspect}
}
