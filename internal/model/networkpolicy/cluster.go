package networkpolicy

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/podstate"
)

// Cluster is the input of Compute: a node's view of the cluster.
type Cluster struct {
	Policies   []*networkingv1.NetworkPolicy
	Namespaces []*corev1.Namespace
	// Local are the node's own pods that have addresses.
	Local []Local
	// Peers are pods on any node. They must include those that Scopes selects.
	Peers []*corev1.Pod
	Nodes []Node
	// DNS is the cluster DNS address, which stands in for the kube-dns pods of other clusters.
	DNS netip.Addr
}

// Local is a pod of this node.
type Local struct {
	*corev1.Pod
	Addresses []netip.Addr
}

// Node is a node with its addresses and pod CIDRs.
type Node struct {
	Name      string
	Addresses []netip.Addr
	PodRanges []netip.Prefix
}

func (c *Cluster) podRanges() []netip.Prefix {
	out := make([]netip.Prefix, 0, len(c.Nodes))
	for _, n := range c.Nodes {
		out = append(out, n.PodRanges...)
	}
	return out
}

// Name describes the owner of an address: "DNS", a pod's namespace/name, or "node" and its name. It is empty
// if the owner is unknown.
func (c *Cluster) Name(a netip.Addr) string {
	if a == c.DNS {
		return "DNS"
	}
	for _, p := range c.peers() {
		if slices.Contains(p.addresses, a) {
			return p.Namespace + "/" + p.Name
		}
	}
	for _, n := range c.Nodes {
		if slices.Contains(n.Addresses, a) || slices.ContainsFunc(n.PodRanges, func(r netip.Prefix) bool { return slices.Contains(nodeAddresses(r), a) }) {
			return "node " + n.Name
		}
	}
	return ""
}

// dnsPod is a virtual pod that matches the selectors with which policies usually allow DNS.
func dnsPod() *corev1.Pod {
	return &corev1.Pod{
		Namespace: metav1.NamespaceSystem, Name: "kube-dns", Labels: map[string]string{"k8s-app": "kube-dns"},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Ports: []corev1.ContainerPort{
			{Name: "dns", Protocol: corev1.ProtocolUDP, ContainerPort: 53}, {Name: "dns-tcp", Protocol: corev1.ProtocolTCP, ContainerPort: 53},
		}}}},
	}
}

// peer is a pod with its addresses.
type peer struct {
	*corev1.Pod
	addresses []netip.Addr
}

// peers returns all known pods. If two share an address, the older has terminated and is about to be deleted.
// This node's own pods take precedence.
func (c *Cluster) peers() []peer {
	out := make([]peer, 0, len(c.Peers)+len(c.Local)+1)
	newest := make(map[netip.Addr]*corev1.Pod, len(c.Peers))
	local := make(map[netip.Addr]bool, len(c.Local))
	for _, pod := range c.Local {
		for _, a := range pod.Addresses {
			local[a] = true
		}
	}
	for _, pod := range c.Peers {
		for _, a := range addressesOf(pod) {
			if other := newest[a]; !local[a] && (other == nil || other.CreationTimestamp.Before(&pod.CreationTimestamp)) {
				newest[a] = pod
			}
		}
	}
	for a, pod := range newest {
		out = append(out, peer{pod, []netip.Addr{a}})
	}
	for _, pod := range c.Local {
		out = append(out, peer{pod.Pod, pod.Addresses})
	}
	if c.DNS.IsValid() {
		out = append(out, peer{dnsPod(), []netip.Addr{c.DNS}})
	}
	return out
}

// addressesOf returns a pod's IPs. Host network pods and terminated pods have none.
func addressesOf(pod *corev1.Pod) []netip.Addr {
	if pod.Spec.HostNetwork || podstate.Terminal(pod) {
		return nil
	}
	out := make([]netip.Addr, 0, len(pod.Status.PodIPs))
	for _, ip := range pod.Status.PodIPs {
		if a, err := netip.ParseAddr(ip.IP); err == nil {
			out = append(out, a)
		}
	}
	return out
}
