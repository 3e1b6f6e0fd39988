// Package backendgrant decides whether a route may use a backend of another namespace. The ingress proxies are shared,
// and NetworkPolicies admit them, so without this rule any route could bypass another namespace's login.
//
// The rule finds the Service or pod behind an address, as cluster DNS would for a proxy. It does not have to know every
// name: a proxy connects only to the cluster addresses that the rule has returned, whatever DNS says.
package backendgrant

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// maxChain limits the ExternalName Services that one address leads through. The rest of a longer chain counts as external.
const maxChain = 8

// Rule evaluates addresses in one cluster.
type Rule struct {
	Objects Objects
	// Domain is the cluster's DNS domain, and CIDRs are its pod and Service CIDRs.
	Domain string
	CIDRs  []netip.Prefix
}

// Use describes the route that has an address.
type Use struct {
	Namespace string
	// ForAuth is set for the address of an authentication server.
	ForAuth bool
}

// Denial is a backend that a route may not use.
type Denial struct {
	// Namespace has the backend. Service is "" if the address is a pod's.
	Namespace, Service string
	// Missing is set if the Service does not exist.
	Missing bool
	// Grantees is the value of the annotation that would add the route's namespace: on the Service, or else on the Namespace.
	Grantees string
}

// Command returns the command that grants access.
func (d Denial) Command() string {
	target := "namespace " + d.Namespace
	if d.Service != "" && !d.Missing {
		target = fmt.Sprintf("-n %s service %s", d.Namespace, d.Service)
	}
	return fmt.Sprintf("kubectl annotate --overwrite %s %s=%s", target, ingressconfig.ShareBackendsKey, d.Grantees)
}

// String names the backend in a sentence.
func (d Denial) String() string {
	if d.Service == "" {
		return "a pod in namespace " + d.Namespace
	}
	return "Service " + d.Namespace + "/" + d.Service
}

// Grantees returns the namespaces that the annotation of a Service or Namespace lists. "*" stands for all.
func Grantees(obj metav1.Object) []string {
	return Split(obj.GetAnnotations()[ingressconfig.ShareBackendsKey])
}

// Split returns the namespaces in a value of the annotation.
func Split(value string) (namespaces []string) {
	for item := range strings.SplitSeq(value, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			namespaces = append(namespaces, item)
		}
	}
	return namespaces
}

// Join returns the annotation's value for some namespaces. It omits invalid names, because the value becomes part of a command.
func Join(namespaces ...string) string {
	namespaces = slices.DeleteFunc(slices.Clone(namespaces), func(name string) bool {
		return name != "*" && len(validation.IsDNS1123Label(name)) > 0
	})
	slices.Sort(namespaces)
	return strings.Join(slices.Compact(namespaces), ",")
}

func grants(obj metav1.Object, namespace string) bool {
	return slices.ContainsFunc(Grantees(obj), func(name string) bool { return name == namespace || name == "*" })
}

// Host evaluates a hostname or an IP address. The route may use it only if there is no denial, and only within the reach.
// Pass "" for a host that is not known before a request arrives.
func (r *Rule) Host(host string, use Use) (*ingressconfig.Reach, []Denial) {
	w := &walk{Rule: r, Use: use, links: maxChain}
	w.host(host)
	if len(w.addresses) == 0 {
		// Clusters resolve their own public names to the ingress, which applies each route's access rules.
		for _, s := range r.Objects.Services(nameKey(ingressconfig.Namespace, ingressconfig.IngressFrontend)) {
			w.addresses = clusterIPs(s)
		}
	}
	slices.SortFunc(w.addresses, netip.Addr.Compare)
	return &ingressconfig.Reach{Closed: r.CIDRs, Except: slices.Compact(w.addresses)}, w.denials
}

// Endpoints evaluates the endpoints of a Service that the route may use. Those that no selector has chosen can be anywhere.
func (r *Rule) Endpoints(service *corev1.Service, use Use) []Denial {
	w := &walk{Rule: r, Use: use}
	w.manualEndpoints(service, true)
	return w.denials
}

