package routecheck

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/ingressclass"
)

// Route is an Ingress, an HTTPRoute or a Gateway.
type Route struct {
	Kind, Name string
	// Ingress is the object, if that is an Ingress.
	Ingress *networkingv1.Ingress
}

// Rejected describes a condition or a warning in which a controller has rejected the route or a part of it.
func (r Route) Rejected(message string) *Cause {
	return &Cause{
		Code: finding.RouteRejected, Severity: finding.Failing,
		Title:       r.Kind + " " + r.Name + " is misconfigured",
		Explanation: sentence(message),
		NextStep:    "Correct the " + r.Kind + ", or what it refers to.",
	}
}

// Warned describes a controller's warning, with its finding, that requests do not reach a backend.
func (r Route) Warned(found finding.Finding, message string) *Cause {
	c := r.Rejected(message)
	if found.Args.Fault == finding.NotGranted {
		c.Title = r.Kind + " " + r.Name + " may not use another namespace's backend"
		c.Explanation = sentence(r.responds() + ", because " + found.Args.Detail)
		c.NextStep = "Correct the address, or ask the backend's owner to run `" + found.Args.Value + "`."
	}
	return c
}

// MissingService describes a backend that does not exist.
func (r Route) MissingService(name string) *Cause {
	return &Cause{
		Code: finding.MissingService, Severity: finding.Failing, Subject: serviceNamed(name),
		Title:       "Service " + name + " is missing",
		Explanation: fmt.Sprintf("%s, because its backend, Service %s, does not exist.", r.responds(), name),
		NextStep:    "Create the Service, or correct the backend's name.",
	}
}

// Port returns the port of a Service that a backend names. An ExternalName Service need not list the port.
func (r Route) Port(service *corev1.Service, named networkingv1.ServiceBackendPort) (corev1.ServicePort, *Cause) {
	byTarget := r.Ingress != nil && ingressclass.Of(r.Ingress) == ingressclass.Nginx
	port, found := ServicePort(service, named, byTarget)
	if found || service.Spec.Type == corev1.ServiceTypeExternalName {
		return port, nil
	}
	var offered []string
	for _, p := range service.Spec.Ports {
		text := describePort(p.Name, p.Port)
		if !IsTCP(p) {
			text += " for " + string(p.Protocol)
		}
		offered = append(offered, text)
	}
	return port, &Cause{
		Code: finding.WrongPort, Severity: finding.Failing,
		Title:       r.Kind + " " + r.Name + " routes to a port that does not exist",
		Explanation: fmt.Sprintf("%s, because Service %s has no port %s. It has %s.", r.responds(), service.Name, PortText(named), portList(offered)),
		NextStep:    "Use a TCP port of the Service in the backend, not the container's port.",
	}
}

// responds describes the response for an invalid backend.
func (r Route) responds() string {
	status := http.StatusServiceUnavailable
	if r.Kind == "HTTPRoute" { // The Gateway API requires this code.
		status = http.StatusInternalServerError
	}
	return fmt.Sprintf("%s %s responds with %d", r.Kind, r.Name, status)
}

func serviceNamed(name string) finding.Subject { return finding.Subject{Kind: "Service", Name: name} }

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
		byName := named.Name != "" && p.Name == named.Name
		return IsTCP(p) && (p.Port == named.Number || byName)
	})
	if text := PortText(named); i < 0 && byTarget && text != "0" {
		i = slices.IndexFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return IsTCP(p) && p.TargetPort.String() == text })
	}
	if i < 0 {
		return corev1.ServicePort{}, false
	}
	return service.Spec.Ports[i], true
}
