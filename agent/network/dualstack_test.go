package network

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

func config() Config { return Config{NodeName: "n1", NodeIP: netip.MustParseAddr("192.0.2.1")} }

// A cluster may get its second family when it has nodes that cannot carry it. They go on with
// the first.
func TestSingleStackNodeInDualStackCluster(t *testing.T) {
	plan := clusternetwork.Default()
	plan.Second = clusternetwork.Ranges{
		PodCIDR: netip.MustParsePrefix("fd00:10:244::/56"), NodeMaskSize: 64, ServiceCIDR: netip.MustParsePrefix("fd00:10:96::/112"),
	}
	m := &Manager{cfg: config(), podCIDR: netip.MustParsePrefix("10.244.1.0/24")}
	m.cfg.Plan = plan
	if got, want := m.secondaryCIDRs() != (podnetwork.Ranges{}), podnetwork.HasIPv6(); got != want {
		t.Errorf("ranges of IPv6 %v, want %v", got, want)
	}
	m = &Manager{cfg: config(), podCIDR: m.podCIDR}
	m.cfg.Plan, m.cfg.Overlay = plan, podnetwork.OverlayRoutes
	m.cfg.NodeIP = netip.MustParseAddr("127.0.0.1") // Others reach no address of that device.
	if got := m.secondaryCIDRs(); got != (podnetwork.Ranges{}) {
		t.Errorf("plain routes without an address have %+v", got)
	}
}

func TestDualStackObstacle(t *testing.T) {
	lan, vpn := podnetwork.Path{Device: "eth0", MTU: 1500, Room: 1450}, podnetwork.Path{Device: "tailscale0", MTU: 1280, Room: 1230}
	for _, tt := range []struct{ got, want string }{
		{dualStackObstacle("", true, false, lan), ""},
		{dualStackObstacle(podnetwork.OverlayRoutes, true, true, vpn), ""},
		{dualStackObstacle(podnetwork.OverlayRoutes, true, false, lan), "has an address of only one IP family"},
		{dualStackObstacle("", false, false, lan), "remove ipv6.disable"},
		{dualStackObstacle("", true, true, vpn), "the MTU of tailscale0 is 1280, which leaves 1230 for pods"},
	} {
		if !strings.Contains(tt.got, tt.want) || tt.want == "" && tt.got != "" {
			t.Errorf("%q, want %q", tt.got, tt.want)
		}
	}
}

// IPVS leads IPv4 only. Who asks for it by name is told.
func TestProxyModeForIPv6(t *testing.T) {
	m := &Manager{cfg: config()}
	var err error
	if m.cfg.Plan, err = (clusternetwork.Choice{PodCIDR: "fd00:10:244::/56"}).Plan(); err != nil {
		t.Fatal(err)
	}
	if mode, err := m.detectProxyMode(); mode != proxy.ModeNFTables || err != nil {
		t.Errorf("%s, %v", mode, err)
	}
	m.cfg.ProxyMode = proxy.ModeIPVS
	if mode, err := m.detectProxyMode(); err == nil || !strings.Contains(err.Error(), "use auto or nftables") {
		t.Errorf("asked for ipvs: %s, %v", mode, err)
	}
}
