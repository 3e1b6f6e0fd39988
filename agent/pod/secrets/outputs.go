package secrets

import (
	"context"
	"log/slog"
	"slices"

	"github.com/musterhq/muster/internal/model/finding"
)

// redactedError keeps the type of its cause for errors.As.
type redactedError struct {
	text  string
	cause error
}

func (e redactedError) Error() string { return e.text }

func (e redactedError) Unwrap() error { return e.cause }

// RedactError returns an error whose text and findings are redacted.
func (s *Set) RedactError(err error) error {
	findings := slices.Clone(finding.In(err))
	for i := range findings {
		findings[i].Args.Detail = s.Redact(findings[i].Args.Detail)
	}
	return finding.With(redactedError{s.Redact(err.Error()), err}, findings)
}

// RedactArguments returns the arguments of an event's message, with the texts and errors redacted.
func (s *Set) RedactArguments(args []any) []any {
	args = slices.Clone(args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			args[i] = s.Redact(arg)
		case error:
			args[i] = s.RedactError(arg)
		}
	}
	return args
}

// Logger returns a logger that redacts the texts and errors in its records.
func (s *Set) Logger(log *slog.Logger) *slog.Logger { return slog.New(handler{log.Handler(), s}) }

type handler struct {
	slog.Handler
	set *Set
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, record slog.Record) error {
	out := slog.NewRecord(record.Time, record.Level, record.Message, record.PC)
	for attr := range record.Attrs {
		switch value := attr.Value.Any().(type) {
		case string:
			attr.Value = slog.StringValue(h.set.Redact(value))
		case error:
			attr.Value = slog.AnyValue(h.set.RedactError(value))
		}
		out.AddAttrs(attr)
	}
	return h.Handler.Handle(ctx, out)
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.set}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.set}
}
