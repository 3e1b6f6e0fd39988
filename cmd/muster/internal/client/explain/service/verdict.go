package service

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/routecheck"
)

// evaluate reports whether clients on the node can use the Service, and what to do if they cannot.
func (f *Facts) evaluate(e *Explanation) (works bool, verdict string) {
	if f.Service.Spec.Type == corev1.ServiceTypeExternalName {
		return f.evaluateExternalName(e)
	}
	for _, find := range []func(*Explanation) string{
		f.noEndpoints, f.nodeBlocksPods, f.noReadyEndpoints, f.onlyFallback, f.noLocalEndpoints, f.notApplied, f.networkBroken,
		f.connectionsFail, f.addressFails, f.dnsFails, f.loadBalancerUnreachable,
	} {
		if fault := find(e); fault != "" {
			return false, fault
		}
	}
	switch {
	case f.Unseen == adminOnly:
		return true, "not tested: " + adminOnly
	case f.Seen == nil:
		return true, fmt.Sprintf("not tested: node %s could not be queried: %s", f.Node, f.Unseen)
	case f.answeredByNode() && f.Service.Namespace == "kube-system" && f.Service.Name == "kube-dns":
		return true, "works: node " + f.Node + " serves DNS at this address itself"
	case f.answeredByNode():
		return true, fmt.Sprintf("not tested: node %s has no rules for the Service, for example because of the label service.kubernetes.io/service-proxy-name or an IP family that the node lacks", f.Node)
	}
	verdict = "works"
	if f.unconfirmed(e) > 0 {
		verdict = "no fault found, but not every endpoint was tested"
	}
	if some := f.refusing(); len(some) > 0 {
		return true, fmt.Sprintf("works in part: connections to %s fail", strings.Join(some, ", "))
	}
	if why := f.loadBalancerDegraded(e); why != "" {
		if f.unconfirmed(e) > 0 {
			return true, why
		}
		return true, "works in part: " + why
	}
	if len(e.Policies) > 0 {
		verdict += "; NetworkPolicies may deny other clients: see `kubectl get events -n " + f.Service.Namespace + " --field-selector reason=NetworkPolicy`"
	}
	return true, verdict
}

func (f *Facts) evaluateExternalName(e *Explanation) (bool, string) {
	target := f.Service.Spec.ExternalName
	if _, err := netip.ParseAddr(target); err == nil {
		return false, fmt.Sprintf("%s is an IP address, but externalName must be a DNS name: use a Service without a selector, and an EndpointSlice with the address", target)
	}
	if fault := f.dnsFails(e); fault != "" {
		return false, fault
	}
	return true, fmt.Sprintf("the name is an alias (CNAME) for %s: clients connect there directly, and nothing is checked", target)
}

// answeredByNode reports whether the node has no rules for the Service's address, as for the cluster DNS,
// which the node serves itself.
func (f *Facts) answeredByNode() bool {
	return f.Seen != nil && len(f.Seen.GetRoutes()) == 0 && !headless(f.Service)
}

// noEndpoints reports a Service that has neither pods nor other endpoints.
func (f *Facts) noEndpoints(e *Explanation) string {
	s := f.Service
	switch {
	case len(e.Endpoints) > 0 || f.answeredByNode():
		return ""
	case len(s.Spec.Selector) == 0:
		return fmt.Sprintf("no endpoints: the Service has no selector, and no EndpointSlice with the label kubernetes.io/service-name=%s has a matching port name", s.Name)
	}
	return f.Empty.Problem(s, &e.List)
}

// noReadyEndpoints reports a port whose endpoints are all unused.
func (f *Facts) noReadyEndpoints(e *Explanation) string {
	if f.answeredByNode() {
		return ""
	}
	for _, p := range f.Service.Spec.Ports {
		of := slices.DeleteFunc(slices.Clone(e.Endpoints), func(x Endpoint) bool { return x.Port != p.Name })
		if len(of) == 0 {
			return fmt.Sprintf("connections to port %d are refused: no endpoint has a port named %q", p.Port, p.Name)
		}
		if slices.ContainsFunc(of, func(x Endpoint) bool { return x.Used }) {
			continue
		}
		if c := routecheck.MissingPortName(f.Service, f.Pods, p); c != nil {
			return e.AddCause(c)
		}
		return fmt.Sprintf("connections to %s fail because no endpoint is ready; %s: %s", f.portText(p.Port), cmp.Or(of[0].Pod, of[0].Address), of[0].Why)
	}
	return ""
}

// portText names a port for a fault that affects all ports of an all-ports Service, whose listed port may be a placeholder.
func (f *Facts) portText(port int32) string {
	if allPorts(f.Service) {
		return "all ports"
	}
	return fmt.Sprintf("port %d", port)
}

