package network

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/version"
)

// nodeIn returns a node that accepts what state says: "key", an unencrypted overlay, or both. "!" demands WireGuard.
func nodeIn(name string, number int, state string) *corev1.Node {
	n := encryptedNode(name, number, fmt.Sprint("192.0.2.", number), "")
	n.Status.NodeInfo.KubeletVersion = version.Kubernetes("test")
	state, demands := strings.CutSuffix(state, "!")
	if demands {
		n.Annotations[wireguard.DemandedAnnotation] = "true"
	}
	overlay, hasKey := strings.CutPrefix(state, "key")
	n.Annotations[wireguard.OverlayAnnotation] = strings.TrimSpace(overlay)
	if !hasKey {
		delete(n.Annotations, nodelink.KeyAnnotation)
	}
	return n
}

func TestPeersDuringASwitch(t *testing.T) {
	for name, test := range map[string]struct {
		self, peer string
		traffic    clusternetwork.Traffic
		flag, want string
	}{
		"the first node":             {self: "vxlan", peer: "vxlan", want: "accepts vxlan; peer: vxlan"},
		"the first node of routes":   {self: "routes", peer: "routes", want: "accepts routes; peer: routes"},
		"both have a key":            {self: "key vxlan", peer: "key vxlan", want: "accepts vxlan; peer: key vxlan"},
		"a node that joins halfway":  {self: "key", peer: "key routes", want: "accepts routes; peer: key routes"},
		"the peer has finished":      {self: "key vxlan", peer: "key", want: "accepts ; peer: key "},
		"the node demands WireGuard": {self: "key", peer: "key vxlan", flag: "wireguard", want: "accepts vxlan; peer: key vxlan"},
		"both demand WireGuard":      {self: "key", peer: "key vxlan!", flag: "wireguard", want: "accepts vxlan; peer: key "},
		"the switch has finished":    {self: "key vxlan", peer: "key vxlan", traffic: clusternetwork.Traffic{Encrypted: true}, want: "accepts ; peer: key "},
		"a peer drops its key":       {self: "key", peer: "vxlan", traffic: clusternetwork.Traffic{Encrypted: true}, want: "accepts "},
	} {
		self := nodeIn("self", 1, test.self)
		nodes := []*corev1.Node{self, nodeIn("peer", 2, test.peer)}
		o := overlay{cfg: &Config{Options: Options{OverlayFlag: test.flag, Traffic: func() clusternetwork.Traffic { return test.traffic }}}}
		here := surroundings{
			name: "self", podCIDR: netip.MustParsePrefix("10.244.1.0/24"), plan: clusternetwork.Default(),
			encrypted: test.traffic.Encrypted, fallback: o.fallback(self, nodes), demanded: o.demandsWireGuard(),
		}
		peers, _ := here.selectPeers(nodes, func(c keyClaim) (wgtypes.Key, bool) { return keyOf(c.node).Public(), true })
		got := "accepts " + here.fallback
		for _, p := range peers {
			got += "; peer: "
			if p.Key != (wgtypes.Key{}) {
				got += "key "
			}
			got += p.Overlay
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestRoutesNeedBothEnds(t *testing.T) {
	for peer, want := range map[string]string{"routes": "routes", "vxlan": "vxlan", "": "routes"} {
		peers := plainPeers([]*corev1.Node{nodeIn("peer", 2, peer)}, "self", netip.MustParsePrefix("10.244.1.0/24"), clusternetwork.Default(), "routes")
		if peers[0].Overlay != want {
			t.Errorf("a peer with %q is reached through %q, want %q", peer, peers[0].Overlay, want)
		}
	}
}

func TestRouterPods(t *testing.T) {
	adds := func(capability corev1.Capability) *corev1.SecurityContext {
		return &corev1.SecurityContext{Capabilities: &corev1.Capabilities{Add: []corev1.Capability{capability}}}
	}
	for security, want := range map[*corev1.SecurityContext]bool{
		nil: false, adds("NET_RAW"): false, adds("NET_ADMIN"): true, adds("cap_net_admin"): true, adds("ALL"): true, {Privileged: new(true)}: true,
	} {
		if got := administersNetwork(corev1.Container{SecurityContext: security}); got != want {
			t.Errorf("%v: got %t", security, got)
		}
	}
}
