package order

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/musterhq/muster/internal/security/pki"
)

// purpose prefixes the signed data, so that no other signature by the same key is valid for an order.
const purpose = "muster upgrade order 1\x00"

var algorithms = map[x509.PublicKeyAlgorithm]x509.SignatureAlgorithm{x509.ECDSA: x509.ECDSAWithSHA256, x509.RSA: x509.SHA256WithRSA}

type envelope struct {
	Order       json.RawMessage `json:"order"`
	Certificate []byte          `json:"certificate"`
	Signature   []byte          `json:"signature"`
}

// MaySign returns an error if machines would reject orders signed with the certificate.
func MaySign(certificate *x509.Certificate) error {
	if who := pki.IdentityOf(certificate); !slices.Contains(who.Groups, pki.GroupAdmins) {
		return fmt.Errorf("%s is not in the group %s: only an administrator's certificate can sign an upgrade order", who.User, pki.GroupAdmins)
	}
	return nil
}

// Sign returns the encoded order with its signature and the pair's certificate.
func (o Order) Sign(pair *pki.KeyPair) (string, error) {
	content, err := json.Marshal(o)
	if err != nil {
		return "", fmt.Errorf("sign order: %w", err)
	}
	own, err := tls.X509KeyPair(pair.CertificatePEM(), pair.KeyPEM())
	if err != nil {
		return "", fmt.Errorf("sign order: %w", err)
	}
	key, ok := own.PrivateKey.(crypto.Signer)
	if _, known := algorithms[pair.Leaf().PublicKeyAlgorithm]; !ok || !known {
		return "", errors.New("sign order: the certificate's key is neither ECDSA nor RSA")
	}
	signature, err := crypto.SignMessage(key, rand.Reader, append([]byte(purpose), content...), crypto.SHA256)
	if err != nil {
		return "", fmt.Errorf("sign order: %w", err)
	}
	text, err := json.Marshal(envelope{content, pair.Leaf().Raw, signature})
	return string(text), err
}

// Verifier checks that the cluster's CA issued a certificate. It does not block.
type Verifier interface {
	Verify(*x509.Certificate) error
}

// Open returns the order if an administrator of the pair's cluster has signed it.
func Open(text string, ca Verifier) (Order, error) {
	o, err := open(text, ca)
	if err != nil {
		return Order{}, fmt.Errorf("the upgrade order is not signed by an administrator of this cluster: %w", err)
	}
	return o, nil
}

func open(text string, ca Verifier) (o Order, err error) {
	var e envelope
	if err := json.Unmarshal([]byte(text), &e); err != nil {
		return o, err
	}
	signer, err := x509.ParseCertificate(e.Certificate)
	if err != nil {
		return o, err
	}
	if err := ca.Verify(signer); err != nil {
		return o, err
	}
	if err := MaySign(signer); err != nil {
		return o, err
	}
	if err := signer.CheckSignature(algorithms[signer.PublicKeyAlgorithm], append([]byte(purpose), e.Order...), e.Signature); err != nil {
		return o, err
	}
	if err := json.Unmarshal(e.Order, &o); err != nil {
		return o, err
	}
	o.Version, err = ParseVersion(o.Version)
	return o, err
}
