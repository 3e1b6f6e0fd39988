package server

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/gossip"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver"
)

// keyManager saves rotated keys in the server's directory and activates them.
type keyManager struct {
	*controlPlane
	member join.Membership // a copy: the server changes its own
	ring   *gossip.Keyring
	// admin is the CA bundle that the admin kubeconfig was last updated for.
	admin []byte
}

func (k *keyManager) apply(keys apiserver.Keys) error {
	dir := k.config.DataDir
	if keys.Gossip != nil {
		if err := k.member.SetKeyring(dir, k.ring, keys.Gossip); err != nil {
			return err
		}
	}
	if keys.Signing != nil {
		if err := provision.SaveServiceAccountKey(dir, keys.Signing); err != nil {
			return err
		}
	}
	if keys.Authority == nil {
		return nil
	}
	err := join.ChangeCA(keys.Authority.Bundle(), slices.Collect(maps.Values(k.pairs)), func() error {
		if err := k.authority.Become(keys.Authority, join.PKIDir(dir)); err != nil || !keys.Renew {
			return err
		}
		return k.reissue()
	})
	if err == nil && keys.Renew && !bytes.Equal(k.admin, k.authority.CertificatePEM()) {
		err = k.renewAdmin()
	}
	return err
}

// reissue replaces the certificates that were not signed by the CA's current key.
func (k *keyManager) reissue() error {
	for _, pair := range k.pairs {
		if pair.Issuer() == k.authority.PinFor(pair.Identity()) {
			continue
		}
		if _, err := pair.Reissue(k.authority); err != nil {
			return fmt.Errorf("renew the certificate of %s: %w", pair.Identity().User, err)
		}
		k.logger.Info("certificate renewed by the new CA", "user", pair.Identity().User)
	}
	return nil
}

// renewAdmin updates the admin kubeconfig in the data directory for the new CA. A file that a user has
// repurposed does not block the rotation.
func (k *keyManager) renewAdmin() error {
	path, bundle := k.config.Kubeconfig(), k.authority.CertificatePEM()
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	access, err := kubeconfig.Load(path)
	if err != nil || !pki.Related(access.KeyPair.CAPEM(), bundle) {
		k.logger.Warn("admin kubeconfig does not match the cluster CA; `muster kubeconfig --server-dir` creates a new one", "file", path, "error", err)
		k.admin = bundle
		return nil
	}
	next := kubeconfig.Renewal{CA: bundle}
	if id := access.KeyPair.Identity(); access.KeyPair.Issuer() != k.authority.PinFor(id) {
		if next.Certificate, next.Key, err = k.authority.Issue(id, nil, pki.CertificateLife); err != nil {
			return err
		}
	}
	if _, err := next.Apply(path, ""); err != nil {
		return err
	}
	k.admin = bundle
	return nil
}
