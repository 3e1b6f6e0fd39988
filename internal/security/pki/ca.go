package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/linux/durable"
)

const (
	// CALife is the lifetime of a new CA certificate.
	CALife = 10 * 365 * 24 * time.Hour
	// CertificateLife is the lifetime of members' certificates. They renew after two thirds of it.
	CertificateLife = 365 * 24 * time.Hour

	// minBackdate lets a machine whose clock is slightly behind use a newly signed certificate.
	minBackdate = 5 * time.Minute

	caCertFile = "ca.crt"
	caKeyFile  = "ca.key"
)

// backdate returns how far NotBefore lies in the past: one day for a one-year certificate. A clock that
// mistook local time for UTC may later be set back by hours, and the cluster must keep working.
func backdate(ttl time.Duration) time.Duration { return max(minBackdate, ttl/365) }

// CA is the cluster's certificate authority, including its key. During a rotation it has two keys: see
// ParseCA and Become.
type CA struct{ caState atomic.Pointer[caState] }

// caSuffix follows the cluster name in the CA's common name.
const caSuffix = " CA"

// NewCA creates the CA of a new cluster.
func NewCA(clusterName string) (*CA, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate CA key: %w", err)
	}
	now := time.Now()
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: clusterName + caSuffix, Organization: []string{"muster"}},
		NotBefore:             now.Add(-backdate(CALife)),
		NotAfter:              now.Add(CALife),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("sign CA certificate: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("parse CA certificate: %w", err)
	}
	return single(cert, key), nil
}

// LoadCA reads what Save wrote.
func LoadCA(dir string) (*CA, error) {
	certPEM, err := os.ReadFile(filepath.Join(dir, caCertFile))
	if err != nil {
		return nil, fmt.Errorf("load CA: %w", err)
	}
	keyPEM, err := os.ReadFile(filepath.Join(dir, caKeyFile))
	if err != nil {
		return nil, fmt.Errorf("load CA: %w", err)
	}
	ca, err := ParseCA(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("load CA from %s: %w", dir, err)
	}
	return ca, nil
}

// Save writes ca.crt and ca.key; only the owner may read the key.
func (c *CA) Save(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("save CA: %w", err)
	}
	if err := durable.ReplaceFile(filepath.Join(dir, caKeyFile), c.KeyPEM(), 0o600); err != nil {
		return fmt.Errorf("save CA: %w", err)
	}
	if err := durable.ReplaceFile(filepath.Join(dir, caCertFile), c.CertificatePEM(), 0o644); err != nil {
		return fmt.Errorf("save CA: %w", err)
	}
	return nil
}

// ClusterName returns the name of the cluster that the CA was created for.
func (c *CA) ClusterName() string {
	return strings.TrimSuffix(c.caState.Load().issuing().cert.Subject.CommonName, caSuffix)
}

// CertificatePEM returns the CA certificate, or both certificates during a rotation.
func (c *CA) CertificatePEM() []byte { return c.caState.Load().bundle.PEM() }

// KeyPEM returns the private keys, in the order that ParseCA expects.
func (c *CA) KeyPEM() []byte {
	var all []byte
	for _, s := range c.caState.Load().signers {
		out, err := encodeKey(s.key)
		if err != nil {
			panic("pki: a CA holds a key that cannot be encoded: " + err.Error())
		}
		all = append(all, out...)
	}
	return all
}

// Pin identifies the key that signs for servers: "sha256:" and the hex digest of its
// public key (SubjectPublicKeyInfo), as kubeadm's discovery hash does.
func (c *CA) Pin() string { return PinOf(c.caState.Load().serving().cert) }

// PinOf is the pin of a certificate's public key.
func PinOf(cert *x509.Certificate) string { return KeyPin(cert.RawSubjectPublicKeyInfo) }

// KeyPin is the pin of a public key in DER (SubjectPublicKeyInfo).
func KeyPin(der []byte) string {
	sum := sha256.Sum256(der)
	return "sha256:" + hex.EncodeToString(sum[:])
}

// Issue generates a key and signs a certificate for it. Addresses are IPs or DNS names. The certificate is
// valid for both client and server authentication.
func (c *CA) Issue(id Identity, addresses []string, ttl time.Duration) (certPEM, keyPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("issue certificate %s: %w", id.User, err)
	}
	keyPEM, err = encodeKey(key)
	if err != nil {
		return nil, nil, fmt.Errorf("issue certificate %s: %w", id.User, err)
	}
	certPEM, err = c.sign(key.Public(), id, addresses, ttl)
	return certPEM, keyPEM, err
}

// SignRequest signs the public key of a PKCS #10 request. It ignores the request's subject and SANs, and uses
// the identity that the caller passes.
func (c *CA) SignRequest(csrDER []byte, id Identity, addresses []string, ttl time.Duration) (certPEM []byte, err error) {
	request, err := x509.ParseCertificateRequest(csrDER)
	if err != nil {
		return nil, fmt.Errorf("sign request of %s: %w", id.User, err)
	}
	if err := request.CheckSignature(); err != nil {
		return nil, fmt.Errorf("sign request of %s: %w", id.User, err)
	}
	return c.sign(request.PublicKey, id, addresses, ttl)
}

func (c *CA) sign(public crypto.PublicKey, id Identity, addresses []string, ttl time.Duration) ([]byte, error) {
	now := time.Now()
	template := &x509.Certificate{
		Subject:               id.subject(),
		NotBefore:             now.Add(-backdate(ttl)),
		NotAfter:              now.Add(ttl),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
	by := c.caState.Load().signerOf(id)
	if template.NotAfter.After(by.cert.NotAfter) {
		template.NotAfter = by.cert.NotAfter
	}
	for _, address := range addresses {
		if ip := net.ParseIP(address); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else if address != "" {
			template.DNSNames = append(template.DNSNames, address)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by.cert, public, by.key)
	if err != nil {
		return nil, fmt.Errorf("sign certificate %s: %w", id.User, err)
	}
	return encodeCertificate(der), nil
}

// NewKey generates a private key, in PEM.
func NewKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate key: %w", err)
	}
	return encodeKey(key)
}

// NewRequest generates a key and a PKCS #10 request for it.
func NewRequest() (keyPEM, csrDER []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("create certificate request: %w", err)
	}
	if keyPEM, err = encodeKey(key); err != nil {
		return nil, nil, fmt.Errorf("create certificate request: %w", err)
	}
	csrDER, err = x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		return nil, nil, fmt.Errorf("create certificate request: %w", err)
	}
	return keyPEM, csrDER, nil
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func encodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return encodeKeyDER(der), nil
}

func encodeKeyDER(pkcs8 []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8})
}