// walk follows one address to its owners.
type walk struct {
	*Rule
	Use
	// links is how many more ExternalName Services may be followed.
	links     int
	addresses []netip.Addr
	denials   []Denial
}

func (w *walk) host(host string) {
	found := w.resolve(host)
	if found.address.IsValid() {
		w.address(found.address)
	}
	for _, service := range found.services {
		w.service(service)
	}
	if len(found.services) == 0 && found.namespace != "" {
		w.require(Denial{Namespace: found.namespace, Service: found.name, Missing: true}, nil)
	}
}

func (w *walk) address(address netip.Addr) {
	for _, service := range w.Objects.Services(addressKey(address)) {
		w.service(service)
	}
	for _, pod := range w.Objects.Pods(addressKey(address)) {
		w.require(Denial{Namespace: pod.Namespace}, nil)
		w.addresses = append(w.addresses, address)
	}
}

func (w *walk) service(service *corev1.Service) {
	w.require(Denial{Namespace: service.Namespace, Service: service.Name}, service)
	if service.Spec.Type == corev1.ServiceTypeExternalName {
		if w.links > 0 {
			w.links--
			w.host(service.Spec.ExternalName)
		}
		return
	}
	own := clusterIPs(service)
	w.manualEndpoints(service, len(own) == 0)
	w.addresses = append(w.addresses, own...)
	if len(own) == 0 {
		w.addresses = append(w.addresses, addressesIn(w.Objects.EndpointSlices(nameKey(service.Namespace, service.Name)))...)
	}
}

// manualEndpoints also covers the slices that a removed selector has left behind, whose addresses go to other pods later.
// isDirect is set if the proxy connects to the endpoints itself. Only then does an endpoint that is a cluster IP work.
func (w *walk) manualEndpoints(service *corev1.Service, isDirect bool) {
	key := manualKey(service.Namespace, service.Name)
	if len(service.Spec.Selector) == 0 {
		key = nameKey(service.Namespace, service.Name)
	}
	for _, address := range addressesIn(w.Objects.EndpointSlices(key)) {
		for _, pod := range w.Objects.Pods(addressKey(address)) {
			if pod.Namespace != service.Namespace {
				w.require(Denial{Namespace: pod.Namespace}, nil)
			}
		}
		if !isDirect {
			continue
		}
		for _, other := range w.Objects.Services(addressKey(address)) {
			if other.Namespace != service.Namespace {
				w.require(Denial{Namespace: other.Namespace, Service: other.Name}, other)
			}
			w.manualEndpoints(other, false)
		}
	}
}

// require adds a denial unless the route may use the backend. service is nil if the backend is no existing Service.
func (w *walk) require(d Denial, service *corev1.Service) {
	isDenied := func(other Denial) bool { return other.Namespace == d.Namespace }
	if d.Namespace == w.Namespace || slices.ContainsFunc(w.denials, isDenied) {
		return
	}
	var listed []string
	for _, namespace := range w.Objects.Namespaces(nameKey("", d.Namespace)) {
		if grants(namespace, w.Namespace) {
			return
		}
		listed = Grantees(namespace)
	}
	if service != nil {
		if grants(service, w.Namespace) || isFrontend(service) || (w.ForAuth && w.sharesNetwork(service)) {
			return
		}
		listed = Grantees(service)
	}
	d.Grantees = Join(append(listed, w.Namespace)...)
	w.denials = append(w.denials, d)
}

func isFrontend(service *corev1.Service) bool {
	return service.Namespace == ingressconfig.Namespace && service.Labels[ingressconfig.FrontendLabel] != ""
}

// sharesNetwork reports whether the route's namespace is on a shared Docker network with a Service. Its pods then reach
// all ports of the Service anyway.
func (w *walk) sharesNetwork(service *corev1.Service) bool {
	return slices.ContainsFunc(sharedNetworks(service), func(network string) bool {
		return len(w.Objects.Services(networkKey(w.Namespace, network))) > 0
	})
}
