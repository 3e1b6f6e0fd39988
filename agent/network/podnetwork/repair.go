package podnetwork

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/watch"
	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/linux/netlist"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// Repair restores everything that Setup, ServeRanges and SyncPeers have written, and reconnects the tracked pods.
// If nothing is wrong, it causes no event that Affected selects.
func (n *Network) Repair(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := errors.Join(n.ensureRules(), n.ensureDevices(), n.restorePeers(), n.reconnectPods()); err != nil {
		return fmt.Errorf("repair network: %w", err)
	}
	return nil
}

func (n *Network) restorePeers() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.peers == nil || n.bridge == 0 || (n.isEncrypted() && n.wireGuard == nil) {
		return nil // SyncPeers has not been called, or ensureDevices has never succeeded.
	}
	return n.applyPeers()
}

// Affected selects the events after which Repair is due. It takes no lock.
func (n *Network) Affected(e watch.Event) bool {
	own := e.On(n.cfg.Bridge, vxlanDevice, wireguard.Interface, ClientsDevice)
	underlay := int(n.underlay.Load())
	onUnderlay := underlay != 0 && (e.Link.Index == underlay || e.Before.Index == underlay)
	switch e.Kind {
	case watch.TableChanged:
		return slices.Contains([]string{networkTable, loopbackTable, sourceTable, encryptionTable}, e.Table)
	case watch.LinkChanged:
		return own || onUnderlay || n.disconnects(e)
	case watch.AddressAdded: // The routes through the underlay were deleted with its address.
		return e.Address == n.cfg.NodeIP || (onUnderlay && n.cfg.Overlay == clusternetwork.OverlayRoutes)
	case watch.AddressDeleted:
		return own
	case watch.RouteDeleted:
		return own || e.Protocol == routeProtocol
	case watch.RouteReplaced:
		return e.Protocol != routeProtocol && slices.ContainsFunc(n.ranges(), func(r Ranges) bool {
			return r.ClusterCIDR.Contains(e.Address) || r.ServiceCIDR.Contains(e.Address)
		})
	case watch.RuleDeleted:
		return true
	case watch.NeighbourDeleted:
		return e.On(vxlanDevice, ClientsDevice)
	case watch.SettingChanged:
		return own || e.Link.Name == ""
	}
	return false
}

// ensureBridgeRoute restores the route to the node's pod CIDR, which the kernel adds with the bridge's address.
func (n *Network) ensureBridgeRoute(r Ranges) error {
	const metric6 = 256
	route := &netlink.Route{LinkIndex: n.bridge, Dst: ipNet(r.PodCIDR), Protocol: unix.RTPROT_KERNEL, Priority: metric6}
	if r.PodCIDR.Addr().Is4() {
		route.Priority, route.Scope, route.Src = 0, netlink.SCOPE_LINK, gatewayOf(r.PodCIDR).AsSlice()
	}
	if err := netlink.RouteAdd(route); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("add route to pod CIDR %s: %w", r.PodCIDR, err)
	}
	return nil
}

// State is what a later process needs to repair the network. The agent's checkpoint holds it as JSON.
type State struct {
	PodCIDR      netip.Prefix
	Second       Ranges
	ServiceCIDRs []netip.Prefix
	Peers        []Peer
	Pods         []Attachment
}

// State returns the current state.
func (n *Network) State() State {
	n.mu.Lock()
	defer n.mu.Unlock()
	return State{PodCIDR: n.cfg.PodCIDR, Second: n.cfg.Second, ServiceCIDRs: n.extraServiceCIDRs, Peers: n.peers, Pods: n.attachments()}
}

// Resume adopts the state of an earlier process, in place of Setup. It changes nothing in the kernel, and
// reports whether something is obviously missing there.
func (n *Network) Resume(s State) (damaged bool) {
	n.mu.Lock()
	n.extraServiceCIDRs, n.peers = s.ServiceCIDRs, s.Peers
	if n.isEncrypted() {
		n.privateKey = n.cfg.PrivateKey()
	}
	n.mu.Unlock()
	allocated := n.addresses.all()
	for _, a := range s.Pods {
		delete(allocated, a.UID)
		n.Track(a)
	}
	for uid := range allocated { // The pod was attached after the state was saved.
		n.Track(Attachment{UID: uid})
	}
	if underlay, err := deviceOf(n.cfg.NodeIP); err == nil {
		n.underlay.Store(int64(underlay.Attrs().Index))
	}
	wanted := []netip.Prefix{n.cfg.PodCIDR, n.cfg.ServiceCIDR.Masked()}
	for _, p := range s.Peers {
		wanted = append(wanted, p.PodCIDR)
	}
	return !hasRoutes(wanted) || !nft.FamilyOf(n.cfg.NodeIP).HasRules(networkTable)
}

// hasRoutes reports whether the main table has a route to each of the CIDRs, which are of one family.
func hasRoutes(cidrs []netip.Prefix) bool {
	routes, err := netlist.Routes(nil, familyOf(cidrs[0].Addr()))
	present := make(map[string]bool, len(routes))
	for _, r := range routes {
		present[r.Dst.String()] = true
	}
	return err == nil && !slices.ContainsFunc(cidrs, func(p netip.Prefix) bool { return !present[p.String()] })
}
