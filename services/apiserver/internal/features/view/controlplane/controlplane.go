// Package controlplane implements ControlPlaneService. It offers under RBAC what other services offer only to
// administrators or to clients with a certificate.
package controlplane

import (
	"context"
	"crypto/x509"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Resource is the RBAC resource of the control plane's state.
var Resource = schema.GroupResource{Group: "muster.io", Resource: "controlplane"}

// Service implements ControlPlaneService. It keeps no state and reads only the local store, so it needs no quorum.
type Service struct {
	viewv1.UnimplementedControlPlaneServiceServer

	// Name is the name of this server.
	Name       string
	KeyPair    *pki.KeyPair
	Store      *state.Store
	Authorizer *auth.Authorizer
	Cluster    clusterv1.ClusterServiceServer
	Backups    backupv1.BackupServiceServer
	// Dial opens raw connections to schedulers; nil uses the network.
	Dial join.Dialer
}

// GetControlPlane implements ControlPlaneService.
func (s *Service) GetControlPlane(ctx context.Context, _ *viewv1.GetControlPlaneRequest) (*viewv1.GetControlPlaneResponse, error) {
	if err := s.authorize(ctx, auth.Request{Verb: "get", Resource: Resource}); err != nil {
		return nil, err
	}
	return s.Status(ctx)
}

// Status returns the state of the control plane without checking permissions. It takes half a second if a
// member is unreachable.
func (s *Service) Status(ctx context.Context) (*viewv1.GetControlPlaneResponse, error) {
	raft, err := s.Cluster.ListMembers(ctx, &clusterv1.ListMembersRequest{WithState: true})
	if err != nil {
		return nil, err
	}
	if raft.GetNetworking() == nil {
		// Browsers do not know the defaults that the unset field stands for.
		p := clusternetwork.Default()
		raft.Networking = &clusterv1.Networking{
			PodCidr: p.PodCIDR.String(), NodeCidrMaskSize: uint32(p.NodeMaskSize), ServiceCidr: p.ServiceCIDR.String(), ClusterDomain: p.Domain,
		}
	}
	backups, err := s.Backups.GetStatus(ctx, &backupv1.GetStatusRequest{})
	if err != nil {
		return nil, err
	}
	out := &viewv1.GetControlPlaneResponse{Server: s.Name, Raft: raft, Backups: backups, Upgrade: upgrade(s.Store.View(), raft.GetMembers())}
	for _, ca := range s.KeyPair.Trusted() {
		out.Certificates = append(out.Certificates, certificate("Cluster CA", ca))
	}
	out.Certificates = append(out.Certificates, certificate("Server "+s.Name, s.KeyPair.Leaf()))
	return out, nil
}

func certificate(name string, c *x509.Certificate) *viewv1.Certificate {
	return &viewv1.Certificate{Name: name, NotBefore: timestamppb.New(c.NotBefore), NotAfter: timestamppb.New(c.NotAfter), Renews: !c.IsCA}
}

func (s *Service) authorize(ctx context.Context, r auth.Request) error {
	r.User, _ = access.UserFrom(ctx) // The guard admits only authenticated callers.
	if err := s.Authorizer.Authorize(r); err != nil {
		return status.Error(codes.PermissionDenied, err.Error())
	}
	return nil
}

// read decodes a stored object, and reports whether that succeeded.
func read(view state.View, key state.Key, into interface{ Unmarshal([]byte) error }) bool {
	entry, ok := view.Get(key)
	return ok && into.Unmarshal(entry.Value()) == nil
}
