package apiserver

import (
	"bytes"
	"context"
	"crypto/x509"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount"
	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount/legacysecret"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/rotation"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Keys are the keys that a server must use during and after a key rotation.
type Keys = rotation.Keys

// handshakeGrace is how long after a CA change an earlier handshake may still complete.
const handshakeGrace = 2 * time.Second

// wireRotation creates the key rotation service, if this server can persist keys.
func (s *Server) wireRotation() {
	if s.config.KeepKeys == nil || s.config.GossipKeyring == nil || s.accounts == nil {
		return
	}
	s.rotation = rotation.New(rotation.Config{
		Name: s.config.Name, Replica: s.replica, Hold: s.installKeys, Logger: s.config.Logger,
		Held: func() Keys {
			return Keys{Authority: s.config.Authority, Gossip: s.config.GossipKeyring.Keys(), Signing: s.signingKeys()}
		},
		Servers:      s.memberNames,
		StaleSecrets: func(view state.View) []string { return legacysecret.Stale(view, s.accounts) },
		Upgrading:    cluster.UnfinishedUpgrade,
	})
}

// signingKeys returns the ServiceAccount signing keys in PEM, or nil.
func (s *Server) signingKeys() []byte {
	if s.accounts == nil {
		return nil
	}
	return s.accounts.Keys().PEM()
}

func (s *Server) installKeys(keys Keys) error {
	if err := s.config.KeepKeys(keys); err != nil {
		return err
	}
	if keys.Signing == nil || bytes.Equal(keys.Signing, s.signingKeys()) {
		return nil
	}
	parsed, err := serviceaccount.ParseKeys(keys.Signing)
	if err != nil {
		return err
	}
	s.accounts.SetKeys(parsed)
	return nil
}

// rotate takes part in rotations until ctx ends.
func (s *Server) rotate(ctx context.Context) error {
	if s.rotation == nil {
		return nil
	}
	return s.rotation.Run(ctx)
}

// disconnectOldCA closes the connections authenticated by a CA that is no longer trusted, until ctx ends.
// Members reconnect with their renewed certificates.
func (s *Server) disconnectOldCA(ctx context.Context) error {
	pair := s.config.KeyPair
	_, changed := pair.WatchCA()
	refused := func(leaf *x509.Certificate) bool {
		_, err := pair.Trusted().IssuerOf(leaf)
		return err != nil
	}
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			_, changed = pair.WatchCA()
			again = time.After(handshakeGrace)
		case <-again:
		}
		s.authn.ForgetCertificates()
		if n := s.callers.Dismiss(refused) + s.replica.Disconnect(refused); n > 0 {
			s.logger.Info("closed connections with certificates from an untrusted CA", "server", s.config.Name, "connections", n)
		}
	}
}
