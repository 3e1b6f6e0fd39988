package nftables

import (
	"hash/fnv"
	"net/netip"

	"github.com/google/nftables/expr"
	"github.com/musterhq/muster/agent/network/nft"
)

// Session affinity: the kernel maps a client to its endpoint's number until the client has opened no
// connection for the Service's timeout. Numbers are derived from endpoint addresses, so they stay valid when
// other endpoints change and when the agent restarts. A removed endpoint's number no longer resolves, and its
// clients get another endpoint.

// maxClients bounds kernel memory, which spoofed source addresses could otherwise exhaust. It also bounds the
// time to read the map when the agent restarts, which is quadratic and about two seconds at this size.
// Additional clients get an endpoint by a hash of their address.
const maxClients = 1 << 16

// hashSeed is the same on all nodes.
const hashSeed = 0x6d757374

// number assigns a unique number to each endpoint of a service.
func number(endpoints []netip.AddrPort) []uint32 {
	out := make([]uint32, len(endpoints))
	taken := make(map[uint32]bool, len(endpoints))
	for i, e := range endpoints {
		h := fnv.New32a()
		encoded, _ := e.MarshalBinary() // never an error for a valid address
		_, _ = h.Write(encoded)
		n := h.Sum32()
		for taken[n] {
			n++
		}
		taken[n], out[i] = true, n
	}
	return out
}

// stickyRules returns the chain's rules for session affinity. A known client goes to its endpoint. A new
// client, or one whose endpoint was removed, gets the next endpoint and is recorded. If the map is full, a
// hash of the client's address decides. The last rule falls back to the first endpoint, as in rules.
func (c endpointChain) stickyRules(f family, t *nft.Table) [][]expr.Any {
	clients, choices := t.Set(setClients), t.Set(setChoices)
	known := nft.Find(f.client, f.choice, clients)
	forget := nft.Forget(f.client, f.choice, clients)
	remember := nft.Remember(f.client, f.choice, clients, c.affinity)
	choose := func(by expr.Any) []expr.Any {
		return nft.Exprs([]expr.Any{by}, nft.Find(f.frontend, f.choice, choices))
	}
	hash := &expr.Hash{SourceRegister: f.client, DestRegister: f.choice, Length: 4 * f.Words,
		Modulus: uint32(c.choices), Seed: hashSeed, Type: expr.HashTypeJenkins}
	rule := func(number []expr.Any, memory ...[]expr.Any) []expr.Any {
		return nft.Exprs(f.SourceAddr(f.client), c.frontend(f), number, nft.Opaque(f.choice, f.target),
			nft.Find(f.frontend, f.target, t.Set(setNumbered)), nft.Exprs(memory...), c.translate(f))
	}
	return [][]expr.Any{
		rule(known, remember),
		rule(choose(c.roundRobin(f)), forget, remember),
		rule(choose(hash)),
		rule(choose(f.firstChoice())),
	}
}