// onlyFallback reports a Service that forwards to pods that are not ready.
func (f *Facts) onlyFallback(e *Explanation) string {
	for _, x := range e.Endpoints {
		if x.notReady != "" {
			return fmt.Sprintf("no pod is ready, so connections go to the running pods (%s); %s: %s", dockercompat.NotReadyFallback, x.Pod, x.notReady)
		}
	}
	return ""
}

// noLocalEndpoints reports a Service with internalTrafficPolicy Local that has no endpoint on the node.
func (f *Facts) noLocalEndpoints(*Explanation) string {
	s := f.Service
	if headless(s) || f.answeredByNode() || ptr.Deref(s.Spec.InternalTrafficPolicy, "") != corev1.ServiceInternalTrafficPolicyLocal {
		return ""
	}
	for i := range s.Spec.Ports {
		if inside, _ := f.wanted(&s.Spec.Ports[i]); len(inside) == 0 {
			return fmt.Sprintf("connections from node %s and its pods to %s of %s fail: internalTrafficPolicy is Local, and no endpoint on that node is ready",
				f.Node, f.portText(s.Spec.Ports[i].Port), s.Spec.ClusterIP)
		}
	}
	return ""
}

// notApplied reports that the node's kernel rules do not match the endpoints.
func (f *Facts) notApplied(*Explanation) string {
	for i := range f.Service.Spec.Ports {
		p := &f.Service.Spec.Ports[i]
		inside, outside := f.wanted(p)
		for _, r := range f.Seen.GetRoutes() {
			host, _, _ := net.SplitHostPort(r.GetAddress())
			want := outside
			if slices.Contains(clusterIPs(f.Service), host) {
				want = inside
			}
			want = slices.DeleteFunc(slices.Clone(want), func(a netip.AddrPort) bool { return a.Addr().Is6() != isIPv6(host) })
			if r != f.route(protocolOf(p), host, portOf(p, r.GetNodePort()), r.GetNodePort()) || sameEndpoints(want, r.GetEndpoints()) {
				continue
			}
			return fmt.Sprintf("node %s does not forward %s to these endpoints, but to %s. If this persists for more than a few seconds, check the agent's log (`muster machine logs %[1]s`)",
				f.Node, r.GetAddress(), list(r.GetEndpoints()))
		}
	}
	return ""
}

func protocolOf(p *corev1.ServicePort) string {
	return string(cmp.Or(p.Protocol, corev1.ProtocolTCP))
}

func portOf(p *corev1.ServicePort, nodePort bool) int32 {
	if nodePort {
		return p.NodePort
	}
	return p.Port
}

func sameEndpoints(want []netip.AddrPort, have []*agentv1.RouteEndpoint) bool {
	return slices.EqualFunc(want, have, func(w netip.AddrPort, h *agentv1.RouteEndpoint) bool { return w.String() == h.GetAddress() })
}

func list(endpoints []*agentv1.RouteEndpoint) string {
	if len(endpoints) == 0 {
		return "none"
	}
	var out []string
	for _, e := range endpoints {
		out = append(out, e.GetAddress())
	}
	return strings.Join(out, ", ")
}

// connectionsFail reports a route whose endpoints all fail to accept connections.
func (f *Facts) connectionsFail(e *Explanation) string {
	for _, r := range f.Seen.GetRoutes() {
		if len(r.GetEndpoints()) == 0 || slices.ContainsFunc(r.GetEndpoints(), func(e *agentv1.RouteEndpoint) bool { return !f.refuses(e) }) {
			continue
		}
		for _, p := range f.Service.Spec.Ports {
			host, _, _ := net.SplitHostPort(r.GetAddress())
			if r != f.route(protocolOf(&p), host, portOf(&p, r.GetNodePort()), r.GetNodePort()) {
				continue
			}
			if c := Refusal(f.Service, p, f.Pods, f.Seen, f.BackendSeen); c != nil {
				return e.AddCause(c)
			}
		}
		first := r.GetEndpoints()[0]
		return fmt.Sprintf("the pods do not accept connections (%s: %s): %s", first.GetAddress(), first.GetError(), RefusalAdvice)
	}
	return ""
}

// refusing returns the endpoints that accept no connections.
func (f *Facts) refusing() (out []string) {
	for _, r := range f.Seen.GetRoutes() {
		for _, e := range r.GetEndpoints() {
			if f.refuses(e) && !slices.Contains(out, e.GetAddress()) {
				out = append(out, e.GetAddress())
			}
		}
	}
	return out
}

// dnsFails reports that the Service's name does not resolve.
func (f *Facts) dnsFails(*Explanation) string {
	if f.Seen.GetDnsError() == "" {
		return ""
	}
	return fmt.Sprintf("the Service's name does not resolve: %s; check DNS with `muster health` on node %s", f.Seen.GetDnsError(), f.Node)
}
