package nft

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// NetworkSet returns a set of CIDRs that do not overlap. Its keys have the address twice, because only in a set with
// several fields is a range one element.
func (f Family) NetworkSet(name string) *nftables.Set {
	return &nftables.Set{Name: name, Interval: true, Concatenation: true, KeyType: nftables.MustConcatSetType(f.Address, f.Address)}
}

// NetworkKey encodes a CIDR as an element of a NetworkSet.
func NetworkKey(p netip.Prefix) string {
	first, last := AddrKey(p.Masked().Addr()), AddrKey(clusternetwork.LastAddress(p))
	return RangeKey(first+first, last+last)
}

// FromNetworks matches if the packet's source is in a NetworkSet.
func (f Family) FromNetworks(reg uint32, set *nftables.Set) []expr.Any {
	return Exprs(f.SourceAddr(reg), f.SourceAddr(reg+f.Words), Member(reg, set))
}

// ToNetworks matches if the packet's destination is in a NetworkSet.
func (f Family) ToNetworks(reg uint32, set *nftables.Set) []expr.Any {
	return Exprs(f.DestAddr(reg), f.DestAddr(reg+f.Words), Member(reg, set))
}
