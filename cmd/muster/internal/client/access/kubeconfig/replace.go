package kubeconfig

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/security/pki"
)

// Renewal is the PEM data that a context gets when its certificate is renewed or the CA is rotated.
type Renewal struct {
	CA []byte
	// Certificate and Key are the user's. If Certificate is empty, the user is not changed.
	Certificate, Key []byte
}

// ReplacePair replaces the client certificate and the CA bundle of the context that LoadContext reads.
func ReplacePair(path, name string, pair *pki.KeyPair) error {
	_, err := Renewal{CA: pair.CAPEM(), Certificate: pair.CertificatePEM(), Key: pair.KeyPEM()}.Apply(path, name)
	return err
}

// Apply updates the cluster and user entries that LoadUser reads, each in the file that defines it, and
// returns the changed files.
func (r Renewal) Apply(path, name string) ([]string, error) {
	config, _, err := loadFiles(path, serverFile)
	if err != nil {
		return nil, err
	}
	if _, err := access(config, name); err != nil {
		return nil, err
	}
	context := config.Contexts[cmp.Or(name, config.CurrentContext)]
	cluster, user := config.Clusters[context.Cluster], config.AuthInfos[context.AuthInfo]
	changes := map[string][]func(*clientcmdapi.Config){} // by file; usually both are in the same file
	if len(r.Certificate) > 0 {
		changes[user.LocationOfOrigin] = append(changes[user.LocationOfOrigin], func(c *clientcmdapi.Config) {
			if user := c.AuthInfos[context.AuthInfo]; user != nil {
				user.ClientCertificate, user.ClientCertificateData = "", r.Certificate
				user.ClientKey, user.ClientKeyData = "", portableKey(r.Key)
			}
		})
	}
	if had, err := content(cluster.CertificateAuthorityData, cluster.CertificateAuthority); err != nil || !bytes.Equal(had, r.CA) {
		changes[cluster.LocationOfOrigin] = append(changes[cluster.LocationOfOrigin], func(c *clientcmdapi.Config) {
			for name, other := range c.Clusters {
				// Another address of the same cluster may share the user, whose new certificate needs the new CA.
				_, isOurs := recordOf(other)
				if name == context.Cluster || (isOurs && len(had) > 0 && bytes.Equal(other.CertificateAuthorityData, had)) {
					other.CertificateAuthority, other.CertificateAuthorityData = "", r.CA
				}
			}
		})
	}
	// The cluster's file comes first: a certificate is of no use without its CA.
	for _, file := range slices.Compact([]string{cluster.LocationOfOrigin, user.LocationOfOrigin}) {
		if len(changes[file]) == 0 {
			continue
		}
		if err := edit(file, changes[file]); err != nil {
			return nil, err
		}
	}
	return slices.Sorted(maps.Keys(changes)), nil
}

func edit(path string, changes []func(*clientcmdapi.Config)) error {
	unlock, err := lock(path)
	if err != nil {
		return err
	}
	defer unlock()
	config, err := read(path)
	if err != nil {
		return err
	}
	for _, change := range changes {
		change(config)
	}
	content, err := clientcmd.Write(*config)
	if err != nil {
		return err
	}
	return durable.RewriteFile(path, content, 0o600)
}
