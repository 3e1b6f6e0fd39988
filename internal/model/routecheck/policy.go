package routecheck

import (
	"fmt"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/networkpolicy"
)

// Proxies are Muster's ingress proxies. The fields are empty if the caller may not read them.
type Proxies struct {
	Namespace *corev1.Namespace
	Pods      []*corev1.Pod
}

// PolicyDenies returns the cause that all traffic denied by the same policies shares. It has no explanation yet.
func PolicyDenies(policies []string) *Cause {
	return &Cause{
		Code:    finding.NetworkPolicyDenies,
		Subject: finding.Subject{Kind: "NetworkPolicy", Name: policies[0]},
		Args:    finding.Args{Connection: &finding.Connection{Policies: policies}},
		Title:   "NetworkPolicy " + policies[0] + " denies traffic",
	}
}

// Denied evaluates the NetworkPolicies of a pod's namespace as its node does, and finds that they deny the proxies'
// connections to the pod. exact is false if the proxies are unknown, so that their usual labels were assumed.
func (p Proxies) Denied(route Route, policies []*networkingv1.NetworkPolicy, pod *corev1.Pod, to netip.AddrPort) (c *Cause, exact bool) {
	proxy, namespace, exact := p.sample(to.Addr())
	from := proxy.Addresses[0]
	rules := networkpolicy.Compute(networkpolicy.Cluster{
		Policies: policies, Namespaces: []*corev1.Namespace{namespace},
		Local: []networkpolicy.Local{{Pod: pod, Addresses: []netip.Addr{to.Addr()}}, proxy},
		Nodes: []networkpolicy.Node{{PodRanges: []netip.Prefix{netip.PrefixFrom(from, from.BitLen())}}},
	})
	_, why := rules.Refused(from, to.Addr(), corev1.ProtocolTCP, to.Port())
	if why == nil {
		return nil, exact
	}
	c = PolicyDenies(why.Policies)
	c.Severity = finding.Failing
	c.Explanation = sentence(fmt.Sprintf("%s %s cannot reach port %d of pod %s, because connections from the ingress proxies are %s",
		route.Kind, route.Name, to.Port(), pod.Name, why))
	c.NextStep = "Allow ingress traffic from the namespace " + ingressconfig.Namespace + " in a NetworkPolicy."
	return c, exact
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
	pod := &corev1.Pod{}
	pod.Namespace = ingressconfig.Namespace
	pod.Labels = map[string]string{ingressconfig.ProxyLabel: ingressconfig.ProxyName}
	namespace = &corev1.Namespace{}
	namespace.Name = ingressconfig.Namespace
	namespace.Labels = map[string]string{corev1.LabelMetadataName: ingressconfig.Namespace}
	return networkpolicy.Local{Pod: pod, Addresses: []netip.Addr{to.Next()}}, namespace, false
}
