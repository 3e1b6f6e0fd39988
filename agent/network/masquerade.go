package network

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

// ensureMasquerade rewrites the tables in one transaction. Pod traffic that leaves the cluster gets the
// node's address, and traffic between pods keeps its source.
func (n *Network) ensureMasquerade() error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	for _, r := range n.ranges() {
		n.masquerade(conn, nftFamily(r.PodCIDR.Addr()), r.PodCIDR, r.ClusterCIDR)
	}
	if !n.hasIPv4() {
		return conn.Flush()
	}
	guarded := recreateTable(conn, &nftables.Table{Name: loopbackTable, Family: nftables.TableFamilyIPv4})
	reg := nft.Reg(0)
	guard := conn.AddChain(&nftables.Chain{Name: loopbackChain, Table: guarded, Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityRaw})
	conn.AddRule(&nftables.Rule{Table: guarded, Chain: guard, Exprs: nft.Exprs(
		nft.InNot(reg, "lo"), nft.DestAddr(reg), nft.In(reg, loopback), []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}})})
	if err := conn.Flush(); err != nil {
		return err
	}
	return n.cfg.Sysctls.Set("net/ipv4/conf/" + n.cfg.Bridge + "/route_localnet=1")
}

// hasIPv4 reports whether pods have IPv4 addresses. Only IPv4 loopback traffic can be forwarded to pods.
func (n *Network) hasIPv4() bool { return n.cfg.PodCIDR.Addr().Is4() || n.isDualStack() }

// recreateTable replaces any existing table of the same name with an empty one.
func recreateTable(conn *nftables.Conn, t *nftables.Table) *nftables.Table {
	conn.AddTable(t) // so that the next line never fails
	conn.DelTable(t)
	return conn.AddTable(t)
}

func (n *Network) masquerade(conn *nftables.Conn, f nft.Family, pods, cluster netip.Prefix) {
	table := recreateTable(conn, &nftables.Table{Name: masqueradeTable, Family: f.Table})
	chain := conn.AddChain(&nftables.Chain{Name: masqueradeChain, Table: table, Type: nftables.ChainTypeNAT,
		Hooknum: nftables.ChainHookPostrouting, Priority: nftables.ChainPriorityNATSource})
	reg := nft.Reg(0)
	conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: nft.Exprs(
		f.SourceAddr(reg), nft.In(reg, pods),
		f.DestAddr(reg), nft.NotIn(reg, cluster),
		nft.OutNot(reg, n.cfg.Bridge), nft.Masquerade())})
}

// hasMasquerade reports whether the tables still have their rules.
func (n *Network) hasMasquerade() bool {
	conn, err := nftables.New()
	if err != nil {
		return false
	}
	has := func(family nftables.TableFamily, name, chain string) bool {
		table := &nftables.Table{Name: name, Family: family}
		rules, err := conn.GetRules(table, &nftables.Chain{Name: chain, Table: table})
		return err == nil && len(rules) > 0
	}
	if n.hasIPv4() && !(has(nftables.TableFamilyIPv4, masqueradeTable, masqueradeChain) && has(nftables.TableFamilyIPv4, loopbackTable, loopbackChain)) {
		return false
	}
	return n.hasIPv4() && !n.isDualStack() || has(nftables.TableFamilyIPv6, masqueradeTable, masqueradeChain)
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
