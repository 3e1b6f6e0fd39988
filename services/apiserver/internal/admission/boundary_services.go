package admission

import (
	"cmp"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	psaapi "k8s.io/pod-security-admission/api"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// checkAddresses rejects the addresses and names by which a Service of a namespace's user would capture the traffic of others.
func checkAddresses(r *Request, service *corev1.Service) error {
	old, ok := r.Old.(*corev1.Service)
	if !ok {
		old = &corev1.Service{}
	}
	address := cmp.Or(firstAdded(service.Spec.ExternalIPs, old.Spec.ExternalIPs), firstAdded(balancerIPs(service), balancerIPs(old)))
	if address != "" {
		problem := fmt.Sprintf("receives the traffic of all pods to the external address %.64q", address)
		return denyUnlessPrivileged(r, problem, "let a load balancer assign the address")
	}
	name := firstAdded(sharedDomainNames(service), sharedDomainNames(old))
	if name == "" {
		return nil
	}
	labels, err := namespaceLabels(r)
	if _, hasLevel := labels[psaapi.EnforceLevelLabel]; hasLevel || err != nil { // With a level, the nodes decide who gets the name.
		return err
	}
	return denyUnlessPrivileged(r, fmt.Sprintf("defines the domain name %s for other namespaces", name), "use a name without dots")
}

func balancerIPs(service *corev1.Service) (addresses []string) {
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		addresses = append(addresses, ingress.IP)
	}
	return addresses
}

// sharedDomainNames returns a Service's names on shared networks that could hide a public name.
func sharedDomainNames(service *corev1.Service) (names []string) {
	networks, _ := dockercompat.NetworksOf(service) // Nodes ignore an invalid annotation.
	for _, network := range networks {
		for _, name := range network.Names {
			_, domain, _ := strings.Cut(name, ".")
			if network.Shared && domain != "" && !strings.EqualFold(domain, network.Name) {
				names = append(names, fmt.Sprintf("%q on the shared network %.100q", name, network.Name))
			}
		}
	}
	return names
}

// firstAdded returns the first value that is neither empty nor in old, or "".
func firstAdded(values, old []string) string {
	had := sets.New(old...)
	for _, value := range values {
		if value != "" && !had.Has(value) {
			return value
		}
	}
	return ""
}
