package ingress

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
)

// EffectiveOwner returns the namespace that receives the requests for a host, by exact name or wildcard, or
// "". Unlike Owner, it works before the shard is stored.
func (c *Routes) EffectiveOwner(host string) string {
	seen := &view{ // Ownership depends on neither Secrets nor ConfigMaps.
		Routes:    c,
		secret:    func(string, string) (*corev1.Secret, error) { return nil, nil },
		configMap: func(string, string) (*corev1.ConfigMap, error) { return nil, nil },
	}
	for _, name := range append([]string{host}, translate.Wider(host)...) {
		if owner := c.Owner(name); owner != "" || name == "" {
			return owner
		}
		if shard, _ := translate.Host(name, "", seen); shard != nil {
			return shard.Owner
		}
	}
	return ""
}
