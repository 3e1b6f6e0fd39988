package podnetwork

import (
	"errors"
	"net/netip"
	"os"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/musterhq/muster/agent/network/nft"
)

const (
	masqueradeTable = "muster-network"
	masqueradeChain = "postrouting"
	// The loopback filter has a separate table. After a rollback, older versions replace the masquerade table
	// but leave route_localnet enabled, so the filter must survive.
	loopbackTable = "muster-loopback"
	loopbackChain = "prerouting"
)

// loopback must be dropped when it arrives from the network. route_localnet is enabled on the bridge so that
// host clients reach host ports on 127.0.0.1, and pods must not be able to exploit that.
var loopback = netip.MustParsePrefix("127.0.0.0/8")

// ensureMasquerade writes the tables, or repairs them. Pod traffic that leaves the cluster gets the node's
// address, and traffic between pods keeps its source.
func (n *Network) ensureMasquerade() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	reg := nft.Reg(0)
	for _, r := range n.ranges() {
		f := nft.FamilyOf(r.PodCIDR.Addr())
		chain := &nftables.Chain{Name: masqueradeChain, Type: nftables.ChainTypeNAT,
			Hooknum: nftables.ChainHookPostrouting, Priority: nftables.ChainPriorityNATSource}
		rule := nft.Exprs(f.SourceAddr(reg), nft.In(reg, r.PodCIDR), f.DestAddr(reg), nft.NotIn(reg, r.ClusterCIDR),
			nft.OutNot(reg, n.cfg.Bridge), nft.Masquerade())
		if err := n.applyRule(f, masqueradeTable, chain, rule); err != nil {
			return err
		}
	}
	if !n.hasIPv4() {
		return nil
	}
	guard := &nftables.Chain{Name: loopbackChain, Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityRaw}
	rule := nft.Exprs(nft.InNot(reg, "lo"), nft.DestAddr(reg), nft.In(reg, loopback), []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}})
	if err := n.applyRule(nft.IPv4, loopbackTable, guard, rule); err != nil {
		return err
	}
	return n.cfg.Sysctls.Set("net/ipv4/conf/" + n.cfg.Bridge + "/route_localnet=1")
}

// hasIPv4 reports whether pods have IPv4 addresses. Only IPv4 loopback traffic can be forwarded to pods.
func (n *Network) hasIPv4() bool { return n.cfg.PodCIDR.Addr().Is4() || n.isDualStack() }

// applyRule makes a table hold one chain with one rule.
func (n *Network) applyRule(f nft.Family, table string, chain *nftables.Chain, rule []expr.Any) error {
	t, err := n.table(f, table)
	if err != nil {
		return err
	}
	return t.Apply(nft.Content{Chains: map[string]nft.Chain{chain.Name: {Chain: chain, Rules: [][]expr.Any{rule}}}})
}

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

func removeMasquerade() error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	for _, table := range []*nftables.Table{
		{Name: masqueradeTable, Family: nftables.TableFamilyIPv4}, {Name: loopbackTable, Family: nftables.TableFamilyIPv4},
		{Name: masqueradeTable, Family: nftables.TableFamilyIPv6},
	} {
		conn.AddTable(table)
		conn.DelTable(table)
	}
	if err := conn.Flush(); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
