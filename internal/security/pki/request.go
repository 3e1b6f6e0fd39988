package pki

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"time"
)

// ParseRequest reads a PKCS #10 request from PEM.
func ParseRequest(in []byte) (*x509.CertificateRequest, error) {
	block, _ := pem.Decode(in)
	if block == nil || block.Type != "CERTIFICATE REQUEST" {
		return nil, errors.New("PEM block type must be CERTIFICATE REQUEST")
	}
	return x509.ParseCertificateRequest(block.Bytes)
}

// CheckRequest checks that in is a PEM certificate request with a valid signature.
func CheckRequest(in []byte) error {
	request, err := ParseRequest(in)
	if err != nil {
		return err
	}
	return request.CheckSignature()
}

// keyUsage and extKeyUsage map the usage names of CertificateSigningRequests.
var (
	keyUsage = map[string]x509.KeyUsage{
		"digital signature": x509.KeyUsageDigitalSignature, "key encipherment": x509.KeyUsageKeyEncipherment,
	}
	extKeyUsage = map[string]x509.ExtKeyUsage{
		"client auth": x509.ExtKeyUsageClientAuth, "server auth": x509.ExtKeyUsageServerAuth,
	}
)

// SignApproved signs a request with the subject and SANs that it contains, which the caller must have
// authorized. It rejects unknown usages.
func (c *CA) SignApproved(request *x509.CertificateRequest, usages []string, ttl time.Duration) (certPEM []byte, err error) {
	now := time.Now()
	template := &x509.Certificate{
		RawSubject: request.RawSubject, Subject: request.Subject,
		DNSNames: request.DNSNames, IPAddresses: request.IPAddresses,
		EmailAddresses: request.EmailAddresses, URIs: request.URIs,
		NotBefore: now.Add(-minBackdate), NotAfter: now.Add(ttl),
		BasicConstraintsValid: true,
	}
	by := c.caState.Load().issuing()
	if template.NotAfter.After(by.cert.NotAfter) {
		template.NotAfter = by.cert.NotAfter
	}
	for _, u := range usages {
		key, isKey := keyUsage[u]
		ext, isExt := extKeyUsage[u]
		switch {
		case isKey:
			template.KeyUsage |= key
		case isExt:
			template.ExtKeyUsage = append(template.ExtKeyUsage, ext)
		default:
			return nil, fmt.Errorf("sign request of %s: unknown usage %q", request.Subject.CommonName, u)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by.cert, request.PublicKey, by.key)
	if err != nil {
		return nil, fmt.Errorf("sign request of %s: %w", request.Subject.CommonName, err)
	}
	return encodeCertificate(der), nil
}
