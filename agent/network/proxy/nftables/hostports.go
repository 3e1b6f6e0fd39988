package nftables

import (
	"context"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/conntrack"
)

// hostPorts applies the rules for pods' host ports. They have a separate table in both proxy modes, and take
// precedence over Services. The table exists only while there are host ports, which most nodes do not have.
type hostPorts struct{ *Applier }

// NewHostPorts checks that the kernel has nftables.
func NewHostPorts(cfg Config) (proxy.Applier, error) {
	a, err := newApplier(cfg, proxy.HostPortsTable, new(*nftables.ChainPriorityNATDest-2))
	if err != nil {
		return nil, err
	}
	return &hostPorts{Applier: a}, nil
}

// Sync implements proxy.Applier.
func (h *hostPorts) Sync(ctx context.Context, rules proxy.Rules) error {
	if len(rules.Services) > 0 {
		return h.Applier.Sync(ctx, rules)
	}
	last := h.last
	if err := h.Cleanup(ctx); err != nil {
		return err
	}
	return conntrack.DeleteStale(last, rules)
}

// addRelay adds the chain for Config.ReturnPaths. It is in the table that translates the destination, because a connection
// that begins between the updates of two tables would never get a reply.
func (f family) addRelay(chains map[string]nft.Chain, returnPaths []string, clusterCIDR netip.Prefix) {
	if len(returnPaths) == 0 {
		return
	}
	const name = "relay-postrouting"
	r0 := nft.Reg(0)
	rule := nft.Exprs(nft.Translated(r0), f.SourceAddr(r0), nft.NotIn(r0, clusterCIDR), f.DestAddr(r0), nft.In(r0, clusterCIDR))
	for _, device := range returnPaths {
		rule = append(rule, nft.OutNot(r0, device)...)
	}
	chain := &nftables.Chain{Name: name, Type: nftables.ChainTypeNAT, Hooknum: nftables.ChainHookPostrouting, Priority: nftables.ChainPriorityNATSource}
	chains[name] = nft.Chain{Chain: chain, Rules: [][]expr.Any{nft.Exprs(rule, nft.ClearMark(r0), nft.Masquerade())}}
}
