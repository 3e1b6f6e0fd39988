package networkpolicy

import (
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// group is one entry of "from" or "to": a pod selector or an IP block.
type group struct {
	key string // equal for equivalent groups

	// A selector: pods in one namespace, or in the namespaces that match.
	namespace  string
	namespaces labels.Selector
	pods       labels.Selector
	// known is true if the members must be watched individually, because the rule has named ports.
	known bool

	// An IP block: the addresses in block that are not in except.
	block  netip.Prefix
	except []netip.Prefix

	everyone bool // the meaning of an empty list
}

var everyone = group{key: "*", everyone: true}

// groupsOf returns the groups of a rule. An invalid peer selects nothing.
func groupsOf(namespace string, peers []networkingv1.NetworkPolicyPeer) []group {
	if len(peers) == 0 {
		return []group{everyone}
	}
	out := make([]group, 0, len(peers))
	for i := range peers {
		if g, ok := groupOf(namespace, &peers[i]); ok {
			out = append(out, g)
		}
	}
	return out
}

func groupOf(namespace string, p *networkingv1.NetworkPolicyPeer) (group, bool) {
	if p.IPBlock != nil {
		return blockOf(p.IPBlock)
	}
	g := group{pods: labels.Everything()}
	var err error
	if p.PodSelector != nil {
		if g.pods, err = metav1.LabelSelectorAsSelector(p.PodSelector); err != nil {
			return group{}, false
		}
	}
	if p.NamespaceSelector == nil {
		g.namespace = namespace
		g.key = "pods " + g.pods.String() + " of " + namespace
		return g, true
	}
	if g.namespaces, err = metav1.LabelSelectorAsSelector(p.NamespaceSelector); err != nil {
		return group{}, false
	}
	g.key = "pods " + g.pods.String() + " of namespaces " + g.namespaces.String()
	return g, true
}

func blockOf(b *networkingv1.IPBlock) (group, bool) {
	block, err := netip.ParsePrefix(b.CIDR)
	if err != nil {
		return group{}, false
	}
	g := group{block: block.Masked()}
	texts := make([]string, 0, len(b.Except))
	for _, text := range b.Except {
		except, err := netip.ParsePrefix(text)
		if err != nil {
			return group{}, false
		}
		g.except = append(g.except, except.Masked())
		texts = append(texts, except.Masked().String())
	}
	slices.Sort(texts)
	g.key = "block " + g.block.String() + " except " + strings.Join(texts, ",")
	return g, true
}

// allPods reports whether the group is all pods of the cluster, which the pod CIDRs identify.
func (g *group) allPods() bool {
	return !g.known && g.namespaces != nil && g.namespaces.Empty() && g.pods.Empty()
}

// byAddress reports whether membership depends only on the address.
func (g *group) byAddress() bool { return g.everyone || g.block.IsValid() || g.allPods() }

// hasPod reports whether a pod is in the group because of its labels, regardless of its address.
func (g *group) hasPod(pod *corev1.Pod, namespace labels.Set) bool {
	switch {
	case g.everyone:
		return true
	case g.block.IsValid():
		return false
	case g.namespaces == nil:
		return g.namespace == pod.Namespace && g.pods.Matches(labels.Set(pod.Labels))
	}
	return g.namespaces.Matches(namespace) && g.pods.Matches(labels.Set(pod.Labels))
}
