package apiserver

import (
	"context"
	"crypto/x509"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/tunnel"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver/internal/agentclient"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// wireAgents creates the hub for tunnels, and the client for all agents.
func (s *Server) wireAgents() {
	s.tunnels = tunnel.NewHub(func(ctx context.Context, certificate *x509.Certificate) error {
		if err := s.startup.waitCaughtUp(ctx); err != nil {
			return err
		}
		return s.checkEnrollment(certificate)
	})
	peers := s.config.KeyPair.PeerTLS(pki.IsServer)
	s.dialer = &tunnel.Dialer{TLS: peers, Direct: s.config.Dial, Shortcut: s.tunnels.Dial, Servers: s.otherServers}
	s.agents = agentclient.New(s.config.KeyPair, s.dialer.Dial)
}

// otherServers returns the gRPC addresses of the other servers, which may have a tunnel that this one lacks.
func (s *Server) otherServers(context.Context) (addresses []string) {
	// Without WithState, the call reads only the local state and cannot fail.
	listed, _ := s.cluster.ListMembers(context.Background(), &clusterv1.ListMembersRequest{})
	for _, m := range listed.GetMembers() {
		if m.GetId() != s.config.Name && m.GetApiAddress() != "" {
			addresses = append(addresses, m.GetApiAddress())
		}
	}
	return addresses
}

// nodeAgents calls agents by the names of their nodes.
type nodeAgents struct {
	objects *objects.Service
	client  *agentclient.Client
}

// InspectService implements cluster.Agents.
func (a nodeAgents) InspectService(
	ctx context.Context, node string, request *agentv1.InspectServiceRequest,
) (*agentv1.InspectServiceResponse, error) {
	found, err := a.node(ctx, node)
	if err != nil {
		return nil, err
	}
	address, err := addressOf(found)
	if err != nil {
		return nil, err
	}
	return a.client.InspectService(ctx, node, address, request)
}

func addressOf(node *corev1.Node) (string, error) {
	address, err := agentclient.Address(node)
	if err != nil {
		return "", status.Errorf(codes.FailedPrecondition, "node %s: %v", node.Name, err)
	}
	return address, nil
}

func (a nodeAgents) node(ctx context.Context, node string) (*corev1.Node, error) {
	kind, _ := a.objects.Kinds().ByKind(corev1.SchemeGroupVersion.WithKind("Node"))
	stored, err := a.objects.Read(ctx, objects.Target{Kind: kind, Name: node})
	if apierrors.IsNotFound(err) {
		return nil, status.Errorf(codes.NotFound, "node %q not found", node)
	}
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "get node %s: %v", node, err)
	}
	obj, err := stored.Decode()
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	return obj.(*corev1.Node), nil
}
