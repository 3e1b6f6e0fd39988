package network

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/version"
)

const (
	// peerRetry is the delay before a failed peer update is retried.
	peerRetry = time.Second
	// resyncInterval is how often the key's age is checked, and settings without events are repaired.
	resyncInterval = 10 * time.Minute
)

// syncPeers keeps the other nodes' pods reachable. It calls repair when a repair is due without an event.
func (m *Manager) syncPeers(ctx context.Context, net *podnetwork.Network, repair func()) error {
	changed := make(chan struct{}, 1)
	changed <- struct{}{}
	notify := func() { wait.Notify(changed) }
	if err := m.cfg.Nodes.WaitSynced(ctx); err != nil {
		return err
	}
	defer m.cfg.Nodes.OnChange(func(old, new *corev1.Node) {
		if old == nil || new == nil || affectsPeers(old, new) {
			notify()
		}
	})()
	defer m.cfg.Services.OnChange(func(old, new *corev1.Service) {
		if healthPortOf(old) != healthPortOf(new) {
			notify()
		}
	})()
	if e := m.overlay.encryption; e != nil {
		e.changed = notify
		defer time.AfterFunc(keylessGrace, notify).Stop()
		defer e.awaitVerifier()
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	addresses := m.repairs.kernel.Subscribe("other addresses", changesNodeAddresses)
	watching.Go(func() { addresses.Run(ctx, func() error { notify(); return nil }) })
	resync := time.NewTicker(resyncInterval)
	defer resync.Stop()
	var helperExited <-chan struct{}
	if device := net.WireGuard(); device != nil {
		helperExited = device.Exited()
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-m.cfg.Options.TrafficChanged:
			m.repairs.forwarding.Trigger()
		case <-resync.C:
			repair()
		case <-helperExited:
			repair()
			continue
		}
		err := m.updatePeers(ctx, net)
		m.repairs.network.current.Store(net)
		wait.Notify(m.repairs.changed)
		if err != nil && ctx.Err() == nil {
			m.cfg.Logger.Warn("syncing routes to other nodes failed", "error", err)
			time.AfterFunc(peerRetry, notify)
		}
	}
}

func affectsPeers(old, now *corev1.Node) bool {
	moved := peerOf(old) != peerOf(now) || secondaryIPOf(old) != secondaryIPOf(now)
	return moved || overlayOf(old) != overlayOf(now) || hasClientTunnel(old) != hasClientTunnel(now)
}

func hasClientTunnel(n *corev1.Node) bool { return nodefeatures.Level(n) >= level.NetworkSettings }

func (m *Manager) updatePeers(ctx context.Context, net *podnetwork.Network) error {
	nodes := m.cfg.Nodes.List()
	self, isRegistered := m.cfg.Nodes.Get("", m.cfg.NodeName)
	var errs []error
	if isRegistered { // Otherwise the agent registers the Node again.
		errs = append(errs, m.overlay.publish(ctx, self, nodes))
	}
	net.Trust(m.cfg.traffic().Trusted)
	net.GuardHealthPorts(healthPortsOf(m.cfg.Services.List()))
	if m.overlay.encryption != nil {
		errs = append(errs, m.updateEncryptedPeers(ctx, net, self, nodes))
	} else {
		errs = append(errs, m.applyPeers(ctx, net, plainPeers(nodes, m.cfg.NodeName, m.podCIDR, m.cfg.Plan, m.cfg.Overlay)))
	}
	if fault := m.overlay.findUnencrypted(nodes); fault != m.overlay.Unencrypted() {
		m.overlay.unencrypted.Store(&fault)
		wait.Notify(m.monitor.healthChanged)
	}
	return errors.Join(errs...)
}

// applyPeers uses no client tunnel while the cluster can be rolled back, because that would end the tunnel's connections.
// The servers name no overlay until then.
func (m *Manager) applyPeers(ctx context.Context, net *podnetwork.Network, peers []podnetwork.Peer) error {
	if m.cfg.traffic().Overlay == "" {
		for i := range peers {
			peers[i].HasClientTunnel = false
		}
	}
	return net.SyncPeers(ctx, peers)
}

