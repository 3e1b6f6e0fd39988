package clusternetwork

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// The overlays, which carry pod traffic between nodes.
const (
	OverlayWireGuard = "wireguard"
	OverlayVXLAN     = "vxlan"
	// OverlayRoutes needs all nodes on one network segment.
	OverlayRoutes = "routes"
)

// Overlays lists the overlays, the default first.
func Overlays() []string { return []string{OverlayWireGuard, OverlayVXLAN, OverlayRoutes} }

// MaxTrustedNetworks limits the trusted networks, each of which is a rule on every node.
const MaxTrustedNetworks = 64

// Traffic says how nodes carry pod traffic, and which other machines may take part in it. The servers decide it, and
// each node keeps a copy.
type Traffic struct {
	// Overlay is the cluster's overlay. It is empty while the feature level allows none.
	Overlay string `json:"overlay,omitempty"`
	// Overrides is true if an administrator has set Overlay.
	Overrides bool `json:"overrides,omitempty"`
	// Encrypted is true once all nodes use WireGuard. It stays true until Overlay changes, so that no node can make the
	// other nodes accept unencrypted traffic.
	Encrypted bool `json:"encrypted,omitempty"`
	// Trusted lists the networks whose hosts may connect to pod IPs and cluster IPs.
	Trusted []netip.Prefix `json:"trusted,omitempty"`
}

// Equal reports whether two values mean the same.
func (t Traffic) Equal(other Traffic) bool {
	sameOverlay := t.Overlay == other.Overlay && t.Overrides == other.Overrides && t.Encrypted == other.Encrypted
	return sameOverlay && slices.Equal(t.Trusted, other.Trusted)
}

// OverlayOf returns the overlay of a node whose own flag has a value, or is empty.
func (t Traffic) OverlayOf(flag string) string {
	if t.Overrides || t.Encrypted {
		return t.Overlay
	}
	return cmp.Or(flag, t.Overlay, OverlayVXLAN)
}

// Message returns the value as a message.
func (t Traffic) Message() *clusterv1.PodTraffic {
	m := &clusterv1.PodTraffic{Overlay: t.Overlay, Overrides: t.Overrides, Encrypted: t.Encrypted}
	for _, network := range t.Trusted {
		m.TrustedNetworks = append(m.TrustedNetworks, network.String())
	}
	return m
}

// TrafficFrom is the inverse of Traffic.Message. A nil message has the zero Traffic.
func TrafficFrom(m *clusterv1.PodTraffic) (Traffic, error) {
	if m.GetOverlay() != "" && !slices.Contains(Overlays(), m.GetOverlay()) {
		return Traffic{}, fmt.Errorf("the cluster uses the overlay %q, which this version does not know: upgrade Muster", m.GetOverlay())
	}
	trusted, err := ParseTrusted(m.GetTrustedNetworks())
	if err != nil {
		return Traffic{}, fmt.Errorf("read the cluster's trusted networks: %w", err)
	}
	return Traffic{Overlay: m.GetOverlay(), Overrides: m.GetOverrides(), Encrypted: m.GetEncrypted(), Trusted: trusted}, nil
}

// ParseTrusted parses CIDRs and single addresses, and returns them sorted.
func ParseTrusted(entries []string) ([]netip.Prefix, error) {
	if len(entries) > MaxTrustedNetworks {
		return nil, fmt.Errorf("at most %d networks can be trusted, but there are %d: combine them into larger CIDRs", MaxTrustedNetworks, len(entries))
	}
	var networks []netip.Prefix
	for _, entry := range entries {
		network, err := netip.ParsePrefix(entry)
		if address, notSingle := netip.ParseAddr(entry); notSingle == nil {
			network, err = address.Prefix(address.BitLen())
		}
		if err != nil || network.Addr().Is4In6() {
			return nil, fmt.Errorf("%.64q is neither a CIDR such as 192.168.1.0/24 nor an IP address", entry)
		}
		networks = append(networks, network.Masked())
	}
	slices.SortFunc(networks, netip.Prefix.Compare)
	return slices.Compact(networks), nil
}
