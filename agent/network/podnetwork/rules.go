package podnetwork

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/musterhq/muster/agent/network/nft"
)

const (
	// networkTable has the perimeter, the rules of the client tunnel, and masquerading. Every version replaces it when it
	// starts, so a rollback leaves no filter with an outdated list of nodes.
	networkTable = "muster-network"
	// The loopback filter has a separate table. After a rollback, older versions replace networkTable
	// but leave route_localnet enabled, so the filter must survive.
	loopbackTable = "muster-loopback"
)

// loopback must be dropped when it arrives from the network. route_localnet is enabled on the bridge so that
// host clients reach host ports on 127.0.0.1, and pods must not be able to exploit that.
var loopback = netip.MustParsePrefix("127.0.0.0/8")

// chains collects the chains of a table.
type chains map[string]nft.Chain

// add adds a chain that only other chains lead to.
func (c chains) add(name string, rules ...[]expr.Any) {
	c[name] = nft.Chain{Chain: &nftables.Chain{Name: name}, Rules: rules}
}

// hook adds a base chain.
func (c chains) hook(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority *nftables.ChainPriority, rules ...[]expr.Any) {
	c[name] = nft.Chain{Chain: &nftables.Chain{Name: name, Type: kind, Hooknum: hook, Priority: priority}, Rules: rules}
}

// ensureRules writes the tables that every overlay has, or repairs them.
func (n *Network) ensureRules() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return errors.Join(n.applyNetworkRules(), n.applyLoopbackFilter(), n.applySourceFilter())
}

// applyNetworkRules writes networkTable. The caller holds n.mu.
func (n *Network) applyNetworkRules() error {
	transit, err := n.findTransit()
	if err != nil {
		return err
	}
	for _, r := range n.ranges() {
		f := nft.FamilyOf(r.PodCIDR.Addr())
		isInherited := n.tables[nftables.Table{Name: networkTable, Family: f.Table}] == nil
		if n.peers == nil && isInherited && f.HasRules(networkTable) {
			continue // The previous process knew the peers, and this one would lock them out.
		}
		t, err := n.table(f, networkTable, slices.Concat(perimeterSets(f), clientSets(f))...)
		if err != nil {
			return err
		}
		content := nft.Content{Chains: chains{}, Elements: map[string]nft.Elements{}}
		p := n.perimeter(r, transit)
		p.addTo(content, t, n.peers)
		content.Elements[setHealthPorts] = healthPortElements(n.healthPorts)
		tunnel := n.clientTunnel()
		tunnel.addTo(content, t, r)
		n.addMasquerade(content.Chains, r)
		content.Key = fmt.Sprint(p, tunnel.mtu, len(tunnel.peers) > 0)
		if err := t.Apply(content); err != nil {
			return err
		}
	}
	return nil
}

// addMasquerade gives the node's address to pod traffic that leaves the cluster. Traffic between pods keeps its source.
func (n *Network) addMasquerade(c chains, r Ranges) {
	f, reg := nft.FamilyOf(r.PodCIDR.Addr()), nft.Reg(0)
	leaving := nft.Exprs(f.SourceAddr(reg), nft.In(reg, r.PodCIDR), f.DestAddr(reg), nft.NotIn(reg, r.ClusterCIDR), nft.OutNot(reg, n.cfg.Bridge))
	// Suppose that a process binds to the node's address. The pod's reply would bypass the tunnel, and the perimeter would drop it.
	tunnelled := nft.Exprs(nft.OutIs(reg, vxlanDevice), f.SourceAddr(reg), nft.NotIn(reg, r.ClusterCIDR), nft.ClearMark(reg))
	c.hook("postrouting", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource,
		nft.Exprs(leaving, nft.Masquerade()), nft.Exprs(tunnelled, nft.Masquerade()))
}

func (n *Network) applyLoopbackFilter() error {
	if !n.hasIPv4() {
		return nil
	}
	t, err := n.table(nft.IPv4, loopbackTable)
	if err != nil {
		return err
	}
	c, reg := chains{}, nft.Reg(0)
	c.hook("prerouting", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, nftables.ChainPriorityRaw,
		nft.Exprs(nft.InNot(reg, "lo"), nft.DestAddr(reg), nft.In(reg, loopback), nft.Drop()))
	return t.Apply(nft.Content{Chains: c})
}

// hasIPv4 reports whether pods have IPv4 addresses. Only IPv4 loopback traffic can be forwarded to pods.
func (n *Network) hasIPv4() bool { return n.cfg.PodCIDR.Addr().Is4() || n.isDualStack() }

// table returns one of the network's tables. The caller holds n.mu.
func (n *Network) table(f nft.Family, name string, sets ...*nftables.Set) (*nft.Table, error) {
	key := nftables.Table{Name: name, Family: f.Table}
	if t := n.tables[key]; t != nil {
		return t, nil
	}
	t, err := nft.NewTableOf(f.Table, name, n.logger, sets...)
	if err != nil {
		return nil, err
	}
	t.Share(n.cfg.Ledger)
	if n.tables == nil {
		n.tables = map[nftables.Table]*nft.Table{}
	}
	n.tables[key] = t
	return t, nil
}

func removeRules() error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	for _, table := range []*nftables.Table{
		{Name: networkTable, Family: nftables.TableFamilyIPv4}, {Name: loopbackTable, Family: nftables.TableFamilyIPv4},
		{Name: networkTable, Family: nftables.TableFamilyIPv6},
	} {
		conn.AddTable(table)
		conn.DelTable(table)
	}
	if err := conn.Flush(); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return removeSourceFilter()
}
