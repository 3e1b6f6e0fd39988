// Package routecheck has the checks of a route's backends and certificates that `muster explain` and `muster status`
// share. They are pure: the callers read the objects and query the nodes.
package routecheck

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
)

// IsTCP reports whether a port of a Service uses TCP.
func IsTCP(p corev1.ServicePort) bool {
	return cmp.Or(p.Protocol, corev1.ProtocolTCP) == corev1.ProtocolTCP
}

// PortText returns the name or number of a backend's port.
func PortText(p networkingv1.ServiceBackendPort) string {
	return cmp.Or(p.Name, strconv.Itoa(int(p.Number)))
}

// ServicePort returns the TCP port of a Service that a backend names. With byTarget, as in
// ingress-nginx, the backend may name the port's targetPort instead.
func ServicePort(service *corev1.Service, named networkingv1.ServiceBackendPort, byTarget bool) (corev1.ServicePort, bool) {
	i := slices.IndexFunc(service.Spec.Ports, func(p corev1.ServicePort) bool {
		return IsTCP(p) && (p.Port == named.Number || named.Name != "" && p.Name == named.Name)
	})
	if text := PortText(named); i < 0 && byTarget && text != "0" {
		i = slices.IndexFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return IsTCP(p) && p.TargetPort.String() == text })
	}
	if i < 0 {
		return corev1.ServicePort{}, false
	}
	return service.Spec.Ports[i], true
}

// RefusalCause is why a pod refuses connections to a port.
type RefusalCause int

// The causes of a refusal.
const (
	// NoListener means that the pod has no listening TCP socket at all.
	NoListener RefusalCause = iota
	// OtherPort means that the pod listens only on other ports.
	OtherPort
	// OtherAddress means that the pod listens on the port, but not on its IP address.
	OtherAddress
)

// Refusal explains why a pod refuses connections to a port. The texts are clauses in lower case.
type Refusal struct {
	Cause           RefusalCause
	Finding, Remedy string
}

// ExplainRefusal compares a refused port with the pod's listening sockets, as agentv1.Refusal has them.
func ExplainRefusal(port uint16, listeners []string) Refusal {
	var samePort, others []string
	for _, text := range listeners {
		switch at, err := netip.ParseAddrPort(text); {
		case err != nil:
		case at.Port() == port:
			samePort = append(samePort, at.String())
		case at.Addr().IsUnspecified():
			others = append(others, fmt.Sprint("port ", at.Port()))
		default:
			others = append(others, at.String())
		}
	}
	switch {
	case len(samePort) > 0:
		return Refusal{OtherAddress, "the application listens only on " + join(samePort) + ", not on the pod's IP address",
			"configure the application to listen on all addresses (0.0.0.0 or ::)"}
	case len(others) > 0:
		return Refusal{OtherPort, fmt.Sprintf("the application listens on %s, but not on port %d", join(others), port),
			"correct the Service's targetPort, or the port that the application listens on"}
	}
	return Refusal{NoListener, "no process in the pod listens on a TCP port",
		"check the container's command and logs, and add a readiness probe if the application starts slowly"}
}

func join(texts []string) string {
	slices.Sort(texts)
	return strings.Join(slices.Compact(texts), " and ")
}
