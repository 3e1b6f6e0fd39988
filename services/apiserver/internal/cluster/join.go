package cluster

import (
	"context"
	"crypto/x509"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// Join implements ClusterService.
func (s *Service) Join(ctx context.Context, r *clusterv1.JoinRequest) (*clusterv1.JoinResponse, error) {
	view, err := s.config.Replica.Read(ctx)
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "check join token: %v", err)
	}
	t, err := checkToken(view, r.GetSecret(), r.GetRole())
	if err != nil {
		return nil, err
	}
	if problems := validation.IsDNS1123Subdomain(r.GetName()); len(problems) > 0 {
		return nil, status.Errorf(codes.InvalidArgument, "name %q: %s; choose another one with --name", r.GetName(), problems[0])
	}
	id, addresses, err := s.grant(r)
	if err != nil {
		return nil, err
	}
	key, err := requestedKey(r.GetCsrDer())
	if err != nil {
		return nil, err
	}
	if id.Generation, err = s.bind(ctx, view, r, t, key); err != nil {
		return nil, err
	}
	certPEM, err := s.config.Authority.SignRequest(r.GetCsrDer(), id, addresses, pki.CertificateLife)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	out := &clusterv1.JoinResponse{
		CertificatePem: certPEM,
		CaPem:          s.config.Authority.CertificatePEM(),
		ApiAddresses:   s.sortedAddresses(view, func(a Addresses) string { return a.API }),
		ClusterId:      s.config.ClusterID,
		Epoch:          s.config.Replica.Epoch(),
		RestoredFrom:   Ancestors(view),
		Networking:     s.plan().Message(),
		Traffic:        s.trafficForJoin(ctx),
	}
	if _, standalone := standaloneServices[r.GetRole()]; !standalone {
		out.GossipKey = s.config.GossipKey
		if ring := s.config.GossipKeyring; ring != nil {
			out.GossipKey = ring.Keys()[0] // The member fetches the other keys once it runs.
		}
		out.GossipAddresses = s.sortedAddresses(view, func(a Addresses) string { return a.Gossip })
	}
	if r.GetRole() == clusterv1.CertificateRole_CERTIFICATE_ROLE_SERVER {
		out.CaKeyPem = s.config.Authority.KeyPEM()
		out.ServiceAccountKeyPem = s.config.SigningKeys()
	} else {
		external := externalIPsFor(ctx, s.servers(view))
		out.ApiAddresses, out.GossipAddresses = external.TranslateAll(out.GetApiAddresses()), external.TranslateAll(out.GetGossipAddresses())
	}
	s.logger.Info("certificate issued", "user", id.User, "name", r.GetName())
	return out, nil
}

// standaloneServices maps the roles of separately run components to their users. They use only the API, so
// they get no gossip key or other cluster secret.
var standaloneServices = map[clusterv1.CertificateRole]string{
	clusterv1.CertificateRole_CERTIFICATE_ROLE_SCHEDULER:          pki.UserScheduler,
	clusterv1.CertificateRole_CERTIFICATE_ROLE_CONTROLLER_MANAGER: pki.UserControllerManager,
}

// grant returns the identity and addresses for the certificate.
func (s *Service) grant(r *clusterv1.JoinRequest) (pki.Identity, []string, error) {
	// Only server certificates contain addresses. Any other certificate with one could impersonate a server.
	if r.GetRole() != clusterv1.CertificateRole_CERTIFICATE_ROLE_SERVER && len(r.GetAddresses()) > 0 {
		return pki.Identity{}, nil, status.Errorf(codes.InvalidArgument, "the certificate of a %s cannot contain addresses", roleName(r.GetRole()))
	}
	if r.GetLevel() < level.Floor {
		// A machine does not retry on this code.
		return pki.Identity{}, nil, status.Errorf(codes.InvalidArgument, "%s %q runs a version of muster that is too old for this cluster: install muster %s there",
			roleName(r.GetRole()), r.GetName(), s.config.Addresses.Version)
	}
	if user, standalone := standaloneServices[r.GetRole()]; standalone {
		return pki.Identity{User: user}, nil, nil
	}
	switch r.GetRole() {
	case clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE:
		return pki.NodeIdentity(r.GetName()), nil, nil
	case clusterv1.CertificateRole_CERTIFICATE_ROLE_SERVER:
		for _, m := range s.config.Members() {
			if m.ID == r.GetName() {
				return pki.Identity{}, nil, status.Errorf(codes.AlreadyExists,
					"server %q is already a member: start it with its own data directory, choose another --name, or, if it is lost, remove it first (`muster member remove %s`)", r.GetName(), r.GetName())
			}
		}
		if err := s.config.Replica.Store().View().Admits(r.GetName(), r.GetLevel()); err != nil {
			return pki.Identity{}, nil, status.Error(codes.InvalidArgument, err.Error())
		}
		return pki.ServerIdentity(r.GetName()), r.GetAddresses(), nil
	}
	return pki.Identity{}, nil, status.Error(codes.InvalidArgument, "role: must be node, server, scheduler or controller manager")
}

// requestedKey checks a certificate request and returns the pin of its key.
func requestedKey(csrDER []byte) (string, error) {
	request, err := x509.ParseCertificateRequest(csrDER)
	if err == nil {
		err = request.CheckSignature()
	}
	if err != nil {
		return "", status.Errorf(codes.InvalidArgument, "certificate request: %v", err)
	}
	return pki.KeyPin(request.RawSubjectPublicKeyInfo), nil
}

// peerCertificate returns the certificate that the caller presented.
func peerCertificate(ctx context.Context) (*x509.Certificate, error) {
	if leaf := access.PeerCertificate(ctx); leaf != nil {
		return leaf, nil
	}
	return nil, status.Error(codes.Unauthenticated, "this call needs a client certificate")
}

// Renew implements ClusterService. It copies the identity and addresses from the caller's certificate.
func (s *Service) Renew(ctx context.Context, r *clusterv1.RenewRequest) (*clusterv1.RenewResponse, error) {
	old, err := peerCertificate(ctx)
	if err != nil {
		return nil, err
	}
	key, err := requestedKey(r.GetCsrDer())
	if err != nil {
		return nil, err
	}
	if pki.IdentityOf(old).NodeName() != "" {
		if err := s.renewNode(ctx, old, key); err != nil {
			return nil, err
		}
	}
	addresses := append([]string(nil), old.DNSNames...)
	for _, ip := range old.IPAddresses {
		addresses = append(addresses, ip.String())
	}
	certPEM, err := s.config.Authority.SignRequest(r.GetCsrDer(), pki.IdentityOf(old), addresses, pki.CertificateLife)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, fmt.Sprintf("renew: %v", err))
	}
	return &clusterv1.RenewResponse{CertificatePem: certPEM}, nil
}

func callerName(ctx context.Context) string {
	user, _ := access.UserFrom(ctx)
	return user.Name
}

func serverUser(name string) string { return pki.ServerIdentity(name).User }
