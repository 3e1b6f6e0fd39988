package kubeconfig

import (
	"crypto/x509"
	"encoding/pem"

	"k8s.io/client-go/util/keyutil"
)

// portableKey converts a PKCS #8 key to SEC 1 or PKCS #1, which kubeadm and K3s write. Java's fabric8 client takes the
// algorithm from the PEM header, and otherwise assumes RSA. Any other key is returned unchanged.
//
// The keys in data directories stay in PKCS #8, because v0.6.0 reads no other format there.
func portableKey(keyPEM []byte) []byte {
	block, _ := pem.Decode(keyPEM)
	if block == nil {
		return keyPEM
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return keyPEM
	}
	converted, err := keyutil.MarshalPrivateKeyToPEM(key)
	if err != nil {
		return keyPEM
	}
	return converted
}
