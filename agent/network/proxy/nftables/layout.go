package nftables

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/proxy"
)

const (
	chainServices = "services"
	chainReject   = "refuse"
	chainDrop     = "drop"
)

// family holds the address format and the register layout of one IP family.
type family struct {
	nft.Family
	loopback netip.Prefix
	// anyAddress stands for every address of the node in the keys of node ports.
	anyAddress netip.Addr
	// Registers: client holds the source address, frontend the destination address, protocol and port, and
	// choice the endpoint's number. frontend and choice form the key of the endpoint, which is loaded into
	// target. IPv6 uses all registers.
	client, frontend, choice, target uint32
}

var (
	ipv4 = newFamily(nft.IPv4, netip.MustParsePrefix("127.0.0.0/8"), netip.IPv4Unspecified())
	ipv6 = newFamily(nft.IPv6, netip.MustParsePrefix("::1/128"), netip.IPv6Unspecified())
)

func newFamily(f nft.Family, loopback netip.Prefix, anyAddress netip.Addr) family {
	client, frontend := uint32(0), f.Words
	choice := frontend + f.Words + 2
	return family{Family: f, loopback: loopback, anyAddress: anyAddress,
		client: nft.Reg(client), frontend: nft.Reg(frontend), choice: nft.Reg(choice), target: nft.Reg(choice + 1)}
}

// loadDestination loads the packet's destination address, protocol and port.
func (f family) loadDestination(reg uint32) []expr.Any {
	return nft.Exprs(f.DestAddr(reg), nft.Protocol(reg+f.Words), nft.DestPort(reg+f.Words+1))
}

// loadAllPorts loads the packet's destination address with protocol 0 and port 0, which is the key of proxy.AnyProtocol.
func (f family) loadAllPorts(reg uint32) []expr.Any {
	return append(f.DestAddr(reg),
		&expr.Immediate{Register: reg + f.Words, Data: make([]byte, 1)}, &expr.Immediate{Register: reg + f.Words + 1, Data: make([]byte, 2)})
}

// sets returns the table's sets.
func (f family) sets() []*nftables.Set {
	addr, proto, port := f.Address, nftables.TypeInetProto, nftables.TypeInetService
	concat := nftables.MustConcatSetType
	return []*nftables.Set{
		{Name: setServices, IsMap: true, KeyType: concat(addr, proto, port), DataType: nftables.TypeVerdict},
		{Name: setNodePorts, IsMap: true, KeyType: concat(proto, port), DataType: nftables.TypeVerdict},
		{Name: setEndpoints, IsMap: true, KeyType: concat(addr, proto, port, nftables.TypeMark), DataType: concat(addr, port)},
		{Name: setClients, IsMap: true, Dynamic: true, HasTimeout: true, Size: maxClients,
			KeyType: concat(addr, addr, proto, port), DataType: nftables.TypeMark},
		{Name: setChoices, IsMap: true, KeyType: concat(addr, proto, port, nftables.TypeMark), DataType: nftables.TypeMark},
		{Name: setNumbered, IsMap: true, KeyType: concat(addr, proto, port, nftables.TypeMark), DataType: concat(addr, port)},
		{Name: setHairpin, KeyType: concat(addr, addr)},
		{Name: setAddresses, KeyType: addr},
		{Name: setRefused, IsMap: true, KeyType: concat(proto, port), DataType: nftables.TypeVerdict},
		{Name: setClosed, IsMap: true, KeyType: concat(addr, proto, port), DataType: nftables.TypeVerdict},
		Guard{f.Family}.Set(),
	}
}

// baseChains returns the chains that do not depend on endpoints. If inside is set, they ignore traffic from
// outside the cluster, and see only the first packet of a connection.
func (f family) baseChains(t *nft.Table, destinations *nftables.ChainPriority, inside bool, rules proxy.Rules) map[string]nft.Chain {
	chains := map[string]nft.Chain{}
	add := func(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority *nftables.ChainPriority, rules ...[]expr.Any) {
		chains[name] = nft.Chain{Chain: &nftables.Chain{Name: name, Type: kind, Hooknum: hook, Priority: priority}, Rules: rules}
	}
	r0, r1 := nft.Reg(0), nft.Reg(1)
	jump := []expr.Any{&expr.Verdict{Kind: expr.VerdictJump, Chain: chainServices}}
	toReject := nft.Goto(chainReject)
	closed := nft.Exprs(nft.NewConnection(r0), f.loadDestination(r0), nft.Verdict(r0, t.Set(setClosed)))
	leaving := [][]expr.Any{closed}
	for _, p := range rules.ServiceRanges() {
		// A packet that still has a Service address after DNAT is undeliverable.
		leaving = append(leaving, nft.Exprs(f.DestAddr(r0), nft.In(r0, p), nft.DestNotLocal(r0), toReject))
	}
	arriving, services := jump, [][]expr.Any{
		nft.Exprs(f.loadDestination(r0), nft.Verdict(r0, t.Set(setServices))),
		nft.Exprs(f.DestAddr(r0), nft.Member(r0, t.Set(setAddresses)), nft.Protocol(r0), nft.DestPort(r1), nft.Verdict(r0, t.Set(setNodePorts))),
	}
	if inside {
		services = append(services, nft.Exprs(f.loadAllPorts(r0), nft.Verdict(r0, t.Set(setServices))))
		arriving = nft.Exprs(f.SourceAddr(r0), nft.In(r0, rules.ClusterCIDR), jump)
	}
	add(chainReject, "", nil, nil, nft.RejectTCP(r0), f.RejectPort())
	add(chainDrop, "", nil, nil, []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}})
	add(chainServices, "", nil, nil, services...)
	add("nat-prerouting", nftables.ChainTypeNAT, nftables.ChainHookPrerouting, destinations, arriving)
	add("nat-output", nftables.ChainTypeNAT, nftables.ChainHookOutput, destinations, jump)
	add("nat-postrouting", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource,
		nft.Exprs(nft.HasMark(r0), nft.ClearMark(r0), nft.Masquerade()),
		nft.Exprs(nft.Translated(r0), f.SourceAddr(r0), f.DestAddr(nft.Reg(f.Words)), nft.Member(r0, t.Set(setHairpin)), nft.Masquerade()),
		// A pod could not reply to a loopback source address.
		nft.Exprs(nft.Translated(r0), f.SourceAddr(r0), nft.In(r0, f.loopback), nft.Masquerade()))
	if inside { // The main table rejects what has no endpoint.
		return chains
	}
	add("filter-input", nftables.ChainTypeFilter, nftables.ChainHookInput, nftables.ChainPriorityFilter,
		nft.Exprs(nft.NewConnection(r0), f.DestAddr(r0), nft.Member(r0, t.Set(setAddresses)),
			nft.Protocol(r0), nft.DestPort(r1), nft.Verdict(r0, t.Set(setRefused))), closed)
	add("filter-forward", nftables.ChainTypeFilter, nftables.ChainHookForward, nftables.ChainPriorityFilter, leaving...)
	add("filter-output", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityFilter, leaving...)
	return chains
}
