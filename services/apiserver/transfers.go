package apiserver

import (
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
	"github.com/musterhq/muster/services/apiserver/internal/transfer"
)

// registerTransfers registers the service that imports and exports volumes.
func (s *Server) registerTransfers() {
	transferv1.RegisterTransferServiceServer(s.grpc, &transfer.Service{
		Name: s.config.Name, Objects: s.objects, Connect: s.agents.SeriesConnection, Audit: s.beginAudit,
	})
}
