package advice

import (
	"errors"
	"slices"
	"strings"
)

// Failure is why a workflow, such as a deployment, has failed.
type Failure struct {
	Cause
	// Service is empty if the cause is not in a service.
	Service string
	// Logs are the last lines of the service's log.
	Logs []string
	// Details are the other errors, such as the services that were not updated.
	Details []string
	// PreviousRuns is set if the service's previous revision was seen running.
	PreviousRuns bool
	// Unchanged is set if the workflow has failed before its first change.
	Unchanged bool
}

// Explained is an error that knows its Failure. Its text says the same, without the next step and the actions.
type Explained interface {
	error
	Failure() Failure
}

// Attach adds a failure to an error, whose text stays the same.
func Attach(err error, f Failure) error { return explained{err, f} }

type explained struct {
	error
	failure Failure
}

func (e explained) Failure() Failure { return e.failure }

func (e explained) Unwrap() error { return e.error }

// Offer adds an action to an error's failure, before those of its cause and in place of one of the same kind.
func Offer(err error, a Action) error { return offer{err, a} }

type offer struct {
	error
	action Action
}

func (o offer) Unwrap() error { return o.error }

// Unchanged marks an error that has ended a workflow before its first change.
func Unchanged(err error) error { return unchanged{err} }

type unchanged struct{ error }

func (u unchanged) Error() string {
	return "nothing was changed:\n  " + strings.ReplaceAll(u.error.Error(), "\n", "\n  ")
}

func (u unchanged) Unwrap() error { return u.error }

// FailureOf returns one failure for any error. Its cause is the first Explained error, or else the first of the joined errors.
func FailureOf(err error) Failure {
	var parts split
	parts.add(err)
	at := max(slices.IndexFunc(parts.errors, isExplained), 0)
	f := Failure{Explanation: parts.errors[at].Error()}
	if known, ok := parts.errors[at].(Explained); ok { //nolint:errorlint // split has unwrapped it.
		f = known.Failure()
	}
	for _, other := range slices.Delete(parts.errors, at, at+1) {
		if !slices.Contains(f.Details, other.Error()) {
			f.Details = append(f.Details, other.Error())
		}
	}
	isOffered := func(a Action) bool {
		return slices.ContainsFunc(parts.offers, func(offered Action) bool { return offered.Kind == a.Kind })
	}
	f.Actions = slices.Concat(parts.offers, slices.DeleteFunc(slices.Clone(f.Actions), isOffered))
	f.Unchanged = parts.unchanged
	return f
}

// split takes an error apart.
type split struct {
	errors    []error
	offers    []Action
	unchanged bool
}

func (s *split) add(err error) {
	switch e := err.(type) { //nolint:errorlint // Each layer counts.
	case Explained:
		s.errors = append(s.errors, e)
		return
	case offer:
		s.offers = append(s.offers, e.action)
	case unchanged:
		s.unchanged = true
	}
	inner := wrapped(err)
	_, hasOffer := errors.AsType[offer](err)
	_, isUnchanged := errors.AsType[unchanged](err)
	// The text that a layer adds matters, unless there is something better below the layer.
	if len(inner) == 0 || (!isExplained(err) && !hasOffer && !isUnchanged && errors.Join(inner...).Error() != err.Error()) {
		s.errors = append(s.errors, err)
		return
	}
	for _, e := range inner {
		s.add(e)
	}
}

func isExplained(err error) bool {
	_, ok := errors.AsType[Explained](err)
	return ok
}

func wrapped(err error) []error {
	if several, ok := err.(interface{ Unwrap() []error }); ok { //nolint:errorlint // Only this layer counts.
		return several.Unwrap()
	}
	if one := errors.Unwrap(err); one != nil {
		return []error{one}
	}
	return nil
}

// Lines returns what a terminal shows below the text of the error: what still runs, the next step, and the commands.
func (f Failure) Lines() (lines []string) {
	if f.PreviousRuns {
		lines = append(lines, "The previous revision of "+f.Service+" still runs.")
	}
	if f.Next != "" {
		lines = append(lines, "Next: "+f.Next)
	}
	for _, a := range f.Actions {
		if command := a.Command(); command != "" {
			lines = append(lines, "$ "+command)
		}
	}
	return lines
}
