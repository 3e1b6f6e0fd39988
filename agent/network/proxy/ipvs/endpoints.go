package ipvs

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/moby/ipvs"
	"github.com/musterhq/muster/agent/network/proxy"
)

// Endpoints implements proxy.Applier. It opens its own netlink connection, because Sync may be running.
func (a *Applier) Endpoints(fronts []proxy.Frontend) (map[proxy.Frontend][]netip.AddrPort, error) {
	handle, err := ipvs.New("")
	if err != nil {
		return nil, err
	}
	defer handle.Close()
	list, err := handle.GetServices()
	if err != nil {
		return nil, fmt.Errorf("list virtual servers: %w", err)
	}
	wanted := make(map[frontend]proxy.Frontend, len(fronts))
	for _, f := range fronts {
		wanted[frontend{f.Address.Addr(), protocolNumber(f.Protocol), f.Address.Port()}] = f
	}
	out := make(map[proxy.Frontend][]netip.AddrPort, len(fronts))
	for _, v := range list {
		at, _ := frontendOf(v)
		f, ok := wanted[at]
		if !ok {
			continue
		}
		destinations, err := handle.GetDestinations(v)
		if err != nil {
			return nil, fmt.Errorf("list endpoints of %s: %w", f.Address, err)
		}
		for _, d := range destinations {
			if addr, ok := netip.AddrFromSlice(d.Address); ok && d.Weight > 0 { // Weight 0 means draining.
				out[f] = append(out[f], netip.AddrPortFrom(addr.Unmap(), d.Port))
			}
		}
		slices.SortFunc(out[f], netip.AddrPort.Compare)
	}
	return out, nil
}
