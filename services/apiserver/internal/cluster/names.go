package cluster

import (
	"context"
	"crypto/x509"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/membership/gossip"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// bind assigns a node or server name to the joining machine's key, and returns the generation for its
// certificate.
func (s *Service) bind(ctx context.Context, view state.View, r *clusterv1.JoinRequest, t token, key string) (uint64, error) {
	if _, standalone := standaloneServices[r.GetRole()]; standalone {
		return 0, nil // Their certificates have no name.
	}
	isNode, table := r.GetRole() == clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE, enrollment.ServersTable
	if isNode {
		table = enrollment.NodesTable
	}
	record, err := enrollment.Get(view, table, r.GetName())
	if err != nil {
		return 0, status.Error(codes.Internal, err.Error())
	}
	if !isNode {
		record.Supersede()
	} else if err := s.claimNode(view, r, t, key, &record); err != nil {
		return 0, err
	}
	if err := record.Save(ctx, s.config.Replica); err != nil {
		return 0, status.Errorf(codes.Unavailable, "record the name %s: %v", r.GetName(), err)
	}
	return record.Generation, nil
}

// claimNode updates the record for a machine that may have the node's name: the name is free, the
// token names it, or the machine proves that it is this node.
func (s *Service) claimNode(view state.View, r *clusterv1.JoinRequest, t token, key string, record *enrollment.Record) error {
	name := r.GetName()
	named := slices.Contains(t.Nodes, name)
	switch {
	case len(t.Nodes) > 0 && !named:
		return status.Errorf(codes.PermissionDenied, "the join token is only for the nodes %q: create one with `muster token create --node %s`", t.Nodes, name)
	case record.Revoked && t.revision < record.Revision:
		return status.Errorf(codes.PermissionDenied, "node %q was revoked after the join token was created: %s", name, newTokenHint)
	case !record.Revoked && s.alive(name):
		return status.Errorf(codes.AlreadyExists, "node %q is in the cluster and alive: choose another --name, or stop its agent if this machine replaces it", name)
	}
	previous, generation, proven := s.proven(view, r, *record)
	// A registered node keeps its certificate, so that its pods are managed. Authorization denies it the rival's volumes.
	if rival := enrollment.Rival(view, name); rival != "" && !(proven && enrollment.NodeExists(view, name)) {
		return status.Errorf(codes.AlreadyExists, "node %q would have the same hostname label as node %q, because labels are cut to 63 characters: "+
			"choose a --name that differs earlier", name, rival)
	}
	if proven {
		record.Generation, record.Keys, record.Revoked = generation, []string{previous, key}, false
		return nil
	}
	if !named && record.Registered(view) {
		return status.Errorf(codes.AlreadyExists, "node %[1]q belongs to another machine's key: choose another --name. "+
			"If this machine replaces that machine, run `kubectl delete node %[1]s` first. "+
			"If it is that machine and should keep its pods, use a token from `muster token create --node %[1]s`", name)
	}
	record.Supersede()
	record.Keys = []string{key}
	return nil
}

// proven reports whether the caller holds the node's key, according to the record or to a certificate, which
// may have expired.
func (s *Service) proven(view state.View, r *clusterv1.JoinRequest, record enrollment.Record) (key string, generation uint64, ok bool) {
	key, certificate := join.VerifyProof(r)
	if certificate != nil {
		id := pki.IdentityOf(certificate)
		// A former CA may be the reason for the restore, so it counts only until the node is back.
		issuers := s.config.Authority.Bundle().With(formerCAs(view, record.Revision))
		if _, err := issuers.IssuerOf(certificate); err == nil && isClientOf(certificate, r.GetName()) && id.Generation >= record.Generation {
			return key, id.Generation, true
		}
	}
	return key, record.Generation, slices.Contains(record.Keys, key)
}

// isClientOf excludes the serving certificates that a CertificateSigningRequest can get for a node.
func isClientOf(certificate *x509.Certificate, node string) bool {
	return pki.IdentityOf(certificate).NodeName() == node && slices.Contains(certificate.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
}

// alive reports whether gossip or a tunnel shows a live node with this name. The node may not have registered yet.
func (s *Service) alive(node string) bool {
	if s.config.HasTunnel != nil && s.config.HasTunnel(node) {
		return true
	}
	if s.pool == nil {
		return false
	}
	members, _ := s.pool.Members()
	return slices.ContainsFunc(members, func(m gossip.Member) bool {
		return m.Role == gossip.Node && m.Name == node && m.State == gossip.Alive
	})
}

// renewNode rejects the renewal of a deleted or revoked node, and records the new key of any other.
func (s *Service) renewNode(ctx context.Context, old *x509.Certificate, key string) error {
	view, err := s.config.Replica.Read(ctx)
	if err != nil {
		return status.Errorf(codes.Unavailable, "renew: %v", err)
	}
	if err := enrollment.Check(view, old); err != nil {
		return status.Error(codes.Unauthenticated, err.Error())
	}
	id := pki.IdentityOf(old)
	if !enrollment.NodeExists(view, id.NodeName()) {
		return status.Errorf(codes.FailedPrecondition, "node %q is not registered, so its certificate is not renewed: start its agent", id.NodeName())
	}
	record, err := enrollment.Get(view, enrollment.NodesTable, id.NodeName())
	if err == nil {
		record.Generation, record.Keys, record.Revoked = id.Generation, []string{pki.PinOf(old), key}, false
		err = record.Save(ctx, s.config.Replica)
	}
	if err != nil {
		return status.Errorf(codes.Unavailable, "renew: %v", err)
	}
	return nil
}

// checkServerName keeps a removed server from displacing a newer server with the same name.
func (s *Service) checkServerName(ctx context.Context, name string) error {
	certificate, err := peerCertificate(ctx)
	if err != nil {
		return err
	}
	view, err := s.config.Membership.Read(ctx)
	if err != nil {
		return status.Errorf(codes.Unavailable, "add server %s: %v", name, err)
	}
	record, err := enrollment.Get(view, enrollment.ServersTable, name)
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	if pki.IdentityOf(certificate).Generation < record.Generation {
		return status.Errorf(codes.AlreadyExists, "another machine has since joined as server %q: "+
			"move this server's directory away, and join under another name", name)
	}
	return nil
}
