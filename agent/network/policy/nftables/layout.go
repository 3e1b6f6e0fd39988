package nftables

import (
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nft"
)

// The sets and maps of a table. The names of per-direction sets start with the direction.
const (
	setPeers   = "peers"    // address : class
	setOthers  = "others"   // addresses . protocols : class
	setNodes   = "nodes"    // node addresses within others, which belong to no pod
	setItself  = "itself"   // address . address of isolated pods
	setRefused = "refused"  // client . server . protocol . port, with a timeout
	setQueries = "queries"  // pod . protocol of isolated pods that may query DNS
	setPods    = ""         // isolated pods
	setAll     = "-all"     // pod . class with all ports allowed
	setPorts   = "-ports"   // pod . class . protocol . port
	setRanges  = "-ranges"  // pod . class . protocol . ports
	ingress    = "ingress"  // to the pod
	egress     = "egress"   // from the pod
	replies    = "-replies" // chains for packets back to the client
	refuse     = "refuse"
)

// Denied connections are remembered for a while, so that they can be reported as events.
const (
	refusedFor = time.Minute
	maxRefused = 1024
)

func (f family) sets() []*nftables.Set {
	proto, port, class := nftables.TypeInetProto, nftables.TypeInetService, nftables.TypeMark
	concat := nftables.MustConcatSetType
	out := []*nftables.Set{
		{Name: setPeers, IsMap: true, KeyType: f.address, DataType: class},
		{Name: setOthers, IsMap: true, Interval: true, Concatenation: true, KeyType: concat(f.address, proto), DataType: class},
		{Name: setNodes, KeyType: f.address},
		{Name: setQueries, KeyType: concat(f.address, proto)},
		{Name: setItself, KeyType: concat(f.address, f.address)},
		{Name: setRefused, Dynamic: true, HasTimeout: true, Size: maxRefused, KeyType: concat(f.address, f.address, proto, port)},
	}
	for _, direction := range []string{ingress, egress} {
		out = append(out,
			&nftables.Set{Name: direction + setPods, KeyType: f.address},
			&nftables.Set{Name: direction + setAll, KeyType: concat(f.address, class)},
			&nftables.Set{Name: direction + setPorts, KeyType: concat(f.address, class, proto, port)},
			&nftables.Set{Name: direction + setRanges, Interval: true, Concatenation: true, KeyType: concat(f.address, class, proto, port)})
	}
	return out
}

// afterIPVS is the priority of the input chain. IPVS takes Service packets before it, and sends them on
// through the output chain.
var afterIPVS = new(*nftables.ChainPriorityNATSource + 10)

var (
	accept        = []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}}
	dropVerdict   = []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}}
	returnVerdict = []expr.Any{&expr.Verdict{Kind: expr.VerdictReturn}}
)

// chains returns the table's chains, which depend only on the DNS address. Every packet is checked, not only
// the first, so that established connections end when they are no longer allowed.
func (f family) chains(t *nft.Table, dns netip.Addr) map[string]nft.Chain {
	out := map[string]nft.Chain{}
	add := func(name string, hook *nftables.ChainHook, priority *nftables.ChainPriority, rules ...[]expr.Any) {
		c := &nftables.Chain{Name: name, Hooknum: hook, Priority: priority}
		if hook != nil {
			c.Type = nftables.ChainTypeFilter
		}
		out[name] = nft.Chain{Chain: c, Rules: rules}
	}
	r0 := nft.Reg(0)
	isolated := func(address uint32, direction, chain string) []expr.Any {
		return nft.Exprs(f.load(r0, address), nft.Member(r0, t.Set(direction+setPods)), nft.Jump(chain))
	}
	related := nft.Exprs(nft.InState(r0, expr.CtStateBitRELATED), accept)
	if f.bits == 128 { // Neighbour discovery is untracked, and IPv6 does not work without it.
		related = nft.Exprs(nft.InState(r0, expr.CtStateBitRELATED|expr.CtStateBitUNTRACKED), accept)
	}
	forward := [][]expr.Any{nft.Jump("check")}
	if dns.BitLen() == f.bits {
		// While the agent is stopped, DNS queries are translated to another node's address. Policies
		// apply to the address that the pod used.
		toDNS := nft.Exprs([]expr.Any{&expr.Ct{Key: expr.CtKeyDST, Register: r0}}, nft.Equal(r0, dns.AsSlice()...))
		forward = [][]expr.Any{nft.Exprs(toDNS, nft.Jump("dns-failover")), nft.Jump("check")}
		add("dns-failover", nil, nil, nft.Exprs(nft.Reply(r0), accept),
			nft.Exprs(f.load(r0, f.source), nft.Protocol(nft.Reg(f.registers())), nft.Member(r0, t.Set(setQueries)), accept))
	}
	add("forward", nftables.ChainHookForward, nftables.ChainPriorityFilter, forward...)
	// The node can always reach its pods, which probes need.
	add("output", nftables.ChainHookOutput, nftables.ChainPriorityFilter, nft.Exprs(nft.SourceLocal(r0), accept), nft.Jump("check"))
	add("input", nftables.ChainHookInput, afterIPVS, related, nft.Exprs(nft.Reply(r0), accept), isolated(f.source, egress, egress))
	add("check", nil, nil, related, nft.Exprs(nft.Reply(r0), nft.Goto("check"+replies)),
		isolated(f.source, egress, egress), isolated(f.dest, ingress, ingress))
	add("check"+replies, nil, nil, isolated(f.dest, egress, egress+replies), isolated(f.source, ingress, ingress+replies))
	for suffix, w := range map[string]flowDirection{"": f.originalDirection(), replies: f.replyDirection()} {
		add(egress+suffix, nil, nil, f.decide(t, egress, w.client, w.server, w)...)
		add(ingress+suffix, nil, nil, f.decide(t, ingress, w.server, w.client, w)...)
	}
	add(refuse, nil, nil, f.refuse(t)...)
	return out
}

