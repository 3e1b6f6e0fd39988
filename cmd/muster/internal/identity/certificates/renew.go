package certificates

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/follow"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// signTimeout is how long the cluster may take to sign.
const signTimeout = 15 * time.Second

// Renewer renews certificates. It uses a local server's CA if there is one, which works offline and for
// expired certificates. Otherwise it sends a request to the cluster.
type Renewer struct {
	// Here are the members on this machine.
	Here []datadir.Member
	// Renewed is called for each new certificate.
	Renewed func(Certificate)
}

// authority returns the CA that signed a pair, if it is on this machine.
func (r Renewer) authority(pair *pki.KeyPair) (*pki.CA, error) {
	for _, m := range r.Here {
		if m.Kind != datadir.Server {
			continue
		}
		ca, err := pki.LoadCA(join.PKIDir(m.Dir))
		if err != nil {
			return nil, err
		}
		if _, err := pki.NewKeyPair(pair.CertificatePEM(), pair.KeyPEM(), ca.CertificatePEM()); err == nil {
			return ca, ca.CheckDates()
		}
	}
	return nil, nil
}

// Member renews all certificates of a member, and repairs a server's. A running member reloads them in Maintain.
func (r Renewer) Member(ctx context.Context, m datadir.Member) error {
	if info, err := os.Stat(join.PKIDir(m.Dir)); err != nil {
		return err
	} else if owner, _, ok := durable.Owner(info); ok && owner != os.Geteuid() {
		return fmt.Errorf("%s belongs to user %d, who could not read keys written by another user: run this command as that user", m.Dir, owner)
	}
	if m.Kind == datadir.Server {
		if err := Repair(m, nil, func(string, error) {}); err != nil {
			return err
		}
	}
	for _, name := range pairsOf[m.Kind] {
		pair, err := join.LoadPair(m.Dir, name)
		if err != nil {
			return fmt.Errorf("%w: %s", err, Rejoin(m.Kind, m.Name))
		}
		if err := r.pair(ctx, m, pair); err != nil {
			return fmt.Errorf("renew %s: %w", fileOf(m.Dir, name), err)
		}
		r.Renewed(describe(pair.Leaf(), fileOf(m.Dir, name)))
	}
	if path, ok := adminFile(m); ok {
		return r.Kubeconfig(ctx, path, "")
	}
	return nil
}

func (r Renewer) pair(ctx context.Context, m datadir.Member, pair *pki.KeyPair) error {
	ca, err := r.authority(pair)
	if err != nil {
		return err
	}
	if ca != nil {
		_, err := pair.Reissue(ca)
		return err
	}
	if err := pair.CheckDates(); err != nil {
		return fmt.Errorf("%w: check the clock; if it is correct, %s", err, Rejoin(m.Kind, m.Name))
	}
	key, request, err := pki.NewRequest()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, signTimeout)
	defer cancel()
	servers := join.Servers{Addresses: func() []string { return m.APIAddresses }, KeyPair: pair}
	response, err := servers.Renew(ctx, &clusterv1.RenewRequest{CsrDer: request})
	if err != nil {
		return err
	}
	return pair.Replace(response.GetCertificatePem(), key)
}

// Kubeconfig renews the certificate of a context's user in its file.
func (r Renewer) Kubeconfig(ctx context.Context, path, contextName string) error {
	access, err := kubeconfig.LoadContext(path, contextName)
	if err != nil {
		return err
	}
	pair, err := r.renewedPair(ctx, access)
	if err == nil {
		err = kubeconfig.ReplacePair(path, contextName, pair)
	}
	if err != nil {
		return fmt.Errorf("renew %s: %w", access.File, err)
	}
	r.Renewed(describe(pair.Leaf(), access.File))
	return nil
}

func (r Renewer) renewedPair(ctx context.Context, access kubeconfig.Access) (*pki.KeyPair, error) {
	ca, err := r.authority(access.KeyPair)
	if err != nil {
		return nil, err
	}
	if ca != nil {
		return ca.IssuePair(access.KeyPair.Identity(), nil, pki.CertificateLife)
	}
	if err := access.CheckDates(); err != nil {
		return nil, err
	}
	client, err := sdk.Dial(access.Client())
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, signTimeout)
	defer cancel()
	return follow.Renew(ctx, client)
}
