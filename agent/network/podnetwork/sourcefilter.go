package podnetwork

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// The source filter lets a pod send only from its own addresses, and only to the node. It is on the bridge, so it also
// stops frames that a pod with a raw socket sends to its neighbours. The interface group of a pod's veth encodes the
// pod's address, and the sets pair each possible group with its addresses. So a pod's start changes no table.
const (
	sourceTable = "muster-sources"
	// The sets are keyed by an interface group and an address.
	setMACs, setIPv4, setIPv6 = "macs", "ipv4", "ipv6"
	// setTargets has the last four bytes of the IPv6 address, in which the addresses of a node's pods differ.
	setTargets = "targets"
	// A guarded veth has groupPrefix in the bits of groupMask, and the end of its pod's primary address in the others.
	groupPrefix, groupMask = 0x4d000000, 0xff000000
	// blockBits is the number of host bits in a block of addresses that the sets cover together.
	blockBits = 8
)

// bridgeFamily has only what Network.table needs.
var bridgeFamily = nft.Family{Table: nftables.TableFamilyBridge}

// bridgeFilterPriority is NF_BR_PRI_FILTER_BRIDGED, which precedes br_netfilter.
var bridgeFilterPriority = nftables.ChainPriorityRef(-200)

// groupOf returns the interface group of the guarded pod with a primary address.
func groupOf(addr netip.Addr) uint32 {
	raw := addr.As16()
	return groupPrefix | binary.BigEndian.Uint32(raw[12:])&^groupMask
}

// guard puts a pod's veth under the source filter, or exempts the veth of a router.
func (n *Network) guard(podUID string, host netlink.Link, addr netip.Addr) error {
	group := groupOf(addr)
	if n.cfg.IsRouter != nil && n.cfg.IsRouter(podUID) {
		group = 0
	}
	if host.Attrs().Group == group {
		return nil
	}
	if err := netlink.LinkSetGroup(host, int(group)); err != nil {
		return fmt.Errorf("set the interface group of %s: %w", host.Attrs().Name, err)
	}
	return nil
}

// coverAddress extends the source filter to an allocated address.
func (n *Network) coverAddress(addr netip.Addr) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if slices.Contains(n.guardedBlocks, n.blockOf(addr)) {
		return nil
	}
	return n.applySourceFilter()
}

func (n *Network) blockOf(addr netip.Addr) netip.Prefix {
	bits := max(addr.BitLen()-blockBits, clusternetwork.PodPlaces(n.cfg.PodCIDR).Bits())
	return netip.PrefixFrom(addr, bits).Masked()
}

// applySourceFilter writes the filter for the blocks that have pods. The caller holds n.mu.
func (n *Network) applySourceFilter() error {
	if n.lacksBridgeFilter {
		return nil
	}
	blocks := []netip.Prefix{n.blockOf(n.gateway)}
	for _, addr := range n.addresses.all() {
		if block := n.blockOf(addr); !slices.Contains(blocks, block) {
			blocks = append(blocks, block)
		}
	}
	group := nftables.TypeDevGroup
	t, err := n.table(bridgeFamily, sourceTable,
		&nftables.Set{Name: setMACs, KeyType: nftables.MustConcatSetType(group, nftables.TypeEtherAddr)},
		&nftables.Set{Name: setIPv4, KeyType: nftables.MustConcatSetType(group, nftables.TypeIPAddr)},
		&nftables.Set{Name: setIPv6, KeyType: nftables.MustConcatSetType(group, nftables.TypeIP6Addr)},
		&nftables.Set{Name: setTargets, KeyType: nftables.MustConcatSetType(group, nftables.TypeMark)})
	if err != nil {
		return err
	}
	err = t.Apply(nft.Content{Chains: n.sourceChains(t), Elements: n.sourceElements(blocks)})
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EAFNOSUPPORT) || errors.Is(err, unix.ENOENT) {
		n.lacksBridgeFilter = true
		n.logger.Error("the kernel cannot filter on a bridge, so pods can forge their addresses; `muster doctor` names what it lacks", "table", sourceTable, "error", err)
		return nil
	}
	if err == nil {
		n.guardedBlocks = blocks
	}
	return err
}

