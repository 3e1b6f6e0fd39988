package podnetwork

import (
	"encoding/binary"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/musterhq/muster/agent/network/nft"
)

// The sets of the client tunnel.
const (
	// setGateways has the peers' ends of the tunnel.
	setGateways = "client-gateways"
	// setTunnelledPods has the pod CIDRs that the tunnel leads to.
	setTunnelledPods = "client-pods"
	// setMembers has the peers' own addresses. A connection from there is masqueraded, because a node cannot forward
	// packets from its own address.
	setMembers = "client-members"
)

// afterEncryption lets the tunnel's mark replace nodeMark.
var afterEncryption = new(*afterDNAT + 1)

func clientSets(f nft.Family) []*nftables.Set {
	return []*nftables.Set{{Name: setGateways, KeyType: f.Address}, f.NetworkSet(setTunnelledPods), {Name: setMembers, KeyType: f.Address}}
}

// addTo adds the rules that mark the tunnel's connections and packets to the content of an IP family's table.
func (t clientTunnel) addTo(content nft.Content, table *nft.Table, r Ranges) {
	gateways, pods, members := nft.Elements{}, nft.Elements{}, nft.Elements{}
	for _, p := range t.peers {
		for _, a := range append(p.OtherAddresses[:], p.NodeIP, p.SecondIP) {
			if a.BitLen() == r.PodCIDR.Addr().BitLen() {
				members[nft.AddrKey(a)] = ""
			}
		}
		if cidr := p.podsLike(r.PodCIDR); cidr.IsValid() {
			gateways[nft.AddrKey(gatewayOf(cidr))] = ""
			pods[nft.NetworkKey(cidr)] = ""
		}
	}
	content.Elements[setGateways] = gateways
	content.Elements[setTunnelledPods] = pods
	content.Elements[setMembers] = members
	if len(t.peers) > 0 {
		t.addChains(content.Chains, table, r)
	}
}

func (t clientTunnel) addChains(c chains, table *nft.Table, r Ranges) {
	const begin, steer = "clients-begin", "clients-steer"
	const markInSourceMAC = 8 // See clientsMAC.
	f, reg := nft.FamilyOf(r.PodCIDR.Addr()), nft.Reg(0)
	own := binary.NativeEndian.AppendUint32(nil, clientFlag|t.own)
	loadMark := []expr.Any{&expr.Ct{Key: expr.CtKeyMARK, Register: reg}}
	saveMark := []expr.Any{&expr.Ct{Key: expr.CtKeyMARK, Register: reg, SourceRegister: true}}
	intoTunnel := nft.Exprs(loadMark, []expr.Any{&expr.Meta{Key: expr.MetaKeyMARK, Register: reg, SourceRegister: true}}, nft.Accept())
	isTunnelled := nft.Exprs(loadMark, nft.HasBits(reg, ^uint32(slots-1), clientFlag))
	beganHere := nft.Exprs(loadMark, nft.Equal(reg, own...))

	c.add(begin,
		nft.Exprs(nft.InIs(reg, ClientsDevice), nft.IsEthernet(reg), nft.LoadNumber(reg, expr.PayloadBaseLLHeader, markInSourceMAC), saveMark, nft.Return()),
		// The service proxy has marked the connections whose source it translates.
		nft.Exprs(nft.HasMark(reg), nft.Return()),
		nft.Exprs(f.SourceAddr(reg), nft.Member(reg, table.Set(setMembers)), nft.Return()),
		nft.Exprs(nft.Translated(reg), f.SourceAddr(reg), nft.NotIn(reg, r.ClusterCIDR), f.ToNetworks(reg, table.Set(setTunnelledPods)),
			[]expr.Any{&expr.Immediate{Register: reg, Data: own}}, saveMark))
	c.add(steer,
		nft.Exprs(beganHere, nft.Original(reg), intoTunnel),
		nft.Exprs(beganHere, nft.Accept()),
		nft.Exprs(nft.Reply(reg), intoTunnel),
		// The rules that Muster adds to a host's firewall accept this mark as a Service's traffic.
		nft.SetMark(reg))
	c.hook("clients-prerouting", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, afterEncryption,
		nft.Exprs(nft.FirstPacket(reg), nft.Jump(begin)),
		nft.Exprs(isTunnelled, nft.Goto(steer)))
	// The node itself sends ICMP errors, and the resets of NetworkPolicies.
	c.hook("clients-output", nftables.ChainTypeRoute, nftables.ChainHookOutput, afterEncryption, nft.Exprs(isTunnelled, nft.Goto(steer)))

	noMark := []expr.Any{&expr.Immediate{Register: reg, Data: make([]byte, 4)}, &expr.Meta{Key: expr.MetaKeyMARK, Register: reg, SourceRegister: true}}
	c.hook("clients-postrouting", nftables.ChainTypeFilter, nftables.ChainHookPostrouting, nftables.ChainPriorityMangle,
		// The encapsulated packet would inherit the mark, and be routed into the tunnel again.
		nft.Exprs(isTunnelled, noMark, nft.ClampMSS(reg, mssOf(t.mtu-t.overhead, r.PodCIDR))))
}
