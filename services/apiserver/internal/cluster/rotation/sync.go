package rotation

import (
	"context"
	"crypto/x509"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount"
)

// standaloneRoles maps the users of separately run components to their roles.
var standaloneRoles = map[string]string{pki.UserScheduler: scheduler, pki.UserControllerManager: controllerManager}

// Sync implements RotationService.
func (s *Service) Sync(ctx context.Context, request *rotationv1.SyncRequest) (*rotationv1.SyncResponse, error) {
	user, _ := access.UserFrom(ctx)
	id := pki.Identity{User: user.Name, Groups: user.Groups}
	role, name := node, id.NodeName()
	if name == "" {
		role, name = standaloneRoles[user.Name], request.GetName()
	}
	if role == "" || len(validation.IsDNS1123Subdomain(name)) > 0 {
		return nil, status.Errorf(codes.InvalidArgument, "user %q and name %q do not identify a member", user.Name, name)
	}
	view, r, err := s.read(ctx)
	if err == nil {
		err = s.saveReport(ctx, view, role+"/"+name, report{Step: request.GetStep(), Problem: request.GetProblem()})
	}
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	out, err := s.share(r, id)
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	out.RefreshSeconds = join.RefreshSeconds(view.Count("nodes", ""), out.GetRunning())
	return out, nil
}

// share returns the part of a record's keys that a member other than a server may have.
func (s *Service) share(r record, id pki.Identity) (*rotationv1.SyncResponse, error) {
	keys, err := s.keys(r)
	if err != nil {
		return nil, err
	}
	out := &rotationv1.SyncResponse{Step: r.Step, Running: !r.waiting()}
	if keys.Authority != nil {
		out.CaPem = keys.Authority.CertificatePEM()
	}
	if keys.Renew {
		out.Issuer = keys.Authority.PinFor(id)
	}
	if id.NodeName() == "" {
		return out, nil
	}
	out.GossipKeys = keys.Gossip
	if keys.Gossip == nil {
		out.GossipKeys = s.config.Held().Gossip // A node may have a newer key than a restored cluster.
	}
	if keys.Signing != nil && renews(r.phaseOf(signing)) {
		parsed, err := serviceaccount.ParseKeys(keys.Signing)
		if err != nil {
			return nil, err
		}
		out.SigningKeyId = parsed.SignerID()
	}
	return out, nil
}

// Exchange implements RotationService. The new certificate expires with the old one.
func (s *Service) Exchange(ctx context.Context, request *rotationv1.ExchangeRequest) (*rotationv1.ExchangeResponse, error) {
	_, r, err := s.read(ctx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	if !renews(r.phaseOf(ca)) {
		return nil, status.Error(codes.FailedPrecondition, "the new CA does not sign yet: try again when `muster rotate status` shows the phase renew or ready")
	}
	out := &rotationv1.ExchangeResponse{CaPem: s.authority().CertificatePEM()}
	old := access.PeerCertificate(ctx)
	if !s.outdated(old) {
		return out, nil
	}
	id := pki.IdentityOf(old)
	if out.CertificatePem, err = s.authority().SignRequest(request.GetCsrDer(), id, nil, time.Until(old.NotAfter)); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	s.logger.Info("certificate from the old CA exchanged", "user", id.User, "groups", id.Groups)
	return out, nil
}

// outdated reports whether a certificate's CA is still trusted, but would no longer sign it.
func (s *Service) outdated(leaf *x509.Certificate) bool {
	if leaf == nil {
		return false
	}
	issuer, err := s.authority().Bundle().IssuerOf(leaf)
	return err == nil && pki.PinOf(issuer) != s.authority().PinFor(pki.IdentityOf(leaf))
}
