package kubeconfig

import (
	"fmt"
	"maps"
	"slices"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/musterhq/muster/internal/security/pki"
)

// ContextsOf returns the usable contexts of a file whose cluster has one of the given CA certificates.
func ContextsOf(path string, ca []byte) (all []Access) {
	config, err := read(path)
	if err == nil {
		config, err = resolved(config, path)
	}
	if err != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(config.Contexts)) {
		a, err := access(config, name)
		if err == nil && pki.Related(a.CAPEM(), ca) {
			all = append(all, a)
		}
	}
	return all
}

// Supersede points the entries that Muster wrote for a lost cluster at the cluster that was restored from it, so that
// their names and namespaces stay. Users with a's identity get a's certificate, and tokens remain valid.
func Supersede(path string, lostCA []byte, a Access) error {
	if len(ContextsOf(path, lostCA)) == 0 {
		return nil
	}
	own, err := a.config()
	if err != nil {
		return err
	}
	err = edit(path, []func(*clientcmdapi.Config){func(config *clientcmdapi.Config) {
		var replaced []string
		for _, key := range slices.Sorted(maps.Keys(config.Clusters)) {
			old := config.Clusters[key]
			if _, ours := recordOf(old); ours && pki.Related(old.CertificateAuthorityData, lostCA) {
				config.Clusters[key] = own.Clusters[a.Cluster].DeepCopy()
				config.Clusters[key].ProxyURL = old.ProxyURL
				replaced = append(replaced, key)
			}
		}
		for _, key := range slices.Sorted(maps.Keys(config.Contexts)) {
			context := config.Contexts[key]
			if slices.Contains(replaced, context.Cluster) && a.succeeds(config.AuthInfos[context.AuthInfo], lostCA) {
				config.AuthInfos[context.AuthInfo] = own.AuthInfos[a.user()]
			}
		}
	}})
	if err != nil {
		return fmt.Errorf("write kubeconfig %s: %w", path, err)
	}
	return nil
}

// succeeds reports whether a user entry has a certificate of the lost cluster for the same user as a.
func (a Access) succeeds(user *clientcmdapi.AuthInfo, lostCA []byte) bool {
	if user == nil {
		return false
	}
	pair, err := pki.NewKeyPair(user.ClientCertificateData, user.ClientKeyData, lostCA)
	return err == nil && pair.Identity().User == a.user() && Access{KeyPair: pair}.isUser(user)
}
