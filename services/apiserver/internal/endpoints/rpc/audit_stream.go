package rpc

import (
	"net/http"

	"google.golang.org/grpc"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// AuditStream serves a streaming call of another service, and records it in the audit log as the equivalent
// read of an object. It converts serve's error to a gRPC error.
func (s *Service) AuditStream(stream grpc.ServerStream, method string, equivalent *apiv1.GetRequest, serve func() error) error {
	if s.log == nil {
		return asStatus(serve())
	}
	e := s.begin(stream.Context(), method, equivalent)
	e.Started(http.StatusOK)
	err := asStatus(serve())
	if stream.Context().Err() != nil { // A client ends a stream by cancelling it.
		e.Completed(http.StatusOK, nil, nil)
		return err
	}
	code, failure := outcome(err)
	e.Completed(code, failure, nil)
	return err
}
