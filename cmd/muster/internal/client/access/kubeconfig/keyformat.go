package kubeconfig

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/keyutil"
)

// portableKey converts a PKCS #8 key to SEC 1 or PKCS #1, which kubeadm and K3s write. Java's fabric8 client takes the
// algorithm from the PEM header, and otherwise assumes RSA. Any other key is returned unchanged.
//
// The keys in data directories stay in PKCS #8, because older versions read no other format there.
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

// ConvertKeys rewrites the client keys that an older version wrote to a kubeconfig in the current format. It skips a
// file that is missing or damaged.
func ConvertKeys(path string) error {
	config, err := read(path)
	if err != nil {
		return nil
	}
	for _, user := range config.AuthInfos {
		if !bytes.Equal(user.ClientKeyData, portableKey(user.ClientKeyData)) {
			return edit(path, []func(*clientcmdapi.Config){convertKeys})
		}
	}
	return nil
}

func convertKeys(config *clientcmdapi.Config) {
	for _, user := range config.AuthInfos {
		user.ClientKeyData = portableKey(user.ClientKeyData)
	}
}