// decide returns the rules that return from the chain if the pod may communicate with its peer.
func (f family) decide(t *nft.Table, direction string, pod, peer uint32, w flowDirection) [][]expr.Any {
	// Registers hold the key pod . class . protocol . port, and then peer . protocol for the class lookup.
	n := f.registers()
	class, protocol, port, spare, other := nft.Reg(n), nft.Reg(n+1), nft.Reg(n+2), nft.Reg(n+3), nft.Reg(8)
	var out [][]expr.Any
	for _, find := range []string{setPeers, setOthers} {
		classify := nft.Exprs(f.load(nft.Reg(0), pod), f.load(other, peer))
		if find == setOthers {
			out = append(out, nft.Exprs(f.load(other, peer), nft.Member(other, t.Set(setNodes)), nft.Goto(refuse)))
			classify = nft.Exprs(classify, nft.Protocol(nft.Reg(8+n)))
		}
		classify = nft.Exprs(classify, nft.Find(other, class, t.Set(find)), nft.Carried(class, spare))
		out = append(out, nft.Exprs(classify, nft.Member(nft.Reg(0), t.Set(direction+setAll)), returnVerdict))
		for _, set := range []string{setPorts, setRanges} {
			out = append(out, nft.Exprs(classify, nft.Protocol(protocol), w.port(port), nft.Member(nft.Reg(0), t.Set(direction+set)), returnVerdict))
		}
	}
	itself := nft.Exprs(f.load(nft.Reg(0), pod), f.load(nft.Reg(n), peer), nft.Member(nft.Reg(0), t.Set(setItself)), returnVerdict)
	return append(out, itself, nft.Goto(refuse))
}

// refuse drops the first packet of a new connection. The client retransmits after a second, and by then this
// node may know about a pod that has just started. A connection that was allowed before is reset at both
// ends.
func (f family) refuse(t *nft.Table) [][]expr.Any {
	r0, n := nft.Reg(0), f.registers()
	drop := []expr.Any{&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}}
	remember := func(w flowDirection) []expr.Any {
		return nft.Exprs(f.load(r0, w.client), f.load(nft.Reg(n), w.server), nft.Protocol(nft.Reg(2*n)), w.port(nft.Reg(2*n+1)), []expr.Any{
			&expr.Dynset{SrcRegKey: r0, SetName: setRefused, SetID: t.Set(setRefused).ID, Operation: unix.NFT_DYNSET_OP_UPDATE, Timeout: refusedFor}})
	}
	return [][]expr.Any{
		nft.Exprs(nft.InState(r0, expr.CtStateBitINVALID), dropVerdict),
		// Accept the resets themselves, both ours and those between the two ends.
		nft.Exprs(nft.InState(r0, expr.CtStateBitESTABLISHED), nft.TCPReset(r0), accept),
		nft.Exprs(nft.InState(r0, expr.CtStateBitESTABLISHED), nft.Reply(r0), nft.RejectTCP(r0)),
		nft.Exprs(nft.InState(r0, expr.CtStateBitESTABLISHED), nft.TCP(r0), f.restoreDestination(r0), nft.RejectTCP(r0)),
		// Pings have no port, and the bytes in its place differ in each packet: they would fill the set.
		nft.Exprs(nft.Protocol(r0), []expr.Any{&expr.Cmp{Op: expr.CmpOpEq, Register: r0, Data: []byte{f.ping}}}, drop),
		nft.Exprs(nft.Reply(r0), remember(f.replyDirection()), drop),
		nft.Exprs(remember(f.originalDirection()), drop),
		drop, // The set is full.
	}
}
