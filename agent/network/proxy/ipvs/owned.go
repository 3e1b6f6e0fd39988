package ipvs

import (
	"fmt"

	"github.com/moby/ipvs"
	"github.com/musterhq/muster/agent/network/nft"
)

// IPVS does not record who owns a virtual server. All those on Service addresses are ours. On node addresses
// other programs may have some too, even in the node port range, so a set in our nftables table records which
// ones we created. Like the virtual servers, the set lasts as long as the network namespace. A foreign
// virtual server at an address that we need is adopted.

func (f frontend) key() string {
	return nft.AddrKey(f.addr) + nft.ProtocolKey(byte(f.protocol)) + nft.PortKey(f.port)
}

// present lists our virtual servers: those that are recorded, and those for which claim returns true.
func (a *Applier) present(claim func(frontend) bool) (map[frontend]*ipvs.Service, error) {
	if a.made == nil {
		keys, err := a.table.Keys(setMade)
		if err != nil {
			return nil, fmt.Errorf("read owned virtual servers: %w", err)
		}
		a.made = make(map[string]bool, len(keys))
		for _, k := range keys {
			a.made[k] = true
		}
	}
	list, err := a.handle.GetServices()
	if err != nil {
		return nil, fmt.Errorf("list virtual servers: %w", err)
	}
	out := make(map[frontend]*ipvs.Service, len(list))
	for _, v := range list {
		if f, ok := frontendOf(v); ok && (claim(f) || a.made[f.key()]) {
			out[f] = v
		}
	}
	return out, nil
}

// record notes both the wanted virtual servers and those not yet removed, so that none of ours is ever
// missing from the table.
func (a *Applier) record(wanted map[frontend]server, present map[frontend]*ipvs.Service) {
	a.made = make(map[string]bool, len(wanted))
	for f := range wanted {
		a.made[f.key()] = true
	}
	for f := range present {
		a.made[f.key()] = true
	}
}
