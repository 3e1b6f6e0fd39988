package annotations

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// local returns the name in a reference, NAME or NAMESPACE/NAME, which must stay in the Ingress's namespace.
func (s *Settings) local(kind, reference string) (string, error) {
	namespace, name, qualified := strings.Cut(reference, "/")
	if !qualified {
		return reference, nil
	}
	if namespace != s.namespace {
		return "", fmt.Errorf("%s %s is in another namespace: copy it to %s", kind, reference, s.namespace)
	}
	return name, nil
}

func (s *Settings) secret(reference string) (*corev1.Secret, error) {
	name, err := s.local("Secret", reference)
	if err != nil {
		return nil, err
	}
	secret := s.objects.Secret(name)
	if secret == nil {
		return nil, fmt.Errorf("the Secret %q %w: create it", name, errMissing)
	}
	return secret, nil
}

// headers returns the headers in a ConfigMap, sorted by name.
func (s *Settings) headers(reference string) ([]ingressconfig.Header, error) {
	name, err := s.local("ConfigMap", reference)
	if err != nil {
		return nil, err
	}
	m := s.objects.ConfigMap(name)
	if m == nil {
		return nil, fmt.Errorf("the ConfigMap %q %w: create it", name, errMissing)
	}
	var out []ingressconfig.Header
	for _, key := range slices.Sorted(maps.Keys(m.Data)) {
		if _, err := headerName(key); err != nil {
			return nil, err
		}
		value, err := line(strings.TrimSpace(m.Data[key]))
		if err != nil {
			return nil, err
		}
		out = append(out, ingressconfig.Header{Name: key, Value: value})
	}
	return out, nil
}

// caCertificates returns the certificates in ca.crt, without any other PEM blocks.
func caCertificates(secret *corev1.Secret) (string, error) {
	var out []byte
	for block, rest := pem.Decode(secret.Data["ca.crt"]); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err == nil {
			out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: block.Bytes})...)
		}
	}
	if out == nil {
		return "", fmt.Errorf("the Secret %q needs a PEM-encoded certificate in ca.crt", secret.Name)
	}
	return string(out), nil
}

// revoked returns the certificates in the CRLs in ca.crl. Signatures and dates are not checked, because the
// Secret's author also chose the CAs.
func revoked(secret *corev1.Secret) (names []string, err error) {
	text := secret.Data["ca.crl"]
	block, rest := pem.Decode(text)
	if block == nil && len(text) > 0 {
		block = &pem.Block{Bytes: text}
	}
	for size := 0; block != nil; block, rest = pem.Decode(rest) {
		list, err := x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("the Secret %q needs version 2 certificate revocation lists in ca.crl (%w)", secret.Name, err)
		}
		for _, entry := range list.RevokedCertificateEntries {
			name := ingressconfig.RevokedName(list.Issuer, entry.SerialNumber)
			size += len(name)
			if size > corev1.MaxSecretSize {
				return nil, fmt.Errorf("the Secret %q revokes too many certificates: omit the expired certificates", secret.Name)
			}
			names = append(names, name)
		}
	}
	return names, nil
}

// KeyPair returns the certificate in a kubernetes.io/tls Secret, and its parsed leaf.
func KeyPair(secret *corev1.Secret) (*ingressconfig.Certificate, *x509.Certificate, error) {
	chain, key := secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey]
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, nil, fmt.Errorf("the Secret %q needs a certificate in tls.crt and its key in tls.key (%w)", secret.Name, err)
	}
	return &ingressconfig.Certificate{Chain: string(chain), Key: string(key)}, pair.Leaf, nil
}
