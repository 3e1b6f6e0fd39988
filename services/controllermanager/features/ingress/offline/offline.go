// Package offline translates the Ingresses in manifests without a cluster, as if no other objects existed.
package offline

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
)

// Cluster has the objects that were added. All its Ingresses are translated, whatever their class.
type Cluster struct {
	// Classes are the IngressClasses.
	Classes []*networkingv1.IngressClass

	hosts, unguarded map[string][]*networkingv1.Ingress

	services map[types.NamespacedName]*corev1.Service
	secrets  map[types.NamespacedName]*corev1.Secret
	maps     map[types.NamespacedName]*corev1.ConfigMap
	index    backendgrant.Index
}

// New returns a cluster without objects.
func New() *Cluster {
	return &Cluster{
		hosts: map[string][]*networkingv1.Ingress{}, unguarded: map[string][]*networkingv1.Ingress{},
		services: map[types.NamespacedName]*corev1.Service{},
		secrets:  map[types.NamespacedName]*corev1.Secret{}, maps: map[types.NamespacedName]*corev1.ConfigMap{},
		index: backendgrant.Index{},
	}
}

// kinds are the kinds that affect the translation.
var kinds = map[metav1.TypeMeta]func() metav1.Object{
	{APIVersion: "networking.k8s.io/v1", Kind: "Ingress"}:      func() metav1.Object { return &networkingv1.Ingress{} },
	{APIVersion: "networking.k8s.io/v1", Kind: "IngressClass"}: func() metav1.Object { return &networkingv1.IngressClass{} },
	{APIVersion: "v1", Kind: "Namespace"}:                      func() metav1.Object { return &corev1.Namespace{} },
	{APIVersion: "v1", Kind: "Service"}:                        func() metav1.Object { return &corev1.Service{} },
	{APIVersion: "v1", Kind: "Secret"}:                         func() metav1.Object { return &corev1.Secret{} },
	{APIVersion: "v1", Kind: "ConfigMap"}:                      func() metav1.Object { return &corev1.ConfigMap{} },
}

// Add adds an object in JSON, with namespace as its default namespace. It returns nil for an irrelevant kind.
func (c *Cluster) Add(manifest []byte, namespace string) (metav1.Object, error) {
	var kind metav1.TypeMeta
	if err := bounded.UnmarshalJSON(manifest, &kind); err != nil || kinds[kind] == nil {
		return nil, err
	}
	obj := kinds[kind]()
	if err := bounded.UnmarshalJSON(manifest, obj); err != nil {
		return nil, fmt.Errorf("read %s: %w", kind.Kind, err)
	}
	obj.SetNamespace(cmp.Or(obj.GetNamespace(), namespace))
	key := types.NamespacedName{Namespace: obj.GetNamespace(), Name: obj.GetName()}
	c.index.Add(obj)
	switch obj := obj.(type) {
	case *networkingv1.Ingress:
		for _, host := range translate.Hosts(obj) {
			c.hosts[host] = append(c.hosts[host], obj)
		}
		for _, host := range translate.Unguarded(obj) {
			c.unguarded[host] = append(c.unguarded[host], obj)
		}
	case *networkingv1.IngressClass:
		c.Classes = append(c.Classes, obj)
	case *corev1.Service:
		put(c.services, key, obj)
	case *corev1.ConfigMap:
		put(c.maps, key, obj)
	case *corev1.Secret:
		put(c.secrets, key, stored(obj))
	}
	return obj, nil
}

// put treats an object as unknown if it has several manifests, for example for different clusters.
func put[T any](objects map[types.NamespacedName]*T, key types.NamespacedName, obj *T) {
	if _, again := objects[key]; again {
		obj = nil
	}
	objects[key] = obj
}

// stored returns a Secret as the API server would store it.
func stored(s *corev1.Secret) *corev1.Secret {
	if s.Data == nil {
		s.Data = map[string][]byte{}
	}
	for key, text := range s.StringData {
		s.Data[key] = []byte(text)
	}
	return s
}

// Translate returns the shards by hostname, and the findings without duplicates.
func (c *Cluster) Translate() (map[string]*ingressconfig.Shard, []translate.Finding) {
	shards, seen := map[string]*ingressconfig.Shard{}, map[translate.Finding]bool{}
	var all []translate.Finding
	for _, host := range slices.Sorted(maps.Keys(c.hosts)) {
		var findings []translate.Finding
		shards[host], findings = translate.Host(host, "", c)
		for _, f := range findings {
			if !seen[f] {
				seen[f], all = true, append(all, f)
			}
		}
	}
	return shards, all
}

// Ingresses implements translate.Cluster.
func (c *Cluster) Ingresses(host string) []*networkingv1.Ingress { return c.hosts[host] }

// Overflowing implements translate.Cluster.
func (c *Cluster) Overflowing(host string) []*networkingv1.Ingress { return c.unguarded[host] }

// Owner implements translate.Cluster: nothing was served before.
func (c *Cluster) Owner(string) string { return "" }

// Grants implements translate.Cluster, for the default network.
func (c *Cluster) Grants() *backendgrant.Rule {
	network := clusternetwork.Default()
	return &backendgrant.Rule{Objects: c.index, Domain: network.Domain, CIDRs: append(network.PodCIDRs(), network.ServiceCIDRs()...)}
}

// Service implements translate.Cluster.
func (c *Cluster) Service(namespace, name string) *corev1.Service {
	return c.services[types.NamespacedName{Namespace: namespace, Name: name}]
}

// Secret implements translate.Cluster.
func (c *Cluster) Secret(namespace, name string) *corev1.Secret {
	return c.secrets[types.NamespacedName{Namespace: namespace, Name: name}]
}

// ConfigMap implements translate.Cluster.
func (c *Cluster) ConfigMap(namespace, name string) *corev1.ConfigMap {
	return c.maps[types.NamespacedName{Namespace: namespace, Name: name}]
}
