package sdk

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk/exchange"
)

// fromGRPC converts an RPC error to the error that callers see: a StatusError if the server sent one, and
// otherwise the gRPC error. Only the end of the caller's context is reported as a context error. A call
// that the server canceled, because it is shutting down, becomes Unavailable.
func fromGRPC(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	st, ok := status.FromError(err)
	if !ok {
		return err
	}
	if answer := statusFromDetails(st.Proto().GetDetails()); answer != nil {
		return answer
	}
	if err := done(st); err != nil {
		return err
	}
	switch cause := ctx.Err(); {
	case st.Code() != codes.Canceled && st.Code() != codes.DeadlineExceeded:
		return err
	case cause != nil:
		return &callError{err: err, cause: cause}
	case errors.Is(err, exchange.ErrExpired):
		return err
	//nolint:staticcheck // A closed client and a stopping server both answer Canceled; only this tells them apart.
	case errors.Is(err, grpc.ErrClientConnClosing):
		return err
	}
	return status.Error(codes.Unavailable, "the server canceled the request: "+st.Message())
}

// statusURL is the type of the detail that holds a Kubernetes Status.
var statusURL = typeURLPrefix + TypeNameOf[metav1.Status]()

// statusFromDetails returns the API status error in the details of a gRPC status, or nil.
func statusFromDetails(details []*anypb.Any) error {
	var answer *apierrors.StatusError
	var refused apiv1.OperationRefused
	index := -1
	for _, d := range details {
		switch {
		case d.GetTypeUrl() == statusURL:
			if s, err := Decode[*metav1.Status](d); err == nil {
				answer = &apierrors.StatusError{ErrStatus: *s}
			}
		case d.MessageIs(&refused):
			if d.UnmarshalTo(&refused) == nil {
				index = int(refused.GetIndex())
			}
		}
	}
	switch {
	case answer == nil:
		return nil
	case index >= 0:
		return &indexed{StatusError: answer, index: index}
	}
	return answer
}

// callError is a gRPC error that also matches the context's error in errors.Is.
type callError struct{ err, cause error }

func (e *callError) Error() string              { return e.err.Error() }
func (e *callError) Unwrap() []error            { return []error{e.err, e.cause} }
func (e *callError) GRPCStatus() *status.Status { return status.Convert(e.err) }

// ErrAnswerTooLarge means that a write was applied in full, but the resulting objects do not fit in one
// response. Read them with a paginated list.
var ErrAnswerTooLarge = errors.New("the write was applied, but the response is too large")

// doneError is the server's gRPC status for ErrAnswerTooLarge.
type doneError struct{ *status.Status }

func (e *doneError) Error() string              { return e.Message() }
func (e *doneError) Unwrap() error              { return ErrAnswerTooLarge }
func (e *doneError) GRPCStatus() *status.Status { return e.Status }

// answerTooLarge is the ErrorInfo reason for ErrAnswerTooLarge.
const answerTooLarge = "ANSWER_TOO_LARGE"

// done returns an error that wraps ErrAnswerTooLarge if the status has that reason, and otherwise nil.
func done(st *status.Status) error {
	for _, d := range st.Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok && info.GetReason() == answerTooLarge {
			return &doneError{st}
		}
	}
	return nil
}

// tooLarge reports whether gRPC rejected a message for its size. The message may be the response to a write
// that was applied.
func tooLarge(err error) bool {
	return status.Code(err) == codes.ResourceExhausted && !isAPIStatus(err) && strings.Contains(status.Convert(err).Message(), "larger than max")
}

// OutcomeUnknown reports whether a failed write may have been applied, for example because the response was
// lost. Read the object before retrying, or make the write conditional. It returns false for
// [ErrAnswerTooLarge], because that write is known to have been applied.
func OutcomeUnknown(err error) bool {
	if err == nil || isAPIStatus(err) {
		return apierrors.IsTimeout(err) || apierrors.IsServerTimeout(err)
	}
	if errors.Is(err, ErrAnswerTooLarge) || isUnsent(err) {
		return false
	}
	if tooLarge(err) {
		return true
	}
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Aborted, codes.Unknown, codes.Internal:
		return true
	}
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// reasonInsufficientStorage is the reason of a write that failed because the servers' disks are full.
const reasonInsufficientStorage = "InsufficientStorage"

