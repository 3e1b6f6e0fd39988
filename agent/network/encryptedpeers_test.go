package network

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodelink"
)

func keyOf(name string) wireguard.Key {
	return wireguard.Key{Node: name, Seed: fmt.Appendf(nil, "%32s", name)}
}

// encryptedNode returns a ready node whose age and pod CIDR follow from number. It is behind NAT if observed is set.
func encryptedNode(name string, number int, address, observed string) *corev1.Node {
	n := &corev1.Node{Name: name, CreationTimestamp: metav1.Unix(int64(number), 0), Annotations: map[string]string{
		nodelink.KeyAnnotation: keyOf(name).Public().String(), wireguard.ProofAnnotation: keyOf(name).Proof(),
		nodelink.TunnelAnnotation: fmt.Sprint(observed != ""), nodelink.ObservedIPAnnotation: observed,
	}}
	n.Spec.PodCIDR = fmt.Sprintf("10.244.%d.0/24", number)
	n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address}}
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	return n
}

func TestSelectPeers(t *testing.T) {
	const home, office = "203.0.113.1", "203.0.113.2"
	here := surroundings{
		name: "self", podCIDR: netip.MustParsePrefix("10.244.1.0/24"), plan: clusternetwork.Default(),
		networks: []clusternetwork.Network{{Prefix: netip.MustParsePrefix("192.168.1.0/24")}},
		taken:    map[netip.Addr]string{netip.MustParseAddr("192.168.1.1"): "a gateway's"},
	}
	server := encryptedNode("server", 2, "192.0.2.1", "")
	changed := func(change func(*corev1.Node)) *corev1.Node {
		n := encryptedNode("a", 3, "192.0.2.3", "")
		change(n)
		return n
	}
	secondary := func(address string) *corev1.Node {
		return changed(func(n *corev1.Node) {
			n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: address})
		})
	}
	keyless := encryptedNode("a", 3, "192.0.2.1", "")
	keyless.Annotations = nil
	const unharmed = "server 192.0.2.1"
	for name, tc := range map[string]struct {
		node *corev1.Node
		want string
	}{
		"same LAN":             {encryptedNode("a", 3, "192.168.1.3", home), unharmed + ", a 192.168.1.3"},
		"other LAN":            {encryptedNode("a", 3, "192.168.2.3", office), unharmed + ", a 192.168.2.3"},
		"other LAN, same CIDR": {encryptedNode("a", 3, "192.168.1.3", office), unharmed + ", a"},
		"our address":          {encryptedNode("a", 3, "192.168.1.2", home), unharmed + ", a"},
		"our gateway":          {encryptedNode("a", 3, "192.168.1.1", home), unharmed + ", a"},
		"a peer's address":     {encryptedNode("a", 3, "192.0.2.1", office), "server blocked, a blocked"},
		"the same, no key":     {keyless, "server blocked, a"},
		"an IPv6 address":      {secondary("2001:db8::3"), unharmed + ", a 192.0.2.3 2001:db8::3"},
		"a zone":               {secondary("2001:db8::3%eth0"), unharmed + ", a 192.0.2.3"},
		"a mapped pod address": {secondary("::ffff:10.244.2.7"), unharmed + ", a 192.0.2.3"},
		"a pod's address":      {encryptedNode("a", 3, "10.244.2.7", office), unharmed + ", a"},
		"a Service's address":  {encryptedNode("a", 3, "10.96.0.1", office), unharmed + ", a"},
		"a link-local address": {encryptedNode("a", 3, "169.254.0.7", office), unharmed + ", a"},
		"no key":               {changed(func(n *corev1.Node) { n.Annotations = map[string]string{wireguard.OverlayAnnotation: "routes"} }), unharmed + ", a routes"},
		"a peer's key":         {changed(func(n *corev1.Node) { n.Annotations = server.Annotations }), unharmed},
		"a peer's pods":        {changed(func(n *corev1.Node) { n.Spec.PodCIDR = "10.244.2.0/25" }), unharmed},
		"an outside CIDR":      {changed(func(n *corev1.Node) { n.Spec.PodCIDR = "192.168.1.0/24" }), unharmed},
	} {
		peers, links := here.selectPeers([]*corev1.Node{tc.node, server, encryptedNode("self", 1, "192.168.1.2", home)}, func(c keyClaim) (wgtypes.Key, bool) {
			key, err := wireguard.Verify(c.node, c.key, c.proof)
			return key, err == nil
		})
		var got []string
		for _, p := range peers {
			text := strings.TrimSpace(p.Node + " " + p.Overlay)
			for i, address := range p.Carried {
				if address.IsValid() {
					text += " " + address.String()
				}
				if p.Blocked[i].IsValid() {
					text += " blocked"
				}
			}
			if _, linked := links[p.Node]; linked != (p.Key == keyOf(p.Node).Public()) {
				t.Errorf("%s: node %s has key %s and link %v", name, p.Node, p.Key, links[p.Node])
			}
			got = append(got, text)
		}
		if strings.Join(got, ", ") != tc.want {
			t.Errorf("%s: got %q, want %s", name, got, tc.want)
		}
	}
}

func TestNeedsRotation(t *testing.T) {
	const day = 24 * time.Hour
	for name, tc := range map[string]struct {
		age                                time.Duration
		down, requested, unpublished, want bool
	}{
		"young":                  {age: 29 * day},
		"due":                    {age: 30 * day, want: true},
		"due, an agent is down":  {age: 59 * day, down: true},
		"overdue":                {age: 60 * day, down: true, want: true},
		"requested":              {requested: true, down: true, want: true},
		"request already served": {requested: true, unpublished: true},
	} {
		key, self, peer := keyOf("self"), encryptedNode("self", 1, "192.0.2.1", ""), encryptedNode("peer", 2, "192.0.2.2", "")
		if tc.down {
			peer.Status.Conditions[0].Status = corev1.ConditionUnknown
		}
		if tc.requested {
			self.Annotations[wireguard.RotateAnnotation] = ""
		}
		if tc.unpublished {
			key = keyOf("next")
		}
		if got := needsRotation(key, overlayOf(self), []*corev1.Node{self, peer}, key.Created.Add(tc.age)); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
