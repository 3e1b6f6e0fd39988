package apiserver

import (
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/controlplane"
)

// registerControlPlane registers ControlPlaneService.
func (s *Server) registerControlPlane() {
	viewv1.RegisterControlPlaneServiceServer(s.grpc, s.controlPlane())
}

func (s *Server) controlPlane() *controlplane.Service {
	return &controlplane.Service{
		Name: s.config.Name, KeyPair: s.config.KeyPair, Store: s.replica.Store(), Authorizer: s.authorizer,
		Cluster: s.cluster, Backups: s.backups, Dial: s.config.Dial,
	}
}
