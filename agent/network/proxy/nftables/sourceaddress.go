package nftables

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/proxy"
)

// The sets and the chain for proxy.SourceAddress, in the table for in-cluster clients.
const (
	setSources      = "sources"      // pod : cluster IP
	setDestinations = "destinations" // the pods in sources that are on this node
	chainSources    = "source-postrouting"
)

// beforeMasquerade lets a pod that connects to its own Service see the cluster IP, not the node's address.
var beforeMasquerade = new(*nftables.ChainPriorityNATSource - 1)

func (f family) sourceSets() []*nftables.Set {
	return []*nftables.Set{
		{Name: setSources, IsMap: true, KeyType: f.Address, DataType: f.Address},
		{Name: setDestinations, KeyType: f.Address},
	}
}

// addSources adds the source NAT to a table's content. It keeps the source port if that is free, because some protocols
// over UDP identify a peer by its port.
func (f family) addSources(c *nft.Content, t *nft.Table, sources []proxy.SourceAddress) {
	if len(sources) == 0 {
		return
	}
	translated, destinations := make(nft.Elements, len(sources)), nft.Elements{}
	for _, s := range sources {
		translated[nft.AddrKey(s.Pod)] = nft.AddrKey(s.ClusterIP)
		if s.Local {
			destinations[nft.AddrKey(s.Pod)] = ""
		}
	}
	c.Elements[setSources] = translated
	c.Elements[setDestinations] = destinations
	r0 := nft.Reg(0)
	rule := nft.Exprs(
		f.DestAddr(r0), nft.Member(r0, t.Set(setDestinations)),
		f.SourceAddr(r0), nft.Find(r0, r0, t.Set(setSources)),
		[]expr.Any{&expr.NAT{Type: expr.NATTypeSourceNAT, Family: f.NAT, RegAddrMin: r0}})
	chain := &nftables.Chain{Name: chainSources, Type: nftables.ChainTypeNAT, Hooknum: nftables.ChainHookPostrouting, Priority: beforeMasquerade}
	c.Chains[chainSources] = nft.Chain{Chain: chain, Rules: [][]expr.Any{rule}}
}
