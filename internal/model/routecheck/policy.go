package routecheck

import (
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/networkpolicy"
)

// Proxies are Muster's ingress proxies. The fields are empty if the caller may not read them.
type Proxies struct {
	Namespace *corev1.Namespace
	Pods      []*corev1.Pod
}

// Denied evaluates the NetworkPolicies of a pod's namespace as its node does, and returns why they deny the proxies'
// connections to the pod, or nil. exact is false if the proxies are unknown, so that their usual labels were assumed.
func (p Proxies) Denied(policies []*networkingv1.NetworkPolicy, pod *corev1.Pod, to netip.AddrPort) (why *networkpolicy.Reason, exact bool) {
	proxy, namespace, exact := p.sample(to.Addr())
	from := proxy.Addresses[0]
	rules := networkpolicy.Compute(networkpolicy.Cluster{
		Policies: policies, Namespaces: []*corev1.Namespace{namespace},
		Local: []networkpolicy.Local{{Pod: pod, Addresses: []netip.Addr{to.Addr()}}, proxy},
		Nodes: []networkpolicy.Node{{PodRanges: []netip.Prefix{netip.PrefixFrom(from, from.BitLen())}}},
	})
	_, why = rules.Refused(from, to.Addr(), corev1.ProtocolTCP, to.Port())
	return why, exact
}

// sample returns a proxy pod with an address of the same IP family as to, and its namespace. If there is none, it
// synthesizes both with the labels that they have in every cluster.
func (p Proxies) sample(to netip.Addr) (proxy networkpolicy.Local, namespace *corev1.Namespace, exact bool) {
	for _, pod := range p.Pods {
		for _, ip := range pod.Status.PodIPs {
			if from, err := netip.ParseAddr(ip.IP); err == nil && from.Is4() == to.Is4() && p.Namespace != nil {
				return networkpolicy.Local{Pod: pod, Addresses: []netip.Addr{from}}, p.Namespace, true
			}
		}
	}
	pod, namespace := &corev1.Pod{}, &corev1.Namespace{}
	pod.Namespace, pod.Labels = ingressconfig.Namespace, map[string]string{ingressconfig.ProxyLabel: ingressconfig.ProxyName}
	namespace.Name, namespace.Labels = ingressconfig.Namespace, map[string]string{corev1.LabelMetadataName: ingressconfig.Namespace}
	return networkpolicy.Local{Pod: pod, Addresses: []netip.Addr{to.Next()}}, namespace, false
}
