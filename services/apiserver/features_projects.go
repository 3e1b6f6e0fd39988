package apiserver

import (
	"net"
	"net/netip"

	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/projectactions"
)

// ProjectWorker runs a ProjectJob. The workflows belong to the CLI, which a service cannot import.
type ProjectWorker = projectactions.Worker

// ProjectJob is a request of ProjectService, with the caller's access to this server.
type ProjectJob = projectactions.Job

func (s *Server) registerProjects() {
	s.features.projects = projectactions.New(projectactions.Config{
		Worker:        s.config.ProjectWorker,
		GRPC:          localAddress(s.config.GRPCListener),
		REST:          localAddress(s.config.RESTListener),
		KeyPair:       s.config.KeyPair,
		Store:         s.replica.Store(),
		Authenticator: s.authn,
		Authorizer:    s.authorizer,
		Tokens:        s.tokens,
		Audit:         s.beginAudit,
	})
	projectv1.RegisterProjectServiceServer(s.grpc, s.features.projects)
}

// localAddress returns where a process on this machine reaches a listener.
func localAddress(lis net.Listener) netip.AddrPort {
	address, _ := netip.ParseAddrPort(lis.Addr().String()) // A simulated network has no workers.
	if address.Addr().IsUnspecified() {
		return netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), address.Port())
	}
	return address
}
