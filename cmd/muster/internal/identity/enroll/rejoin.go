package enroll

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
)

// rejoin handles the join token of an existing member. Usually the token only supplies server addresses. The
// member gets a new identity, and keeps its other data, if its certificate is unusable or the token is for a
// cluster that was restored from a backup of the member's cluster.
func (r Request) rejoin(ctx context.Context, m join.Membership) error {
	token, err := join.ParseToken(r.Token)
	if err != nil {
		return err
	}
	pair, cause := r.load(m.Name)
	switch {
	case errors.Is(cause, fs.ErrPermission):
		return cause
	case m.Moving:
		cause = errors.New("the last attempt to rejoin was interrupted")
	case cause != nil:
	case join.Superseded(pair, r.Token):
		cause = errors.New("the certificate's CA was rotated")
	default:
		cause = join.Again(r.DataDir, r.Token)
		if cause == nil {
			cause = r.checkRevoked(ctx, pair, token)
		}
		if !errors.Is(cause, join.ErrOtherCluster) && !errors.Is(cause, join.ErrRevoked) {
			return cause
		}
	}
	granted, err := r.requestIdentity(ctx, m.Name, join.LoadPrevious(r.DataDir, r.Kind.Pair))
	if err != nil {
		return fmt.Errorf("%w; rejoin: %w", cause, err)
	}
	if !granted.Membership.Continues(m) {
		if !errors.Is(cause, join.ErrOtherCluster) {
			cause = fmt.Errorf("%s %w", r.DataDir, join.ErrOtherCluster)
		}
		return fmt.Errorf("%w; a member can only move to a cluster that was restored from a backup of its own cluster", cause)
	}
	r.Logger.Info("replacing the member's identity", "name", m.Name, "cluster", granted.Membership.ClusterID, "previousCluster", m.ClusterID)
	m.Moving = true // the certificate's files are replaced one by one
	if err := m.Save(r.DataDir); err != nil {
		return err
	}
	// A token of the former cluster may stay in the configuration.
	if err := pki.Retire(join.PKIDir(r.DataDir), granted.KeyPair.Trusted()); err != nil {
		return fmt.Errorf("record the former CA: %w", err)
	}
	return r.save(granted)
}

// IsNewToken reports whether a join token would let a revoked node rejoin. A token that the node has seen before does not.
func IsNewToken(m join.Membership, text string) bool {
	token, err := join.ParseToken(text)
	return err == nil && token.ID != m.Token && m.Service == ""
}

// checkRevoked returns join.ErrRevoked if the token is new to this node and the servers reject the
// node's certificate. If no server responds, the node starts, and checks again until it has registered.
func (r Request) checkRevoked(ctx context.Context, pair *pki.KeyPair, token join.Token) error {
	m, err := join.LoadMembership(r.DataDir)
	if err != nil || !IsNewToken(m, r.Token) {
		return err
	}
	if r.Revoked {
		return join.ErrRevoked
	}
	switch err := join.CheckCertificate(ctx, pair, m.APIAddresses); {
	case errors.Is(err, join.ErrRevoked):
		return err
	case err == nil:
		m.Token = token.ID
		_ = m.Save(r.DataDir) // A full disk must not stop the agent. The next start checks again.
	}
	return nil
}
