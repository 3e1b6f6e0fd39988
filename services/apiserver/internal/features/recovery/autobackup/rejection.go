package autobackup

import (
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
)

// rejectDestination returns a gRPC error with the message of err. If err is about one field of the destination, the
// details have a Kubernetes Status whose cause names that field.
func rejectDestination(code codes.Code, err error) error {
	fault := storage.FaultOf(err)
	if fault == nil {
		return status.Error(code, err.Error())
	}
	rejection := apierrors.NewBadRequest(err.Error())
	rejection.ErrStatus.Details = &metav1.StatusDetails{Causes: []metav1.StatusCause{{
		Type:    metav1.CauseTypeFieldValueInvalid,
		Field:   "destination." + string(fault.Field),
		Message: oneLine(errors.New(fault.Reason)),
	}}}
	out := status.Convert(rpc.Refused(rejection)).Proto()
	out.Code = int32(code)
	return status.ErrorProto(out)
}