func (n *Network) sourceElements(blocks []netip.Prefix) map[string]nft.Elements {
	elements := map[string]nft.Elements{setMACs: {}, setIPv4: {}, setIPv6: {}, setTargets: {}}
	for _, block := range blocks {
		for first := block.Addr(); block.Contains(first); first = first.Next() {
			group := string(binary.NativeEndian.AppendUint32(nil, groupOf(first)))
			const padding = "\x00\x00" // to a whole register
			elements[setMACs][group+string(mac(podMAC, first))+padding] = ""
			for _, addr := range []netip.Addr{first, n.SecondAddress(first)} {
				switch {
				case addr.Is4():
					elements[setIPv4][group+nft.AddrKey(addr)] = ""
				case addr.Is6():
					elements[setIPv6][group+nft.AddrKey(addr)] = ""
					end := binary.BigEndian.Uint32(addr.AsSlice()[12:])
					elements[setTargets][group+string(binary.NativeEndian.AppendUint32(nil, end))] = ""
				}
			}
		}
	}
	return elements
}

func (n *Network) sourceChains(t *nft.Table) chains {
	const (
		destMAC, sourceMAC, macLength = 0, 6, 6
		arpSender                     = 14
		advertisement, advertised     = 136, 20 // The ICMPv6 type, and the offset of the end of its target address.
	)
	r0, r1 := nft.Reg(0), nft.Reg(1)
	group := []expr.Any{&expr.Meta{Key: expr.MetaKeyIIFGROUP, Register: r0}}
	isForged := func(set string, load []expr.Any) []expr.Any {
		return nft.Exprs(group, load, nft.NotMember(r0, t.Set(set)), nft.Drop())
	}
	carries := func(etherType uint16) []expr.Any {
		return nft.Exprs([]expr.Any{&expr.Meta{Key: expr.MetaKeyPROTOCOL, Register: r0}}, nft.Equal(r0, binary.BigEndian.AppendUint16(nil, etherType)...))
	}
	ipv4, ipv6, arp := carries(unix.ETH_P_IP), carries(unix.ETH_P_IPV6), carries(unix.ETH_P_ARP)
	advertises := nft.Exprs(nft.Protocol(r0), nft.Equal(r0, unix.IPPROTO_ICMPV6), nft.Load(r0, expr.PayloadBaseTransportHeader, 0, 1), nft.Equal(r0, advertisement))
	toNode := nft.Exprs(nft.Load(r0, expr.PayloadBaseLLHeader, destMAC, macLength), nft.Equal(r0, mac(podMAC, n.gateway)...))
	c := chains{}
	c.hook("prerouting", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, bridgeFilterPriority,
		nft.Exprs(group, nft.HasBits(r0, groupMask, groupPrefix), nft.Goto("pod")))
	// The target passes through the packet's mark. Otherwise nft could not load a ruleset that it has listed, because it has no name for that field.
	setMark := []expr.Any{&expr.Meta{Key: expr.MetaKeyMARK, Register: r0, SourceRegister: true}}
	c.add("advertisement",
		nft.Exprs(nft.LoadNumber(r0, expr.PayloadBaseTransportHeader, advertised), setMark),
		isForged(setTargets, []expr.Any{&expr.Meta{Key: expr.MetaKeyMARK, Register: r1}}),
		nft.Exprs([]expr.Any{&expr.Immediate{Register: r0, Data: make([]byte, 4)}}, setMark))
	c.add("pod",
		isForged(setMACs, nft.Load(r1, expr.PayloadBaseLLHeader, sourceMAC, macLength)),
		nft.Exprs(ipv4, isForged(setIPv4, nft.IPv4.SourceAddr(r1))),
		nft.Exprs(ipv4, toNode, nft.Accept()),
		nft.Exprs(ipv6, isForged(setIPv6, nft.IPv6.SourceAddr(r1))),
		nft.Exprs(ipv6, advertises, nft.Jump("advertisement")),
		nft.Exprs(ipv6, toNode, nft.Accept()),
		nft.Exprs(arp, isForged(setIPv4, nft.Load(r1, expr.PayloadBaseNetworkHeader, arpSender, 4))),
		nft.Exprs(arp, nft.Accept()),
		// Programs discover each other with multicast and broadcast.
		nft.Exprs(ipv4, nft.IPv4.DestAddr(r0), nft.In(r0, netip.MustParsePrefix("224.0.0.0/3")), nft.Accept()),
		nft.Exprs(ipv6, nft.IPv6.DestAddr(r0), nft.In(r0, netip.MustParsePrefix("ff00::/8")), nft.Accept()),
		nft.Drop())
	return c
}

func removeSourceFilter() error {
	t, err := nft.NewTableOf(nftables.TableFamilyBridge, sourceTable, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	return t.Delete()
}
