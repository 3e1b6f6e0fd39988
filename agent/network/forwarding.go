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
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// keepForwarding maintains the rules that pass Docker's DROP policy. It needs no server. Call it before anything
// is written to the network's directory, whose absence identifies a new node.
func (m *Manager) keepForwarding(ctx context.Context, group *errgroup.Group) {
	_, err := os.Stat(networkDir(m.cfg.DataDir))
	f := forwarder{cfg: m.cfg, isNew: errors.Is(err, fs.ErrNotExist) && !HasPlugins(m.cfg.DataDir)}
	isRouted := m.cfg.Overlay == clusternetwork.OverlayRoutes || m.cfg.Overlay == clusternetwork.OverlayWireGuard
	changes := m.repairs.kernel.Subscribe(forward.NodeChain, func(e watch.Event) bool {
		return watch.Tables("filter")(e) || (isRouted && e.Kind == watch.RouteDeleted)
	})
	m.repairs.forwarding = changes
	sync := func() error { return f.sync(ctx) }
	_ = sync() // The loop starts with another attempt, which is logged and retried.
	group.Go(func() error {
		forward.Notify(ctx, m.cfg.DataDir, changes.Trigger)
		return nil
	})
	group.Go(func() error {
		defer m.cfg.Nodes.OnChange(func(old, now *corev1.Node) {
			if isRouted && !slices.Equal(f.routedAddresses(old), f.routedAddresses(now)) {
				changes.Trigger()
			}
		})()
		changes.Trigger()
		changes.Run(ctx, sync)
		return nil
	})
}

// forwarder writes the forwarding rules for pod traffic.
type forwarder struct {
	cfg   *Config
	isNew bool // the node has never had a pod network
}

func (f forwarder) sync(ctx context.Context) error {
	scope, scopeErr := f.scope(ctx)
	peers, err := f.routedPeers()
	if err != nil {
		return err
	}
	if f.cfg.CNIDir == "" {
		peers = append(peers, f.cfg.traffic().Trusted...)
	}
	changed, err := forward.Sync(ctx, forward.NodeChain, func(t ruleset.Table) []forward.Rule {
		for _, cidr := range f.cfg.Plan.PodCIDRs() {
			if t.Filters(cidr.Addr()) && scope != forward.None && !f.cfg.Options.NoForwardRules {
				return forward.Traffic{PodCIDR: cidr, Peers: peers, Plugins: f.cfg.CNIDir != "", External: scope == forward.All}.Rules()
			}
		}
		return nil
	})
	for _, table := range changed {
		f.cfg.Logger.Info("updated the forwarding rules for pods", "table", table, "chain", forward.NodeChain)
	}
	return errors.Join(scopeErr, err)
}

// scope decides the scope once, at the first start of a version that adds the rules. Deciding again would
// cut off the pods when the administrator adds an unrelated rule.
func (f forwarder) scope(ctx context.Context) (forward.Scope, error) {
	scope, err := forward.LoadScope(f.cfg.DataDir)
	if !errors.Is(err, fs.ErrNotExist) {
		return scope, err
	}
	scope = forward.All
	if !f.isNew {
		tables, err := ruleset.Read(ctx)
		if err != nil {
			return forward.None, err
		}
		scope = forward.Inherit(tables, f.cfg.Plan.PodCIDRs())
	}
	if scope != forward.All {
		f.cfg.Logger.Warn("the FORWARD chain's DROP policy may be your firewall's, so its closed ports stay closed; run `muster firewall`",
			"chain", "FORWARD")
	}
	return scope, durable.ReplaceFile(forward.ScopeFile(f.cfg.DataDir), []byte(scope+"\n"), 0o600)
}

// routedPeers returns the nodes that send to this node's pods without a tunnel. The kernel knows them while no server responds.
func (f forwarder) routedPeers() (peers []netip.Prefix, err error) {
	if f.cfg.Overlay != clusternetwork.OverlayRoutes && f.cfg.Overlay != clusternetwork.OverlayWireGuard {
		return nil, nil
	}
	addresses, err := podnetwork.RoutedPeers()
	for _, n := range f.cfg.Nodes.List() {
		addresses = append(addresses, f.routedAddresses(n)...)
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	for _, a := range slices.Compact(addresses) {
		peers = append(peers, netip.PrefixFrom(a, a.BitLen()))
	}
	return peers, err
}

// routedAddresses returns the addresses of another node, if it is reached without a tunnel.
func (f forwarder) routedAddresses(n *corev1.Node) []netip.Addr {
	if n == nil || n.Name == f.cfg.NodeName || (f.cfg.Overlay != clusternetwork.OverlayRoutes && overlayOf(n).overlay != clusternetwork.OverlayRoutes) {
		return nil
	}
	return slices.DeleteFunc([]netip.Addr{peerOf(n).NodeIP, secondaryIPOf(n)}, func(a netip.Addr) bool { return !a.IsGlobalUnicast() })
}
