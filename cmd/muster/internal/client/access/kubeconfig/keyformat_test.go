package kubeconfig_test

import (
	"bytes"
	"path/filepath"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestKeysNameTheirAlgorithm(t *testing.T) {
	access := kubeconfig.Access{Cluster: "c1", Server: "https://127.0.0.1:1234", KeyPair: adminPair(t)}
	for name, write := range map[string]func(path string) error{
		"write": func(path string) error { return kubeconfig.Write(path, access) },
		"renew": func(path string) error { return kubeconfig.ReplacePair(path, "", access.KeyPair) },
		"merge": func(path string) error {
			_, err := kubeconfig.Merge(path, access)
			return err
		},
	} {
		// The file begins with a PKCS #8 key.
		path := filepath.Join(t.TempDir(), name)
		noError(t, kubeconfig.Write(path, access))
		config, err := clientcmd.LoadFromFile(path)
		noError(t, err)
		config.AuthInfos["kubernetes-admin"].ClientKeyData = access.KeyPair.KeyPEM()
		noError(t, clientcmd.WriteToFile(*config, path))
		_, err = kubeconfig.Load(path)
		noError(t, err)

		noError(t, write(path))
		config, err = clientcmd.LoadFromFile(path)
		noError(t, err)
		header, _, _ := bytes.Cut(config.AuthInfos["kubernetes-admin"].ClientKeyData, []byte("\n"))
		if string(header) != "-----BEGIN EC PRIVATE KEY-----" {
			t.Errorf("%s: the key begins with %s", name, header)
		}
		_, err = kubeconfig.Load(path)
		noError(t, err)
	}
}
