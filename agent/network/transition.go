package network

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/switchover"
	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/transport/wgwire"
	"github.com/musterhq/muster/internal/version"
)

// A running cluster switches to WireGuard pair by pair. A node gets its key, but still accepts its previous overlay, and says
// so in its Node. It sends through WireGuard to a peer only after package switchover has verified that peer. When no node
// sends unencrypted any more, the servers mark the cluster as encrypted, and the nodes stop accepting the previous overlay.

// keylessGrace is how long after the start of a switch a node without a key is not reported.
const keylessGrace = 5 * time.Minute

// fallbackOf returns the unencrypted overlay that a node with a key accepts from its peers that have one too, or "".
func fallbackOf(self *corev1.Node, nodes []*corev1.Node) string {
	for _, n := range nodes {
		state := overlayOf(n)
		isPlain := state.Key == "" || state.overlay != ""
		if n.Name != self.Name && isPlain && version.IsMuster(n.Status.NodeInfo.KubeletVersion) {
			return cmp.Or(overlayOf(self).overlay, state.overlay, clusternetwork.OverlayVXLAN)
		}
	}
	return ""
}

// commonOverlay returns the overlay between two nodes that have each chosen an unencrypted one. Routes need both ends.
func commonOverlay(own, other string) string {
	if other == clusternetwork.OverlayVXLAN {
		return other
	}
	return own
}

// fallback is fallbackOf for this node.
func (o *overlay) fallback(self *corev1.Node, nodes []*corev1.Node) string {
	if o.cfg.traffic().Encrypted || nodelink.Of(self).Tunnel {
		return ""
	}
	return fallbackOf(self, nodes)
}

// demandsWireGuard reports whether the node's own flag selects WireGuard. Two such nodes never fall back to another overlay.
func (o *overlay) demandsWireGuard() bool {
	return o.cfg.Options.OverlayFlag == clusternetwork.OverlayWireGuard
}

// holdBack marks the peers that have a key and an unencrypted overlay as pending, until they are verified.
func (e *encryption) holdBack(ctx context.Context, peers []podnetwork.Peer, device *wireguard.Device) {
	var candidates []switchover.Peer
	for _, p := range peers {
		if isSwitching(p) {
			candidates = append(candidates, switchover.Peer{Node: p.Node, Key: p.Key, Address: p.NodeIP})
		}
	}
	if e.verifier == nil {
		var routed []string // by an earlier process
		for _, p := range peers {
			if isSwitching(p) && podnetwork.RoutedOverlay(p) == clusternetwork.OverlayWireGuard {
				routed = append(routed, p.Node)
			}
		}
		e.verifier = switchover.New(switchover.Config{Probe: probeWireGuard, Greet: device.Greet, Changed: e.changed}, routed)
	}
	e.verifier.SetPeers(ctx, candidates)
	for i, p := range peers {
		peers[i].Pending = isSwitching(p) && !e.verifier.Verified(p.Node)
	}
}

// awaitVerifier waits for the verifier's attempts, whose context must have ended.
func (e *encryption) awaitVerifier() {
	if e.verifier != nil {
		e.verifier.Wait()
	}
}

func isSwitching(p podnetwork.Peer) bool { return p.Key != (wgtypes.Key{}) && p.Overlay != "" }

func probeWireGuard(ctx context.Context, peer switchover.Peer) error {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(peer.Address, nodelink.WireGuardPort)))
	if err != nil {
		return err
	}
	defer conn.Close()
	return wgwire.ProbeNode(ctx, conn, wgwire.Key(peer.Key))
}

// Unencrypted returns why the node sends some pod traffic unencrypted although the cluster's overlay is WireGuard.
func (o *overlay) Unencrypted() nodefault.Fault {
	if fault := o.unencrypted.Load(); fault != nil {
		return *fault
	}
	return nodefault.Fault{}
}

// findUnencrypted computes the result of Unencrypted.
func (o *overlay) findUnencrypted(nodes []*corev1.Node) nodefault.Fault {
	traffic := o.cfg.traffic()
	switch {
	case traffic.OverlayOf(o.cfg.Options.OverlayFlag) != clusternetwork.OverlayWireGuard || traffic.Encrypted || len(nodes) < 2:
		return nodefault.Fault{}
	case o.encryption == nil:
		return unavailableFault()
	case o.encryption.verifier == nil:
		return nodefault.Fault{}
	}
	if blocked := o.encryption.verifier.Blocked(); len(blocked) > 0 {
		return nodefault.Fault{Reason: nodefault.WireGuardBlocked, Message: fmt.Sprintf(
			"pod traffic to node %s stays unencrypted, because UDP port %d at %s does not respond: allow that port between all nodes, "+
				"with `muster firewall` for a firewall on the machines. The nodes then switch to WireGuard automatically",
			blocked[0].Node, nodelink.WireGuardPort, blocked[0].Address)}
	}
	if time.Since(o.encryption.started) < keylessGrace {
		return nodefault.Fault{}
	}
	return keylessFault(nodes)
}

func unavailableFault() nodefault.Fault {
	err := wireguard.CheckAvailable()
	if err == nil { // The agent is about to restart with WireGuard.
		return nodefault.Fault{}
	}
	return nodefault.Fault{Reason: nodefault.WireGuardUnavailable, Message: "the node's pod traffic stays unencrypted, because " + err.Error()}
}

func keylessFault(nodes []*corev1.Node) nodefault.Fault {
	var keyless []string
	for _, n := range nodes {
		if nodelink.Of(n).Key == "" && version.IsMuster(n.Status.NodeInfo.KubeletVersion) {
			keyless = append(keyless, n.Name)
		}
	}
	if len(keyless) == 0 {
		return nodefault.Fault{}
	}
	return nodefault.Fault{Reason: nodefault.PeerWithoutKey, Message: fmt.Sprintf(
		"pod traffic with node %s is unencrypted, because that node does not use WireGuard: start or upgrade its agent, "+
			"and remove `overlay` from its muster.yaml. If the machine is gone, delete its Node", slices.Min(keyless))}
}
