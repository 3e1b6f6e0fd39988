package follow

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	"github.com/musterhq/muster/sdk"
)

const (
	// renewBelow is generous, because a computer may run no command for months.
	renewBelow = pki.CertificateLife * 2 / 3
	// temporaryLife is the longest life of a certificate that is meant to expire.
	temporaryLife = 48 * time.Hour
)

// Renew requests a new certificate for the administrator whose certificate the client has.
func Renew(ctx context.Context, client *sdk.Client) (*pki.KeyPair, error) {
	key, request, err := pki.NewRequest()
	if err != nil {
		return nil, err
	}
	response, err := credentialv1.NewCredentialServiceClient(client.Conn()).RenewCertificate(ctx, &credentialv1.RenewCertificateRequest{CsrDer: request})
	if err != nil {
		return nil, errors.New(status.Convert(err).Message())
	}
	return pki.NewKeyPair(response.GetCertificatePem(), key, response.GetCaPem())
}

// Exchange requests the CAs to trust and, during a CA rotation, a certificate from the new CA.
func Exchange(ctx context.Context, cluster rotationv1.RotationServiceClient) (kubeconfig.Renewal, error) {
	key, request, err := pki.NewRequest()
	if err != nil {
		return kubeconfig.Renewal{}, err
	}
	response, err := cluster.Exchange(ctx, &rotationv1.ExchangeRequest{CsrDer: request})
	if err != nil {
		return kubeconfig.Renewal{}, err
	}
	return kubeconfig.Renewal{CA: response.GetCaPem(), Certificate: response.GetCertificatePem(), Key: key}, nil
}

// needsRenewal is true only for the certificate that Muster issues. Any other has the life that its issuer chose.
func needsRenewal(pair *pki.KeyPair) bool {
	leaf := pair.Leaf()
	return pair.Identity().User == pki.AdminIdentity().User && leaf.NotAfter.Sub(leaf.NotBefore) > temporaryLife &&
		time.Until(leaf.NotAfter) < renewBelow
}

// needsExchange reports whether the cluster's CAs differ from those of a pair.
func needsExchange(pair *pki.KeyPair, list *clusterv1.ListMembersResponse) bool {
	pins, trusted := list.GetTrustedCaPins(), pair.Trusted()
	if len(pins) == 0 {
		return false
	}
	lacksCA := slices.ContainsFunc(pins, func(pin string) bool { return !trusted.Has(pin) })
	return lacksCA || len(pins) != len(trusted) || pair.Issuer() != list.GetSigningCaPin()
}

// exchangedPair returns the pair of access after Exchange.
func exchangedPair(ctx context.Context, access kubeconfig.Access, client *sdk.Client) (*pki.KeyPair, error) {
	renewal, err := Exchange(ctx, rotationv1.NewRotationServiceClient(client.Conn()))
	if err != nil {
		return nil, err
	}
	if len(renewal.Certificate) == 0 {
		renewal.Certificate, renewal.Key = access.KeyPair.CertificatePEM(), access.KeyPair.KeyPEM()
	}
	return pki.NewKeyPair(renewal.Certificate, renewal.Key, renewal.CA)
}
