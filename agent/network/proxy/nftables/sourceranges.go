package nftables

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/proxy"
)

// Guard is the part of a proxy's table that enforces loadBalancerSourceRanges. It filters connections before
// NAT. Services with the same source ranges share a chain.
type Guard struct{ nft.Family }

// setGuarded holds the frontends that have source ranges.
const setGuarded = "guarded" // address . protocol . port : chain

// Set returns the set that the guard's table must contain.
func (g Guard) Set() *nftables.Set {
	return &nftables.Set{Name: setGuarded, IsMap: true, DataType: nftables.TypeVerdict,
		KeyType: nftables.MustConcatSetType(g.Address, nftables.TypeInetProto, nftables.TypeInetService)}
}

// AddTo adds the guards to the table's content. Without guards it adds no chains, so packets cost nothing.
func (g Guard) AddTo(c *nft.Content, t *nft.Table, rules proxy.Rules) {
	if len(rules.Guards) == 0 {
		return
	}
	r0 := nft.Reg(0)
	loadDestination := nft.Exprs(nft.NewConnection(r0), g.DestAddr(r0), nft.Protocol(nft.Reg(g.Words)), nft.DestPort(nft.Reg(g.Words+1)),
		nft.Verdict(r0, t.Set(setGuarded)))
	for name, hook := range map[string]*nftables.ChainHook{"guard-prerouting": nftables.ChainHookPrerouting, "guard-output": nftables.ChainHookOutput} {
		c.Chains[name] = nft.Chain{Chain: &nftables.Chain{Name: name, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: nftables.ChainPriorityMangle}, Rules: [][]expr.Any{loadDestination}}
	}
	guarded := nft.Elements{}
	for i := range rules.Guards {
		guard := &rules.Guards[i]
		name := sourcesName(guard.Sources)
		guarded[frontendKey(guard.Address.Addr(), guard.Protocol, guard.Address.Port())] = name
		if _, ok := c.Chains[name]; !ok {
			c.Chains[name] = nft.Chain{Chain: &nftables.Chain{Name: name}, Rules: g.admit(guard.Sources)}
		}
	}
	c.Elements[setGuarded] = guarded
}

// admit accepts packets from the sources, and drops the rest.
func (g Guard) admit(sources []netip.Prefix) [][]expr.Any {
	r0 := nft.Reg(0)
	var out [][]expr.Any
	for _, p := range sources {
		out = append(out, nft.Exprs(g.SourceAddr(r0), nft.In(r0, p), []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}}))
	}
	return append(out, []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}})
}

// sourcesName returns a unique chain name for a list of sources.
func sourcesName(sources []netip.Prefix) string {
	sum := sha256.Sum256(fmt.Append(nil, sources))
	return "from-" + hex.EncodeToString(sum[:8])
}
