package dns

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/watch"
)

// While the agent is stopped, the kernel sends DNS queries to other nodes. Two nftables tables do
// that. The failover table outlives the agent, and translates the DNS address to a peer's. The
// local table takes precedence and keeps queries on this node. It is owned by a netlink socket, so
// the kernel deletes it when the agent exits, even after kill -9.

const (
	// peerPort is where a node accepts other nodes' queries, on its address in the pod network.
	peerPort = 10053
	// MaxPeers is how many nodes share the queries of a node whose agent is stopped.
	MaxPeers = 3
)

// Both priorities precede the Service rules.
var (
	localPriority    = new(*nftables.ChainPriorityNATDest - 20)
	failoverPriority = new(*nftables.ChainPriorityNATDest - 19)
)

// writeFailoverTable replaces the failover table. Without peers, queries remain unanswered while
// the agent is stopped.
func writeFailoverTable(name string, address netip.Addr, peers []netip.Addr, watcher *watch.Watcher) error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	f, reg, self := nft.FamilyOf(address), nft.Reg(0), netip.PrefixFrom(address, address.BitLen())
	t := &nftables.Table{Name: name, Family: f.Table}
	conn.AddTable(t) // so that the next line never fails
	conn.DelTable(t)
	conn.AddTable(t)

	// Resolvers give up immediately after "port unreachable". Without it, they retry after some
	// seconds, when the agent may have restarted. The chain follows NAT, to see peers' errors too.
	icmp, unreachable := byte(unix.IPPROTO_ICMP), byte(3)
	if address.Is6() {
		icmp, unreachable = unix.IPPROTO_ICMPV6, 1
	}
	addChain(conn, &nftables.Chain{Name: "errors", Table: t, Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookPostrouting, Priority: new(*nftables.ChainPriorityNATSource + 10),
	}, nft.Exprs(f.SourceAddr(reg), nft.In(reg, self), nft.Protocol(reg), nft.Equal(reg, icmp),
		[]expr.Any{&expr.Payload{DestRegister: reg, Base: expr.PayloadBaseTransportHeader, Len: 1}}, nft.Equal(reg, unreachable),
		[]expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}}))
	if len(peers) == 0 {
		return watcher.Quietly(conn.Flush)
	}

	var rules [][]expr.Any
	for _, query := range toPort(53) {
		for i, peer := range peers {
			rules = append(rules, nft.Exprs(f.DestAddr(reg), nft.In(reg, self), query,
				[]expr.Any{&expr.Numgen{Register: reg, Modulus: uint32(len(peers) - i), Type: unix.NFT_NG_RANDOM}}, nft.Equal(reg, 0, 0, 0, 0),
				dnat(netip.AddrPortFrom(peer, peerPort))))
		}
	}
	addNATChain(conn, t, "prerouting", nftables.ChainHookPrerouting, failoverPriority, rules...)
	addNATChain(conn, t, "output", nftables.ChainHookOutput, failoverPriority, rules...)
	// Programs on the node send from the DNS address itself, which the peer has too.
	addNATChain(conn, t, "postrouting", nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource,
		nft.Exprs(nft.Translated(reg), f.SourceAddr(reg), nft.In(reg, self), nft.Masquerade()))
	return watcher.Quietly(conn.Flush)
}

// holdLocalTable creates the local table, which exists until release is called or the process
// exits. The table also accepts peers' queries at this node's addresses within pods.
func holdLocalTable(name string, address netip.Addr, pods netip.Prefix) (release func() error, err error) {
	f, reg := nft.FamilyOf(address), nft.Reg(0)
	t := &nftables.Table{Name: name + "-local", Family: f.Table, Flags: nftables.TableFlagOwner} // The flag requires Linux 5.12.
	conn, err := dialOwner()
	if err != nil {
		return nil, err
	}
	conn.CreateTable(t)
	if err := conn.Flush(); err != nil {
		return nil, errors.Join(err, conn.CloseLasting())
	}
	// A translation to the same address ends NAT for the connection, which skips the failover table.
	var stay, fromPeers [][]expr.Any
	local := dnat(netip.AddrPortFrom(address, 53))
	for _, query := range toPort(53) {
		stay = append(stay, nft.Exprs(f.DestAddr(reg), nft.In(reg, netip.PrefixFrom(address, address.BitLen())), query, local))
	}
	for _, query := range toPort(peerPort) {
		fromPeers = append(fromPeers, nft.Exprs(query, f.DestAddr(reg), nft.In(reg, pods), nft.DestLocal(reg), local))
	}
	addNATChain(conn, t, "prerouting", nftables.ChainHookPrerouting, localPriority, append(fromPeers, stay...)...)
	addNATChain(conn, t, "output", nftables.ChainHookOutput, localPriority, stay...)
	if err := conn.Flush(); err != nil {
		return nil, errors.Join(err, conn.CloseLasting())
	}
	return conn.CloseLasting, nil
}

// dialOwner opens the socket that owns the local table. The kernel identifies an owner by its port
// ID, and gives the process ID to one socket after another. If this socket had it, the delayed
// cleanup of the previous socket would delete the table. Other port IDs are random.
func dialOwner() (*nftables.Conn, error) {
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return nil, err
	}
	id, _ := conn.GetPortID() // It fails only if it must open a socket.
	if id != uint32(os.Getpid()) {
		return conn, nil
	}
	defer func() { _ = conn.CloseLasting() }() // Until then, it occupies the process ID.
	return dialOwner()
}

// toPort returns two matches for a destination port: one for UDP and one for TCP.
func toPort(port uint16) (matches [][]expr.Any) {
	reg := nft.Reg(0)
	for _, protocol := range []byte{unix.IPPROTO_UDP, unix.IPPROTO_TCP} {
		matches = append(matches, nft.Exprs(nft.Protocol(reg), nft.Equal(reg, protocol), nft.DestPort(reg), nft.Equal(reg, byte(port>>8), byte(port))))
	}
	return matches
}

func dnat(to netip.AddrPort) []expr.Any {
	address, port := nft.Reg(0), nft.Reg(4)
	return []expr.Any{
		&expr.Immediate{Register: address, Data: to.Addr().AsSlice()},
		&expr.Immediate{Register: port, Data: binary.BigEndian.AppendUint16(nil, to.Port())},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: nft.FamilyOf(to.Addr()).NAT, RegAddrMin: address, RegProtoMin: port},
	}
}

func addNATChain(conn *nftables.Conn, t *nftables.Table, name string, hook *nftables.ChainHook, priority *nftables.ChainPriority, rules ...[]expr.Any) {
	addChain(conn, &nftables.Chain{Name: name, Table: t, Type: nftables.ChainTypeNAT, Hooknum: hook, Priority: priority}, rules...)
}

func addChain(conn *nftables.Conn, chain *nftables.Chain, rules ...[]expr.Any) {
	conn.AddChain(chain)
	for _, rule := range rules {
		conn.AddRule(&nftables.Rule{Table: chain.Table, Chain: chain, Exprs: rule})
	}
}

func hasTable(name string, address netip.Addr) bool { return nft.FamilyOf(address).HasRules(name) }

func removeTable(name string) error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	for _, family := range []nftables.TableFamily{nftables.TableFamilyIPv4, nftables.TableFamilyIPv6} {
		conn.DelTable(&nftables.Table{Name: name, Family: family})
		if err := conn.Flush(); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("delete table %s: %w", name, err)
		}
	}
	return nil
}
