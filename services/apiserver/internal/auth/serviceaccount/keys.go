// Package serviceaccount issues and verifies service account tokens: JWTs that are valid only while the
// objects they are bound to exist.
package serviceaccount

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/go-jose/go-jose/v4"

	"github.com/musterhq/muster/internal/security/pki"
)

// Keys sign and verify tokens.
type Keys struct {
	text     []byte
	signer   jose.Signer
	signerID string
	byID     map[string]jose.JSONWebKey
	public   jose.JSONWebKeySet
}

// ParseKeys parses PEM keys. The first private key signs and all keys verify, so a token stays valid while
// its key is listed. A rotation lists the new key last on all servers before it lists the key first on any.
func ParseKeys(text []byte) (*Keys, error) {
	k := &Keys{text: text, byID: map[string]jose.JSONWebKey{}}
	for rest := text; ; {
		var block *pem.Block
		block, rest = pem.Decode(rest)
		if block == nil {
			break
		}
		key, err := parseKey(block)
		if err != nil {
			return nil, fmt.Errorf("read service account keys: %w", err)
		}
		if key == nil {
			continue
		}
		if err := k.add(key); err != nil {
			return nil, fmt.Errorf("read service account keys: %w", err)
		}
	}
	if k.signer == nil {
		return nil, errors.New("read service account keys: there is no private key")
	}
	return k, nil
}

// PEM returns the text that the keys were parsed from.
func (k *Keys) PEM() []byte { return k.text }

// SignerID returns the signing key's ID, as it appears in token headers.
func (k *Keys) SignerID() string { return k.signerID }

// Algorithm returns the signing key's algorithm, such as ES256.
func (k *Keys) Algorithm() string { return k.byID[k.signerID].Algorithm }

// The algorithms of generated keys.
const (
	ES256 = string(jose.ES256)
	RS256 = string(jose.RS256)
)

// NewKey generates a signing key in PEM: an RSA key for RS256, and otherwise a P-256 key.
func NewKey(algorithm string) ([]byte, error) {
	if algorithm != RS256 {
		return pki.NewKey()
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, fmt.Errorf("generate key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}), nil
}

// parseKey returns nil for a block that is not a key, such as the parameters that openssl writes first.
func parseKey(block *pem.Block) (any, error) {
	switch block.Type {
	case "EC PRIVATE KEY":
		return x509.ParseECPrivateKey(block.Bytes)
	case "RSA PRIVATE KEY":
		return x509.ParsePKCS1PrivateKey(block.Bytes)
	case "PRIVATE KEY":
		return x509.ParsePKCS8PrivateKey(block.Bytes)
	case "PUBLIC KEY":
		return x509.ParsePKIXPublicKey(block.Bytes)
	case "RSA PUBLIC KEY":
		return x509.ParsePKCS1PublicKey(block.Bytes)
	case "CERTIFICATE":
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		return certificate.PublicKey, nil
	}
	return nil, nil
}

func (k *Keys) add(key any) error {
	public := key
	private, signs := key.(crypto.Signer)
	if signs {
		public = private.Public()
	}
	algorithm, err := algorithmOf(public)
	if err != nil {
		return err
	}
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return err
	}
	// Kubernetes derives key IDs in the same way.
	sum := sha256.Sum256(der)
	id := base64.RawURLEncoding.EncodeToString(sum[:])
	if _, known := k.byID[id]; !known {
		listed := jose.JSONWebKey{Key: public, KeyID: id, Algorithm: string(algorithm), Use: "sig"}
		k.byID[id] = listed
		k.public.Keys = append(k.public.Keys, listed)
	}
	if !signs || k.signer != nil {
		return nil
	}
	k.signerID = id
	k.signer, err = jose.NewSigner(jose.SigningKey{
		Algorithm: algorithm, Key: jose.JSONWebKey{Key: private, KeyID: id, Algorithm: string(algorithm)},
	}, nil)
	return err
}

func algorithmOf(public any) (jose.SignatureAlgorithm, error) {
	switch key := public.(type) {
	case *rsa.PublicKey:
		return jose.RS256, nil
	case *ecdsa.PublicKey:
		switch key.Curve.Params().BitSize {
		case 256:
			return jose.ES256, nil
		case 384:
			return jose.ES384, nil
		case 521:
			return jose.ES512, nil
		}
	}
	return "", fmt.Errorf("a %T cannot sign tokens: use RSA, or ECDSA with P-256, P-384 or P-521", public)
}

// algorithms are the accepted signature algorithms.
var algorithms = []jose.SignatureAlgorithm{jose.RS256, jose.ES256, jose.ES384, jose.ES512}
