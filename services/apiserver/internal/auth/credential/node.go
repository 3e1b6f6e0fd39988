package credential

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/security/access"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
)

// RevokeNode implements CredentialService.
func (s *Service) RevokeNode(ctx context.Context, r *credentialv1.RevokeNodeRequest) (*credentialv1.RevokeNodeResponse, error) {
	if problems := validation.IsDNS1123Subdomain(r.GetName()); len(problems) > 0 {
		return nil, status.Errorf(codes.InvalidArgument, "name %q: %s", r.GetName(), problems[0])
	}
	err := s.revokeNode(ctx, r)
	for errors.Is(err, enrollment.ErrConflict) { // A node must not escape by renewing.
		err = s.revokeNode(ctx, r)
	}
	if _, ok := status.FromError(err); !ok {
		err = status.Error(codes.Unavailable, err.Error())
	}
	if err != nil {
		return nil, err
	}
	caller, _ := access.UserFrom(ctx)
	s.config.Logger.Info("node revoked", "node", r.GetName(), "by", caller.Name)
	return &credentialv1.RevokeNodeResponse{}, nil
}

func (s *Service) revokeNode(ctx context.Context, r *credentialv1.RevokeNodeRequest) error {
	view, err := s.config.Replica.Read(ctx)
	if err != nil {
		return err
	}
	record, err := enrollment.Get(view, enrollment.NodesTable, r.GetName())
	if err != nil {
		return err
	}
	if record.Revision == 0 && !enrollment.NodeExists(view, r.GetName()) && !r.GetForce() {
		return status.Errorf(codes.NotFound, "the cluster has no record of a node %q: check the name, or add --force if its Node was deleted earlier", r.GetName())
	}
	record.Supersede()
	record.Revoked = true
	return record.Save(ctx, s.config.Replica)
}
