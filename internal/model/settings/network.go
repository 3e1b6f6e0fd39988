package settings

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// ChooseOverlay returns the overlay of the whole cluster, and whether an administrator has set it. All servers get the same
// result, or the nodes would switch back and forth. own is this server's flag, which may not have been recorded yet.
//
// The flag of only some servers counts until the cluster is encrypted. After that, a server that joins with an old
// configuration file must not turn encryption off.
func (s Stored) ChooseOverlay(own string, encrypted bool) (overlay string, isSet bool) {
	if chosen, err := parseOverlay(s.Set[Overlay]); err == nil {
		return chosen, true
	}
	flags := []string{own}
	for _, server := range s.Servers {
		flags = append(flags, server.Flags[Overlay])
	}
	flagged := ""
	for _, candidate := range clusternetwork.Overlays() {
		if !encrypted && slices.Contains(flags, candidate) {
			flagged = cmp.Or(flagged, candidate)
		}
	}
	copied, _ := parseOverlay(s.Copied[Overlay]) // An invalid value is empty.
	return cmp.Or(copied, flagged, clusternetwork.OverlayWireGuard), false
}

// ChooseTrustedNetworks returns the trusted networks of the whole cluster. Without an administrator's value, a network is
// trusted if any server's flag lists it. own has this server's flags.
func (s Stored) ChooseTrustedNetworks(own Values) []netip.Prefix {
	sources := []Values{s.Set}
	if !s.Set.Has(TrustedNetworks) {
		sources = []Values{own, s.Copied}
		for _, server := range s.Servers {
			sources = append(sources, server.Flags)
		}
	}
	var trusted []netip.Prefix
	for _, values := range sources {
		parsed, _ := parseTrusted(values[TrustedNetworks]) // An invalid value trusts nothing.
		trusted = append(trusted, parsed...)
	}
	slices.SortFunc(trusted, netip.Prefix.Compare)
	trusted = slices.Compact(trusted)
	return trusted[:min(len(trusted), clusternetwork.MaxTrustedNetworks)]
}