// plainPeers returns the peers of a node without encryption. A node can choose its pod CIDR when it registers, so it
// gets no route for a CIDR that overlaps this node's or an older node's.
func plainPeers(nodes []*corev1.Node, self string, own netip.Prefix, plan clusternetwork.Plan, overlay string) (peers []podnetwork.Peer) {
	cidrs := cidrClaims{}
	cidrs.claim(own)
	for _, n := range slices.SortedFunc(slices.Values(nodes), access.CompareSeniority) {
		p, ok := completePeer(n, plan)
		if !ok || n.Name == self || !cidrs.claim(p.PodCIDR) {
			continue
		}
		if state := overlayOf(n); state.Key == "" { // A node with a key adapts to this one.
			p.Overlay = commonOverlay(overlay, state.overlay)
		}
		peers = append(peers, p)
	}
	return peers
}

// cidrClaims maps each claimed CIDR to true, and each wider CIDR that contains a claimed one to false.
type cidrClaims map[netip.Prefix]bool

// claim adds a CIDR, unless it overlaps an earlier one.
func (c cidrClaims) claim(cidr netip.Prefix) bool {
	if _, overlaps := c[cidr.Masked()]; overlaps {
		return false
	}
	var wider []netip.Prefix
	for bits := cidr.Bits() - 1; bits >= 0; bits-- {
		parent := netip.PrefixFrom(cidr.Addr(), bits).Masked()
		if claimed, known := c[parent]; claimed {
			return false
		} else if known {
			break // No wider CIDR is claimed.
		}
		wider = append(wider, parent)
	}
	for _, parent := range wider {
		c[parent] = false
	}
	c[cidr.Masked()] = true
	return true
}

// completePeer adds the secondary IP family and the client tunnel to peerOf. It returns false until the node can have pods.
func completePeer(n *corev1.Node, plan clusternetwork.Plan) (podnetwork.Peer, bool) {
	p := peerOf(n)
	if !p.NodeIP.IsValid() || !p.PodCIDR.IsValid() {
		return p, false
	}
	p.Second, p.SecondIP = plan.SecondPart(p.PodCIDR), secondaryIPOf(n)
	p.HasClientTunnel, p.OtherAddresses = hasClientTunnel(n), otherAddressesOf(n)
	return p, true
}

// peerOf extracts a node's IP and pod CIDR. Either is zero if it is not known yet.
func peerOf(n *corev1.Node) podnetwork.Peer {
	p := podnetwork.Peer{Node: n.Name}
	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeInternalIP && !p.NodeIP.IsValid() {
			p.NodeIP, _ = netip.ParseAddr(a.Address)
		}
	}
	p.PodCIDR, _ = netip.ParsePrefix(n.Spec.PodCIDR)
	return p
}

// ReadyPeers returns up to limit other ready nodes that run this agent. They follow self in the
// order of names, so that each node chooses different ones.
func ReadyPeers(nodes []*corev1.Node, self string, limit int) []podnetwork.Peer {
	var peers []podnetwork.Peer
	for _, n := range nodes {
		if p := peerOf(n); n.Name != self && node.IsReady(n) && p.PodCIDR.IsValid() && version.IsMuster(n.Status.NodeInfo.KubeletVersion) {
			peers = append(peers, p)
		}
	}
	slices.SortFunc(peers, func(x, y podnetwork.Peer) int {
		return cmp.Or(cmp.Compare(rank(x.Node < self), rank(y.Node < self)), cmp.Compare(x.Node, y.Node))
	})
	return peers[:min(len(peers), limit)]
}

// secondaryIPOf returns a node's address in the secondary IP family, or the zero address.
func secondaryIPOf(n *corev1.Node) netip.Addr {
	first := peerOf(n).NodeIP
	for _, a := range n.Status.Addresses {
		if ip, err := netip.ParseAddr(a.Address); err == nil && a.Type == corev1.NodeInternalIP && ip.Is6() != first.Is6() {
			return ip
		}
	}
	return netip.Addr{}
}
