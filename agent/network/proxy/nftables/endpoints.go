package nftables

import (
	"log/slog"
	"net/netip"
	"slices"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/proxy"
)

// Endpoints implements proxy.Applier. It opens its own netlink connection, because Sync may be running.
func (a *Applier) Endpoints(fronts []proxy.Frontend) (map[proxy.Frontend][]netip.AddrPort, error) {
	table, err := nft.NewTableOf(a.family.Table, a.table.Name, slog.New(slog.DiscardHandler), a.family.sets()...)
	if err != nil {
		return nil, err
	}
	byKey := make(map[string]proxy.Frontend, len(fronts))
	for _, f := range fronts {
		byKey[a.family.keyOf(f)] = f
	}
	out := make(map[proxy.Frontend][]netip.AddrPort, len(fronts))
	// Services with affinity keep their endpoints in setNumbered.
	for _, set := range []string{setEndpoints, setNumbered} {
		elements, err := table.Read(set)
		if err != nil {
			return nil, err
		}
		for key, value := range elements {
			if f, ok := byKey[key[:len(key)-len(numberKey(0))]]; ok {
				out[f] = append(out[f], nft.Address(value))
			}
		}
	}
	for _, endpoints := range out {
		slices.SortFunc(endpoints, netip.AddrPort.Compare)
	}
	return out, nil
}

// keyOf returns the prefix of the map keys for a frontend.
func (f family) keyOf(frontend proxy.Frontend) string {
	if frontend.NodePort {
		return frontendKey(f.anyAddress, frontend.Protocol, frontend.Address.Port())
	}
	return frontendKey(frontend.Address.Addr(), frontend.Protocol, frontend.Address.Port())
}
