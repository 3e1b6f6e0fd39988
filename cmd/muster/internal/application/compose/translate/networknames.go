package translate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// addNetworkNames gives a Service the names that the service has on each of its networks.
func (t *translator) addNetworkNames(s *service, object *corev1.Service) {
	var networks []dockercompat.Network
	for _, network := range t.networksOf(s.pod) {
		if slices.ContainsFunc(networks, func(n dockercompat.Network) bool { return n.Name == network.Name }) {
			continue
		}
		networks = append(networks, dockercompat.Network{
			Name:   network.Name,
			Label:  NetworkLabel(network.Name),
			Shared: bool(network.External),
			Names:  t.namesOn(s, network.Name),
		})
	}
	if len(networks) == 0 {
		return
	}
	networks[0].Links = t.externalLinks(s)
	object.Annotations[dockercompat.Networks] = dockercompat.EncodeNetworks(networks)
	if _, err := dockercompat.NetworksOf(object); err != nil {
		t.reject(s.at.At("networks"), "the service's names on its networks are invalid: %v", err)
	}
}

// namesOn returns the names of a service on one network.
func (t *translator) namesOn(s *service, network string) []string {
	keys := slices.DeleteFunc(sortedKeys(s.Networks), func(key string) bool { return t.project.Networks[key].Name != network })
	if len(keys) == 0 && s.NetworkMode != network { // Only another service of the pod is on the network.
		return nil
	}
	return t.namesWithAliases(s, keys)
}

// externalLinks returns the container for each alias in external_links. A container's own name needs no link.
func (t *translator) externalLinks(s *service) map[string]string {
	links := map[string]string{}
	for _, link := range s.ExternalLinks {
		container, alias, _ := strings.Cut(link, ":")
		err := cmp.Or(dockercompat.CheckName(container), dockercompat.CheckName(cmp.Or(alias, container)))
		switch {
		case err != nil:
			t.reject(s.at.At("external_links"), "external_links: each name in %q %v", link, err)
		case alias != "" && alias != container:
			links[alias] = container
		}
	}
	return links
}

// checkExternalLinks reports links that cannot resolve.
func (t *translator) checkExternalLinks(s *service, hasNames bool) {
	isShared := func(n types.NetworkConfig) bool { return bool(n.External) }
	if len(s.ExternalLinks) > 0 && !(hasNames && slices.ContainsFunc(t.networksOf(s.pod), isShared)) {
		t.warn(s.at.At("external_links"), "external_links has no effect without a shared network; add an external network to both services")
	}
}

// keepOnlyMembership takes the service's names from the Service of a one-off container. It reports whether the container
// still needs that Service, to resolve the names on a shared network.
func keepOnlyMembership(object *unstructured.Unstructured) bool {
	service := &corev1.Service{}
	service.Annotations = object.GetAnnotations()
	networks, _ := dockercompat.NetworksOf(service) // addNetworkNames has checked them.
	for i := range networks {
		networks[i].Names = nil
	}
	delete(service.Annotations, dockercompat.DNSAliases)
	metav1.SetMetaDataAnnotation(&service.ObjectMeta, dockercompat.Networks, dockercompat.EncodeNetworks(networks))
	object.SetAnnotations(service.Annotations)
	return slices.ContainsFunc(networks, func(n dockercompat.Network) bool { return n.Shared })
}
