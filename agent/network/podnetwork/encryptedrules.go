package podnetwork

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/model/nodelink"
)

const (
	encryptionTable = "muster-wireguard"
	// setNodes holds the addresses of other nodes that are reached through WireGuard.
	setNodes = "nodes"
	// The chains that set nodeMark.
	chainSelect = "select"
	chainMark   = "encrypt"
	// The range of the API server's TCP ports.
	firstServerPort, lastServerPort = 6442, 6444
	// serverMSS keeps their packets within WireGuard's 1400 bytes, in either IP family.
	serverMSS = 1340
)

var afterDNAT = new(*nftables.ChainPriorityNATDest + 10)

// applyEncryptionRules writes the table of each IP family, and repairs it if another program has changed it.
func (n *Network) applyEncryptionRules(nodes map[netip.Addr]bool) error {
	for _, r := range n.ranges() {
		f := nft.FamilyOf(r.PodCIDR.Addr())
		t, err := n.table(f, encryptionTable, &nftables.Set{Name: setNodes, KeyType: f.Address})
		if err != nil {
			return err
		}
		elements := nft.Elements{}
		for a := range nodes {
			if a.Is6() == r.PodCIDR.Addr().Is6() {
				elements[nft.AddrKey(a)] = ""
			}
		}
		mss := mssOf(n.mtu, r.PodCIDR)
		content := nft.Content{Key: fmt.Sprint(mss), Chains: n.encryptionChains(t, r, mss), Elements: map[string]nft.Elements{setNodes: elements}}
		if err := t.Apply(content); err != nil {
			return err
		}
	}
	return nil
}

// mssOf returns the largest TCP segment that fits into an MTU, in the IP family of a CIDR.
func mssOf(mtu int, like netip.Prefix) uint16 {
	const headers4, headers6 = 40, 60
	if like.Addr().Is6() {
		return uint16(mtu - headers6)
	}
	return uint16(mtu - headers4)
}

func (n *Network) encryptionChains(t *nft.Table, r Ranges, mss uint16) chains {
	out := serverChains()
	f, reg := nft.FamilyOf(r.PodCIDR.Addr()), nft.Reg(0)
	drop, accept := nft.Drop(), nft.Accept()
	from := func(p netip.Prefix) []expr.Any { return nft.Exprs(f.SourceAddr(reg), nft.In(reg, p)) }
	notFromOwnPods := nft.Exprs(f.SourceAddr(reg), nft.NotIn(reg, r.PodCIDR))
	toNode := nft.Exprs(f.DestAddr(reg), nft.Member(reg, t.Set(setNodes)))
	toWireGuard := nft.OutIs(reg, wireguard.Interface)

	// Select pod and Service traffic, and not the host's. IPVS forwards through the output hook.
	out.hook("prerouting", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, afterDNAT, nft.Exprs(toNode, nft.Goto(chainSelect)))
	out.add(chainSelect, nft.Exprs(from(r.PodCIDR), nft.Goto(chainMark)), nft.Exprs(nft.Translated(reg), nft.Goto(chainMark)))
	// IPVS does not set the status "dnat", but the proxy marks the host's packets to Services for masquerading.
	out.hook("output", nftables.ChainTypeRoute, nftables.ChainHookOutput, afterDNAT,
		nft.Exprs(toNode, nft.Original(reg), nft.Translated(reg), nft.Goto(chainMark)),
		nft.Exprs(toNode, nft.Original(reg), nft.HasMark(reg), nft.Goto(chainMark)),
		nft.Exprs(toNode, notFromOwnPods, nft.SourceLocal(reg), accept), nft.Exprs(toNode, nft.Goto(chainMark)))
	mark := [][]expr.Any{
		// A reply returns the way that the request came, which is WireGuard only for a request to a pod IP.
		nft.Exprs(nft.Reply(reg), nft.ConnectionDest(reg, false), nft.Outside(reg, r.PodCIDR), accept),
	}
	if n.cfg.NodeIP.Is6() == r.PodCIDR.Addr().Is6() {
		// This connection is older than the switch to WireGuard. The kernel would drop it on another interface.
		mark = append(mark, nft.Exprs(nft.Original(reg), nft.ConnectionDest(reg, true), nft.Equal(reg, n.cfg.NodeIP.AsSlice()...), accept))
	}
	out.add(chainMark, append(mark, nft.SetMarkBits(reg, nodeMark))...)

	// Peers accept only this node's pod CIDR as a source. And a pod on a third node must reply through this node.
	out.hook("nat-postrouting", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource,
		nft.Exprs(toWireGuard, notFromOwnPods, nft.ClearMark(reg), nft.Masquerade()),
		nft.Exprs(from(r.ClusterCIDR), notFromOwnPods, nft.OutNot(reg, n.cfg.Bridge), nft.ClearMark(reg), nft.Masquerade()))

	// A peer controls its endpoint. If the endpoint is routed into WireGuard, each packet is encrypted endlessly.
	encrypted := nft.Exprs(nft.Protocol(reg), nft.Equal(reg, unix.IPPROTO_UDP), nft.SourcePort(reg), nft.Equal(reg, binaryutil.BigEndian.PutUint16(nodelink.WireGuardPort)...), nft.SourceLocal(reg))
	out.hook("postrouting", nftables.ChainTypeFilter, nftables.ChainHookPostrouting, nftables.ChainPriorityMangle,
		nft.Exprs(toWireGuard, encrypted, drop),
		nft.Exprs(toWireGuard, nft.ClampMSS(reg, mss)),
		nft.Exprs(nft.HasMarkBits(reg, nodeMark), nft.OutNot(reg, wireguard.Interface), toNode, drop)) // The route is missing.
	return out
}

// serverChains clamp the MSS of connections to the servers, in both directions. They take the same paths as
// WireGuard, on which path MTU discovery may fail.
func serverChains() chains {
	reg, port := nft.Reg(0), binaryutil.BigEndian.PutUint16
	inRange := []expr.Any{&expr.Range{Op: expr.CmpOpEq, Register: reg, FromData: port(firstServerPort), ToData: port(lastServerPort)}}
	out := chains{}
	add := func(name string, hook *nftables.ChainHook, notLoopback []expr.Any) {
		out.hook(name, nftables.ChainTypeFilter, hook, nftables.ChainPriorityMangle,
			nft.Exprs(nft.SourcePort(reg), inRange, notLoopback, nft.ClampMSS(reg, serverMSS)),
			nft.Exprs(nft.DestPort(reg), inRange, notLoopback, nft.ClampMSS(reg, serverMSS)))
	}
	add("servers-input", nftables.ChainHookInput, nft.InNot(reg, "lo"))
	add("servers-output", nftables.ChainHookOutput, nft.OutNot(reg, "lo"))
	return out
}

// ClampServerConnections prepares a node with WireGuard for its first connection to a server, which precedes
// Setup. It does nothing if the node's rules exist.
func ClampServerConnections(nodeIP netip.Addr, logger *slog.Logger) error {
	f := nft.FamilyOf(nodeIP)
	if f.HasTable(encryptionTable) {
		return nil
	}
	t, err := nft.NewTableOf(f.Table, encryptionTable, logger)
	if err != nil {
		return err
	}
	return t.Apply(nft.Content{Chains: serverChains()})
}

func removeEncryptionRules() error {
	var errs []error
	for _, f := range []nft.Family{nft.IPv4, nft.IPv6} {
		if !f.HasTable(encryptionTable) {
			continue
		}
		conn, err := nftables.New()
		if err == nil {
			conn.DelTable(&nftables.Table{Name: encryptionTable, Family: f.Table})
			err = conn.Flush()
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
