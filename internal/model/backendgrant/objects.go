package backendgrant

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// sliceController manages the EndpointSlices of Services with a selector.
const sliceController = "endpointslice-controller.k8s.io"

// Objects returns the objects that have a key among their Keys, in a stable order. The rule calls it from the caller's
// goroutine, and modifies nothing. A result of the rule changes only with the objects under the keys that it has read.
type Objects interface {
	Services(key string) []*corev1.Service
	EndpointSlices(key string) []*discoveryv1.EndpointSlice
	Pods(key string) []*corev1.Pod
	Namespaces(key string) []*corev1.Namespace
}

func nameKey(namespace, name string) string       { return "name/" + namespace + "/" + name }
func aliasKey(namespace, alias string) string     { return "alias/" + namespace + "/" + alias }
func manualKey(namespace, service string) string  { return "manual/" + namespace + "/" + service }
func networkKey(namespace, network string) string { return "network/" + namespace + "/" + network }
func addressKey(address netip.Addr) string        { return "address/" + address.String() }

// Keys returns the keys under which Objects has an object.
func Keys(obj metav1.Object) (keys []string) {
	switch obj := obj.(type) {
	case *corev1.Namespace:
		return []string{nameKey("", obj.Name)}
	case *corev1.Service:
		return serviceKeys(obj)
	case *corev1.Pod:
		if obj.Spec.HostNetwork || obj.Status.Phase == corev1.PodSucceeded || obj.Status.Phase == corev1.PodFailed {
			return nil
		}
		for _, ip := range obj.Status.PodIPs {
			if address, ok := parseAddress(ip.IP); ok {
				keys = append(keys, addressKey(address))
			}
		}
	case *discoveryv1.EndpointSlice:
		service := obj.Labels[discoveryv1.LabelServiceName]
		keys = []string{nameKey(obj.Namespace, service)}
		if obj.Labels[discoveryv1.LabelManagedBy] != sliceController {
			keys = append(keys, manualKey(obj.Namespace, service))
		}
	}
	return keys
}

func serviceKeys(service *corev1.Service) []string {
	keys := []string{nameKey(service.Namespace, service.Name)}
	for _, address := range clusterIPs(service) {
		keys = append(keys, addressKey(address))
	}
	for _, alias := range dockercompat.Names(service.Annotations, dockercompat.DNSAliases) {
		keys = append(keys, aliasKey(service.Namespace, alias))
	}
	for _, network := range sharedNetworks(service) {
		keys = append(keys, networkKey(service.Namespace, network))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func sharedNetworks(service *corev1.Service) (names []string) {
	networks, _ := dockercompat.NetworksOf(service) // A Service with an invalid annotation is on no network.
	for _, network := range networks {
		if network.Shared {
			names = append(names, network.Name)
		}
	}
	return names
}

func clusterIPs(service *corev1.Service) []netip.Addr {
	if len(service.Spec.ClusterIPs) == 0 {
		return parseAddresses([]string{service.Spec.ClusterIP})
	}
	return parseAddresses(service.Spec.ClusterIPs)
}

func addressesIn(all []*discoveryv1.EndpointSlice) (addresses []netip.Addr) {
	for _, slice := range all {
		for _, endpoint := range slice.Endpoints {
			addresses = append(addresses, parseAddresses(endpoint.Addresses)...)
		}
	}
	return addresses
}

func parseAddresses(texts []string) (addresses []netip.Addr) {
	for _, text := range texts {
		if address, ok := parseAddress(text); ok {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// Index implements Objects for a fixed set of objects.
type Index map[string][]metav1.Object

// Add adds an object. It ignores the kinds that the rule does not read.
func (x Index) Add(obj metav1.Object) {
	for _, key := range Keys(obj) {
		x[key] = append(x[key], obj)
	}
}

// Services implements Objects.
func (x Index) Services(key string) []*corev1.Service { return ofKind[*corev1.Service](x[key]) }

// EndpointSlices implements Objects.
func (x Index) EndpointSlices(key string) []*discoveryv1.EndpointSlice {
	return ofKind[*discoveryv1.EndpointSlice](x[key])
}

// Pods implements Objects.
func (x Index) Pods(key string) []*corev1.Pod { return ofKind[*corev1.Pod](x[key]) }

// Namespaces implements Objects.
func (x Index) Namespaces(key string) []*corev1.Namespace { return ofKind[*corev1.Namespace](x[key]) }

func ofKind[T metav1.Object](objects []metav1.Object) (found []T) {
	for _, obj := range objects {
		if typed, ok := obj.(T); ok {
			found = append(found, typed)
		}
	}
	return found
}
