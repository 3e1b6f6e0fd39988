// Package networks indexes the DNS names that Services have on Docker networks (dockercompat.Networks). The cost of a
// lookup depends on the client's labels and on the Services with that name, and not on other Services.
package networks

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

const (
	// maxServices limits the Services in the response for one name.
	maxServices = 16
	// maxNetworks limits the shared networks that a lookup searches.
	maxNetworks = 256
)

// Client is a pod that sends a query.
type Client struct {
	Namespace string
	Labels    map[string]string
}

// key is a name within a namespace, or on a shared network. Within a namespace, it can be limited to a Compose project,
// or to the label of a network.
type key struct{ namespace, project, network, name string }

// Index is safe for concurrent use. Its zero value is empty.
type Index struct {
	// Confined reports whether a namespace must not capture the traffic of others. For other namespaces, its Services
	// have no domain names, and no name that an unconfined namespace uses. It may be nil.
	Confined func(namespace string) bool

	mu sync.RWMutex
	// uses counts the entries of services and links for each name.
	uses map[string]int
	// services has NAMESPACE/SERVICE for each name, and links the other names for which a name stands.
	services, links multimap[key]
	// joined has the networks that a label stands for in a namespace. A network that is not shared has the name "".
	joined multimap[key]
	// labels has the labels of each Service's networks.
	labels multimap[types.NamespacedName]
}

// Update replaces the names of a Service. old is nil for a new Service, and now is nil for a deleted Service.
func (x *Index) Update(old, now *corev1.Service) {
	before, after := networksOf(old), networksOf(now)
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(before) > 0 {
		x.change(old, before, remove)
	}
	if len(after) > 0 {
		x.change(now, after, add)
	}
}

func networksOf(s *corev1.Service) []dockercompat.Network {
	if s == nil {
		return nil
	}
	networks, _ := dockercompat.NetworksOf(s) // An invalid annotation gives no names.
	return networks
}

func (x *Index) change(s *corev1.Service, networks []dockercompat.Network, op operation) {
	id := types.NamespacedName{Namespace: s.Namespace, Name: s.Name}
	service := id.String()
	own := append(dockercompat.Names(s.Annotations, dockercompat.DNSAliases), s.Name)
	for _, network := range networks {
		names := withSuffix(network)
		own = append(own, names...)
		for _, name := range names {
			x.changeName(&x.services, key{namespace: s.Namespace, network: network.Label, name: name}, service, op)
		}
		shared := ""
		if network.Shared {
			shared = network.Name
			for _, name := range names {
				x.changeName(&x.services, key{network: shared, name: name}, service, op)
			}
		}
		for alias, target := range network.Links {
			x.changeName(&x.links, key{namespace: s.Namespace, name: strings.ToLower(alias)}, strings.ToLower(target), op)
		}
		x.joined.change(key{namespace: s.Namespace, name: network.Label}, shared, op)
		x.labels.change(id, network.Label, op)
	}
	project := s.Labels[composemeta.ProjectLabel]
	for _, name := range own {
		x.changeName(&x.services, key{namespace: s.Namespace, name: name}, service, op)
		if project != "" {
			x.changeName(&x.services, key{namespace: s.Namespace, project: project, name: name}, service, op)
		}
	}
}

// withSuffix returns each name alone, and as NAME.NETWORK.
func withSuffix(network dockercompat.Network) (names []string) {
	isDomain := dockercompat.CheckName(network.Name) == nil
	for _, name := range network.Names {
		names = append(names, strings.ToLower(name))
		if isDomain {
			names = append(names, strings.ToLower(name+"."+network.Name))
		}
	}
	return names
}

func (x *Index) changeName(in *multimap[key], k key, value string, op operation) {
	in.change(k, value, op)
	if x.uses == nil {
		x.uses = map[string]int{}
	}
	x.uses[k.name] += int(op)
	if x.uses[k.name] == 0 {
		delete(x.uses, k.name)
	}
}

// Has reports whether any client can resolve a name, which is in lower case and has no final dot. It does not allocate.
func (x *Index) Has(name []byte) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.uses[string(name)] > 0
}

// Labels returns the labels of a Service's networks.
func (x *Index) Labels(service types.NamespacedName) []string {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.labels.first(service, maxNetworks)
}

// Lookup returns the Services that have a name for a client. Those of Nearest take precedence, and then the others of the
// client's namespace. As in Docker, the remaining Services are from the first network that has the name.
func (x *Index) Lookup(client Client, name string) []types.NamespacedName {
	x.mu.RLock()
	defer x.mu.RUnlock()
	var joined []string
	for label := range client.Labels {
		joined = append(joined, x.joined.first(key{namespace: client.Namespace, name: label}, maxNetworks-len(joined))...)
	}
	if len(joined) == 0 {
		return nil
	}
	slices.Sort(joined)
	own := key{namespace: client.Namespace, name: name}
	target := cmp.Or(append(x.links.first(own, 1), name)...)
	found := x.nearest(client, name)
	if len(found) == 0 {
		found = x.services.first(own, maxServices)
	}
	if len(found) == 0 {
		found = x.onNetworks(joined, target)
	}
	return parse(found)
}

// Nearest returns the Services with a name in the client's project, or else on the client's networks within its namespace.
// Several projects in one namespace can have the name.
func (x *Index) Nearest(client Client, name string) []types.NamespacedName {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return parse(x.nearest(client, name))
}

func (x *Index) nearest(client Client, name string) (found []string) {
	if project := client.Labels[composemeta.ProjectLabel]; project != "" {
		found = x.services.first(key{namespace: client.Namespace, project: project, name: name}, maxServices)
	}
	if len(found) > 0 {
		return found
	}
	first := ""
	for label := range client.Labels {
		members := x.services.first(key{namespace: client.Namespace, network: label, name: name}, maxServices)
		if len(members) > 0 && (first == "" || label < first) {
			first = label
			found = members
		}
	}
	return found
}

func parse(found []string) []types.NamespacedName {
	services := make([]types.NamespacedName, len(found))
	for i, service := range found {
		services[i].Namespace, services[i].Name, _ = strings.Cut(service, "/")
	}
	return services
}

// onNetworks returns the Services with a name on the first shared network that has the name.
func (x *Index) onNetworks(networks []string, name string) []string {
	for _, network := range networks {
		found := x.services.firstWhere(key{network: network, name: name}, maxServices, x.isUnconfined)
		if len(found) > 0 {
			return found
		}
	}
	_, domain, _ := strings.Cut(name, ".")
	for _, network := range networks {
		found := x.services.first(key{network: network, name: name}, maxServices)
		if len(found) > 0 && (domain == "" || strings.EqualFold(domain, network)) {
			return found
		}
	}
	return nil
}

func (x *Index) isUnconfined(service string) bool {
	namespace, _, _ := strings.Cut(service, "/")
	return x.Confined == nil || !x.Confined(namespace)
}
