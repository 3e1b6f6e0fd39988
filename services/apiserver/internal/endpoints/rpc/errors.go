package rpc

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/finding"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

const (
	typePrefix = "type.googleapis.com/"
	statusType = typePrefix + "k8s.io.apimachinery.pkg.apis.meta.v1.Status"
)

// notServed returns the error for a type that this server does not serve. The SDK recognizes its cause.
func notServed(typeName string) error {
	err := apierrors.NewBadRequest(fmt.Sprintf("objects of type %q are not served", typeName))
	err.ErrStatus.Details = &metav1.StatusDetails{Causes: []metav1.StatusCause{{Type: "TypeNotServed"}}}
	return err
}

// Refused converts a Kubernetes API error to a gRPC error. It returns other errors unchanged.
func Refused(err error) error {
	if known := apierrors.APIStatus(nil); errors.As(err, &known) {
		return asStatus(err)
	}
	return err
}

// asStatus is the one place that maps errors to gRPC. The details have the Kubernetes
// Status, and the code is the one that is closest to it.
func asStatus(err error) error {
	if err == nil {
		return nil
	}
	var known apierrors.APIStatus
	switch {
	case errors.As(err, &known):
	case errors.Is(err, context.Canceled):
		return status.Error(codes.Canceled, err.Error())
	case errors.Is(err, context.DeadlineExceeded):
		return status.Error(codes.DeadlineExceeded, err.Error())
	default:
		known = apierrors.NewInternalError(err)
	}
	s := statusWithFindings(known)
	out := status.New(codeOf(&s), s.Message).Proto()
	if value, err := s.Marshal(); err == nil {
		out.Details = append(out.Details, &anypb.Any{TypeUrl: statusType, Value: value})
	}
	if refused := (*objects.OperationError)(nil); errors.As(err, &refused) {
		if detail, err := anypb.New(&apiv1.OperationRefused{Index: int32(refused.Index)}); err == nil {
			out.Details = append(out.Details, detail)
		}
	}
	return status.ErrorProto(out)
}

// statusWithFindings returns the status of an error, with the findings of a rejection as an additional cause.
func statusWithFindings(err apierrors.APIStatus) metav1.Status {
	s := err.Status()
	if operation, ok := err.(*objects.OperationError); ok {
		err = operation.Refusal
	}
	if rejection, ok := err.(*finding.Rejection); ok {
		rejection.AddTo(&s)
	}
	return s
}

// reasonCodes are the codes for the reasons of Kubernetes' errors.
var reasonCodes = map[metav1.StatusReason]codes.Code{
	metav1.StatusReasonUnauthorized:       codes.Unauthenticated,
	metav1.StatusReasonForbidden:          codes.PermissionDenied,
	metav1.StatusReasonNotFound:           codes.NotFound,
	metav1.StatusReasonAlreadyExists:      codes.AlreadyExists,
	metav1.StatusReasonConflict:           codes.Aborted,
	metav1.StatusReasonGone:               codes.OutOfRange,
	metav1.StatusReasonExpired:            codes.OutOfRange,
	metav1.StatusReasonTimeout:            codes.DeadlineExceeded,
	metav1.StatusReasonServerTimeout:      codes.DeadlineExceeded,
	metav1.StatusReasonServiceUnavailable: codes.Unavailable,
	metav1.StatusReasonTooManyRequests:    codes.ResourceExhausted,
}

// httpCodes are the codes for errors without such a reason.
var httpCodes = map[int32]codes.Code{
	http.StatusUnauthorized:          codes.Unauthenticated,
	http.StatusForbidden:             codes.PermissionDenied,
	http.StatusNotFound:              codes.NotFound,
	http.StatusMethodNotAllowed:      codes.Unimplemented,
	http.StatusNotAcceptable:         codes.Unimplemented,
	http.StatusConflict:              codes.Aborted,
	http.StatusGone:                  codes.OutOfRange,
	http.StatusRequestEntityTooLarge: codes.ResourceExhausted,
	http.StatusUnsupportedMediaType:  codes.Unimplemented,
	http.StatusTooManyRequests:       codes.ResourceExhausted,
	http.StatusNotImplemented:        codes.Unimplemented,
	http.StatusServiceUnavailable:    codes.Unavailable,
	http.StatusGatewayTimeout:        codes.DeadlineExceeded,
	http.StatusInsufficientStorage:   codes.ResourceExhausted,
}

func codeOf(s *metav1.Status) codes.Code {
	if code, ok := reasonCodes[s.Reason]; ok {
		return code
	}
	if code, ok := httpCodes[s.Code]; ok {
		return code
	}
	if s.Code >= http.StatusBadRequest && s.Code < http.StatusInternalServerError {
		return codes.InvalidArgument
	}
	return codes.Internal
}
