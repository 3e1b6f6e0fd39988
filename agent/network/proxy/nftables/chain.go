package nftables

import (
	"fmt"
	"hash/fnv"
	"net/netip"
	"time"

	"github.com/google/nftables/expr"
	"github.com/musterhq/muster/agent/network/nft"
	"golang.org/x/sys/unix"
)

// counters is how many chains there are for one number of endpoints. Services are spread
// over them, and each chain has its own round-robin counter. With a single counter, a
// client that always calls one service and then another would reach the same endpoint of
// each every time.
const counters = 64

// endpointChain chooses one of a number of endpoints. Services with the same number of endpoints, counter and
// affinity share a chain.
type endpointChain struct {
	choices        int
	counter        int           // less than counters
	affinity       time.Duration // 0 for no affinity
	nodePort       bool
	preserveSource bool
	allPorts       bool
}

func (c endpointChain) name() string {
	kind := "cluster"
	switch {
	case c.allPorts:
		kind = "all-ports"
	case c.preserveSource && c.nodePort:
		kind = "local"
	case c.preserveSource:
		kind = "direct"
	case c.nodePort:
		kind = "node"
	}
	name := fmt.Sprintf("%s-%d-%d", kind, c.choices, c.counter)
	if c.affinity > 0 {
		name += fmt.Sprintf("-sticky-%d", int(c.affinity.Seconds()))
	}
	return name
}

// counterOf spreads services over the counters.
func counterOf(frontend string) int {
	h := fnv.New32a()
	_, _ = h.Write([]byte(frontend))
	return int(h.Sum32() % counters)
}

// rules returns the chain's rules: mark for masquerading, choose an endpoint, and DNAT. The last rule falls
// back to the first endpoint, because during a map update a packet may be in the chain for three endpoints
// and no longer find the third.
func (c endpointChain) rules(f family, t *nft.Table, clusterCIDR netip.Prefix) [][]expr.Any {
	var out [][]expr.Any
	if c.preserveSource {
		// The IPVS table marks traffic to load balancer addresses, even if a host port takes precedence.
		out = append(out, nft.Exprs(nft.HasMark(f.client), nft.ClearMark(f.client)))
	} else {
		out = append(out, nft.Exprs(f.SourceAddr(f.client), nft.NotIn(f.client, clusterCIDR), nft.SetMark(f.client)))
	}
	if c.affinity > 0 {
		return append(out, c.stickyRules(f, t)...)
	}
	for _, choice := range []expr.Any{c.roundRobin(f), f.firstChoice()} {
		out = append(out, nft.Exprs(c.frontend(f), []expr.Any{choice},
			nft.Find(f.frontend, f.target, t.Set(setEndpoints)), c.translate(f)))
	}
	return out
}

// frontend loads the packet's destination in the format of the maps' keys.
func (c endpointChain) frontend(f family) []expr.Any {
	if c.allPorts {
		return f.loadAllPorts(f.frontend)
	}
	frontend := f.loadDestination(f.frontend)
	if c.nodePort {
		frontend[0] = &expr.Immediate{Register: f.frontend, Data: f.anyAddress.AsSlice()}
	}
	return frontend
}

func (c endpointChain) roundRobin(f family) expr.Any {
	return &expr.Numgen{Register: f.choice, Modulus: uint32(c.choices), Type: unix.NFT_NG_INCREMENTAL}
}

func (f family) firstChoice() expr.Any {
	return &expr.Immediate{Register: f.choice, Data: make([]byte, 4)}
}

// translate ends the rule with DNAT to the chosen endpoint.
func (c endpointChain) translate(f family) []expr.Any {
	nat := &expr.NAT{Type: expr.NATTypeDestNAT, Family: f.NAT, RegAddrMin: f.target}
	if !c.allPorts {
		nat.RegProtoMin = f.target + f.Words
	}
	return []expr.Any{nat}
}
