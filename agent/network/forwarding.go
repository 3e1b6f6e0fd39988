package network

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"slices"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/forward"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/ruleset"
	"github.com/musterhq/muster/agent/network/watch"
	"github.com/musterhq/muster/internal/linux/durable"
)

// keepForwarding maintains the rules that pass Docker's DROP policy. It needs no server. Call it before anything
// is written to the network's directory, whose absence identifies a new node.
func (m *Manager) keepForwarding(ctx context.Context, group *errgroup.Group) {
	_, err := os.Stat(networkDir(m.cfg.DataDir))
	isNew := errors.Is(err, fs.ErrNotExist) && !HasPlugins(m.cfg.DataDir)
	isRouted := m.cfg.Overlay == podnetwork.OverlayRoutes || m.cfg.Overlay == podnetwork.OverlayWireGuard
	changes := m.kernel.Subscribe(forward.NodeChain, func(e watch.Event) bool {
		return watch.Tables("filter")(e) || isRouted && e.Kind == watch.RouteDeleted
	})
	sync := func() error { return m.syncForwarding(ctx, isNew) }
	_ = sync() // The loop starts with another attempt, which is logged and retried.
	group.Go(func() error {
		forward.Notify(ctx, m.cfg.DataDir, changes.Trigger)
		return nil
	})
	group.Go(func() error {
		defer m.cfg.Nodes.OnChange(func(old, now *corev1.Node) {
			if isRouted && !slices.Equal(m.routedAddresses(old), m.routedAddresses(now)) {
				changes.Trigger()
			}
		})()
		changes.Trigger()
		changes.Run(ctx, sync)
		return nil
	})
}

func (m *Manager) syncForwarding(ctx context.Context, isNew bool) error {
	scope, scopeErr := m.forwardingScope(ctx, isNew)
	peers, err := m.routedPeers()
	if err != nil {
		return err
	}
	changed, err := forward.Sync(ctx, forward.NodeChain, func(t ruleset.Table) []forward.Rule {
		for _, cidr := range m.cfg.Plan.PodCIDRs() {
			if t.Filters(cidr.Addr()) && scope != forward.None && !m.cfg.Options.NoForwardRules {
				return forward.Traffic{PodCIDR: cidr, Peers: peers, Plugins: m.cfg.CNIDir != "", External: scope == forward.All}.Rules()
			}
		}
		return nil
	})
	for _, table := range changed {
		m.cfg.Logger.Info("updated the forwarding rules for pods", "table", table, "chain", forward.NodeChain)
	}
	return errors.Join(scopeErr, err)
}

// forwardingScope decides the scope once, at the first start of a version that adds the rules. Deciding again would
// cut off the pods when the administrator adds an unrelated rule.
func (m *Manager) forwardingScope(ctx context.Context, isNew bool) (forward.Scope, error) {
	scope, err := forward.LoadScope(m.cfg.DataDir)
	if !errors.Is(err, fs.ErrNotExist) {
		return scope, err
	}
	if scope = forward.All; !isNew {
		tables, err := ruleset.Read(ctx)
		if err != nil {
			return forward.None, err
		}
		scope = forward.Inherit(tables, m.cfg.Plan.PodCIDRs())
	}
	if scope != forward.All {
		m.cfg.Logger.Warn("the FORWARD chain's DROP policy may be your firewall's, so its closed ports stay closed; run `muster firewall`",
			"chain", "FORWARD")
	}
	return scope, durable.ReplaceFile(forward.ScopeFile(m.cfg.DataDir), []byte(scope+"\n"), 0o600)
}

// routedPeers returns the nodes that send to this node's pods without a tunnel. The kernel knows them while no server responds.
func (m *Manager) routedPeers() (peers []netip.Prefix, err error) {
	if m.cfg.Overlay != podnetwork.OverlayRoutes && m.cfg.Overlay != podnetwork.OverlayWireGuard {
		return nil, nil
	}
	addresses, err := podnetwork.RoutedPeers()
	for _, n := range m.cfg.Nodes.List() {
		addresses = append(addresses, m.routedAddresses(n)...)
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	for _, a := range slices.Compact(addresses) {
		peers = append(peers, netip.PrefixFrom(a, a.BitLen()))
	}
	return peers, err
}

// routedAddresses returns the addresses of another node, if it is reached without a tunnel.
func (m *Manager) routedAddresses(n *corev1.Node) []netip.Addr {
	if n == nil || n.Name == m.cfg.NodeName || m.cfg.Overlay != podnetwork.OverlayRoutes && overlayOf(n).overlay != podnetwork.OverlayRoutes {
		return nil
	}
	return slices.DeleteFunc([]netip.Addr{peerOf(n).NodeIP, secondaryIPOf(n)}, func(a netip.Addr) bool { return !a.IsGlobalUnicast() })
}