// IsRetryable reports whether err is transient, so that retrying a read or an idempotent write may succeed:
// the server is unreachable or overloaded, or has no leader. It returns false for permanent errors and for
// the end of the caller's context.
func IsRetryable(err error) bool {
	if err == nil {
		return false
	}
	if isAPIStatus(err) {
		return apierrors.IsServiceUnavailable(err) || apierrors.IsServerTimeout(err) ||
			apierrors.IsTimeout(err) || apierrors.IsTooManyRequests(err) || apierrors.IsInternalError(err) ||
			apierrors.ReasonForError(err) == reasonInsufficientStorage
	}
	switch status.Code(err) {
	case codes.Unavailable, codes.ResourceExhausted, codes.Aborted, codes.Internal:
		return !tooLarge(err)
	}
	return isUnsent(err)
}

// IsExpired reports whether a watch or list requested a revision that has been compacted. The caller must
// list again.
func IsExpired(err error) bool {
	return apierrors.IsResourceExpired(err) || apierrors.IsGone(err)
}

// causeNotServed is the status cause for a type that the server does not serve.
const causeNotServed metav1.CauseType = "TypeNotServed"

// IsNotServed reports whether the server does not serve the requested type. During a rolling upgrade this
// comes from an older server, so a retry may succeed.
func IsNotServed(err error) bool {
	return apierrors.HasStatusCause(err, causeNotServed)
}

// RefusedError is returned when a transaction is not applied because one of its operations was rejected. It
// wraps that operation's *apierrors.StatusError, so apierrors.IsConflict and similar functions work.
type RefusedError struct {
	// Index is the zero-based index of the rejected operation.
	Index int
	// Operation is the rejected operation.
	Operation Operation
	status    *apierrors.StatusError
}

// Error returns the server's message, which includes the operation's index.
func (e *RefusedError) Error() string { return e.status.Error() }

// Unwrap returns the *apierrors.StatusError.
func (e *RefusedError) Unwrap() error { return e.status }

// Reason returns the server's message without the operation's index.
func (e *RefusedError) Reason() string {
	return strings.TrimPrefix(e.Error(), fmt.Sprintf("operation %d: ", e.Index))
}

// Reason returns the text of err for display to a user. For a [RefusedError], it omits the operation's
// index.
func Reason(err error) string {
	if e, ok := errors.AsType[*RefusedError](err); ok {
		return e.Reason()
	}
	return err.Error()
}

// RefusedOperation returns the index of the rejected operation if err is a [RefusedError].
func RefusedOperation(err error) (index int, ok bool) {
	var e *RefusedError
	if !errors.As(err, &e) {
		return 0, false
	}
	return e.Index, true
}

// indexed is a status error with the index of the operation that caused it.
type indexed struct {
	*apierrors.StatusError
	index int
}

// Unwrap returns the status error.
func (e *indexed) Unwrap() error { return e.StatusError }

// refused converts err to a RefusedError if one operation caused it. Transient errors are attributed to no
// operation.
func refused(err error, ops []Operation) error {
	var at *indexed
	var status *apierrors.StatusError
	switch {
	case errors.As(err, &at) && at.index >= 0 && at.index < len(ops):
		return &RefusedError{Index: at.index, Operation: ops[at.index], status: at.StatusError}
	case len(ops) == 1 && errors.As(err, &status) && !IsRetryable(err):
		return &RefusedError{Operation: ops[0], status: status}
	}
	return err
}

// isAPIStatus reports whether err is a Kubernetes API status error.
func isAPIStatus(err error) bool {
	var se apierrors.APIStatus
	return errors.As(err, &se)
}
