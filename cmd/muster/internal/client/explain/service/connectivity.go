package service

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/routecheck"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// NetworkFault describes a fault of a node's own pod network, or the first peer that the node could not
// reach; "" if there is none.
func NetworkFault(node string, seen *agentv1.InspectServiceResponse) string {
	for _, p := range seen.GetPeers() {
		if p.GetError() != "" && p.GetNode() == node {
			return blocked(node, p.GetError())
		}
		if p.GetError() != "" {
			return fmt.Sprintf("the pod network between nodes %s and %s is broken (%s); `muster machine doctor %[1]s` tests every node", node, p.GetNode(), p.GetError())
		}
	}
	return ""
}

// RefusalAdvice says what to do about pods that accept no connections, if Refusal finds no cause.
const RefusalAdvice = "check that the application listens on this port (targetPort) on all addresses, not only on 127.0.0.1"

// Refusal returns why a pod refuses the connections to a Service's port, if the pod's own node has reported that.
func Refusal(s *corev1.Service, port corev1.ServicePort, pods []*corev1.Pod, reports ...*agentv1.InspectServiceResponse) *routecheck.Cause {
	for _, seen := range reports {
		for _, route := range seen.GetRoutes() {
			for _, e := range route.GetEndpoints() {
				to, err := netip.ParseAddrPort(e.GetAddress())
				if err != nil || e.GetRefusal() == nil {
					continue
				}
				if pod := podAt(pods, e.GetAddress()); pod != nil && routecheck.TargetPort(pod, port) == to.Port() {
					why := routecheck.ExplainRefusal(to.Port(), e.GetRefusal().GetListeners())
					return why.Refused(s.Name, port.Port, to.Port(), pod.Name, "Pod "+pod.Name)
				}
			}
		}
	}
	return nil
}

// podAt returns the pod that has the IP address of an endpoint, or nil.
func podAt(pods []*corev1.Pod, endpoint string) *corev1.Pod {
	host, _, _ := net.SplitHostPort(endpoint)
	for _, pod := range pods {
		has := pod.Status.PodIP == host || slices.Contains(pod.Status.PodIPs, corev1.PodIP{IP: host})
		if has && !podstate.Terminal(pod) { // Another pod may have inherited the address.
			return pod
		}
	}
	return nil
}

// networkBroken reports that clients on some node cannot reach the pods.
func (f *Facts) networkBroken(*Explanation) string {
	if !f.usesPodNetwork() {
		return ""
	}
	return cmp.Or(NetworkFault(f.Node, f.Seen), NetworkFault(f.Backend, f.BackendSeen))
}

func blocked(node, why string) string {
	return fmt.Sprintf("the pod network of node %s is broken: %s", node, why)
}

// nodeBlocksPods reports a pod whose node says that its pod network is broken. That may also be why the pod is
// not ready.
func (f *Facts) nodeBlocksPods(*Explanation) string {
	for _, pod := range f.Pods {
		fault := nodefault.Of(f.node(pod.Spec.NodeName), nodefault.PodNetworkProblem)
		if fault.IsLocal() && !pod.Spec.HostNetwork && !podstate.Terminal(pod) {
			return blocked(pod.Spec.NodeName, fault.Message)
		}
	}
	return ""
}

// failingBackend returns another node with a pod that did not accept a connection. Only that node can tell whether
// its own firewall is the cause.
func (f *Facts) failingBackend() string {
	for _, address := range f.refusing() {
		if pod := podAt(f.Pods, address); pod != nil && pod.Spec.NodeName != f.Node {
			return pod.Spec.NodeName
		}
	}
	return ""
}

func (f *Facts) usesPodNetwork() bool {
	if len(f.Service.Spec.Selector) == 0 {
		return f.anyEndpoint(func(_ *agentv1.ServiceRoute, e *agentv1.RouteEndpoint) bool { return e.GetTested() })
	}
	return slices.ContainsFunc(f.Pods, func(pod *corev1.Pod) bool { return !pod.Spec.HostNetwork })
}

func (f *Facts) anyEndpoint(match func(*agentv1.ServiceRoute, *agentv1.RouteEndpoint) bool) bool {
	return slices.ContainsFunc(f.Seen.GetRoutes(), func(r *agentv1.ServiceRoute) bool {
		return slices.ContainsFunc(r.GetEndpoints(), func(e *agentv1.RouteEndpoint) bool { return match(r, e) })
	})
}

// addressFails reports that the endpoints accept connections, but the Service's address does not.
func (f *Facts) addressFails(*Explanation) string {
	for _, r := range f.Seen.GetRoutes() {
		if r.GetError() != "" {
			return fmt.Sprintf("the pods accept connections, but node %s cannot connect to %s (%s): run `muster machine doctor %[1]s`, and check the node's firewall", f.Node, r.GetAddress(), r.GetError())
		}
	}
	return ""
}

// unconfirmed counts the endpoints in use that have not accepted a connection from the node.
func (f *Facts) unconfirmed(e *Explanation) (count int) {
	type key struct{ protocol, address string }
	accepted, protocols := map[key]bool{}, map[string]string{}
	for _, r := range f.Seen.GetRoutes() {
		for _, x := range r.GetEndpoints() {
			accepted[key{r.GetProtocol(), x.GetAddress()}] = x.GetTested() && x.GetError() == ""
		}
	}
	for _, p := range e.Ports {
		protocols[p.Name] = p.Protocol
	}
	for _, x := range e.Endpoints {
		if x.Used && !accepted[key{protocols[x.Port], x.Address}] {
			count++
		}
	}
	return count
}

// untested lists what a verdict without a fault says nothing about.
func (f *Facts) untested(e *Explanation) (out []string) {
	if n := f.unconfirmed(e); n > 0 {
		out = append(out, fmt.Sprintf("connections to %d of the ready endpoints", n))
	}
	if allPorts(f.Service) {
		out = append(out, "ports that the Service does not list")
	}
	if n := len(f.Nodes) - 1 - len(f.Seen.GetPeers()); n > 0 && f.usesPodNetwork() {
		out = append(out, fmt.Sprintf("the pod network to %d of the other nodes", n))
	}
	if s := f.Service; s.Spec.Type == corev1.ServiceTypeNodePort || s.Spec.Type == corev1.ServiceTypeLoadBalancer || len(s.Spec.ExternalIPs) > 0 {
		out = append(out, "connections from outside the cluster")
	}
	return out
}
