package timeseries

import (
	"fmt"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// reasonLimit is the ErrorInfo reason for ErrLimit. The code ResourceExhausted alone is ambiguous, because gRPC
// also uses it for a message that is too large.
const reasonLimit = "SERIES_LIMIT_EXCEEDED"

// limitStatus converts an error that wraps ErrLimit to a gRPC error.
func limitStatus(err error) error {
	s := status.New(codes.ResourceExhausted, err.Error())
	if detailed, err := s.WithDetails(&errdetails.ErrorInfo{Reason: reasonLimit, Domain: "muster"}); err == nil {
		s = detailed
	}
	return s.Err()
}

// remoteError converts the result of limitStatus back to ErrLimit, and returns other errors unchanged.
func remoteError(err error) error {
	s := status.Convert(err)
	if s.Code() != codes.ResourceExhausted {
		return err
	}
	if hasLimitReason(s) {
		return remoteLimitError(fmt.Sprintf("%.500s", s.Message()))
	}
	return err
}

func hasLimitReason(s *status.Status) bool {
	for _, detail := range s.Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.GetReason() == reasonLimit {
			return true
		}
	}
	return false
}

// remoteLimitError is ErrLimit with another member's message.
type remoteLimitError string

func (e remoteLimitError) Error() string { return string(e) }
func (remoteLimitError) Unwrap() error   { return ErrLimit }
