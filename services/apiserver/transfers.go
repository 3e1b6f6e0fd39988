package apiserver

import (
	"time"

	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/transfer"
)

// exportStallTimeout is how long an export's output may block, as a pager or a password prompt makes it do.
const exportStallTimeout = time.Hour

// registerTransfers registers the service that imports and exports volumes.
func (s *Server) registerTransfers() {
	s.readers.Allow(transferv1.TransferService_Export_FullMethodName, exportStallTimeout)
	transferv1.RegisterTransferServiceServer(s.grpc, &transfer.Service{
		Name: s.config.Name, Objects: s.objects, Connect: s.agents.SeriesConnection, Audit: s.beginAudit,
	})
}
