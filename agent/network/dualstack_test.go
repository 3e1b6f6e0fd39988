package network

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

func config() *Config { return &Config{NodeName: "n1", NodeIP: netip.MustParseAddr("192.0.2.1")} }

// A node that cannot use the secondary IP family stays single-stack when its cluster becomes dual-stack.
func TestSingleStackNodeInDualStackCluster(t *testing.T) {
	plan := clusternetwork.Default()
	plan.Second = clusternetwork.Ranges{
		PodCIDR: netip.MustParsePrefix("fd00:10:244::/56"), NodeMaskSize: 64, ServiceCIDR: netip.MustParsePrefix("fd00:10:96::/112"),
	}
	secondaryCIDRs := func(cfg *Config) podnetwork.Ranges {
		cfg.Plan = plan
		m := &Manager{cfg: cfg, nodeAddresses: nodeAddresses{cfg: cfg}, podCIDR: netip.MustParsePrefix("10.244.1.0/24")}
		return m.secondaryCIDRs()
	}
	if got, want := secondaryCIDRs(config()) != (podnetwork.Ranges{}), podnetwork.HasIPv6(); got != want {
		t.Errorf("has IPv6 CIDRs: %v, want %v", got, want)
	}
	routed := config()
	routed.Overlay = clusternetwork.OverlayRoutes
	routed.NodeIP = netip.MustParseAddr("127.0.0.1") // The loopback interface has no routable IPv6 address.
	if got := secondaryCIDRs(routed); got != (podnetwork.Ranges{}) {
		t.Errorf("plain routes without an address have %+v", got)
	}
}

func TestDualStackObstacle(t *testing.T) {
	lan, vpn := podnetwork.Path{Device: "eth0", MTU: 1500, Room: 1450}, podnetwork.Path{Device: "tailscale0", MTU: 1280, Room: 1230}
	for _, tt := range []struct{ got, want string }{
		{dualStackObstacle("", true, false, lan), ""},
		{dualStackObstacle(clusternetwork.OverlayRoutes, true, true, vpn), ""},
		{dualStackObstacle(clusternetwork.OverlayRoutes, true, false, lan), "has an address of only one IP family"},
		{dualStackObstacle("", false, false, lan), "remove ipv6.disable"},
		{dualStackObstacle("", true, true, vpn), "the MTU of tailscale0 is 1280, which leaves 1230 for pods"},
	} {
		if !strings.Contains(tt.got, tt.want) || (tt.want == "" && tt.got != "") {
			t.Errorf("%q, want %q", tt.got, tt.want)
		}
	}
}

// The IPVS mode supports only IPv4, so selecting it explicitly is an error.
func TestProxyModeForIPv6(t *testing.T) {
	cfg := config()
	var err error
	if cfg.Plan, err = (clusternetwork.Choice{PodCIDR: "fd00:10:244::/56"}).Plan(); err != nil {
		t.Fatal(err)
	}
	if mode, err := cfg.detectProxyMode(); mode != proxy.ModeNFTables || err != nil {
		t.Errorf("%s, %v", mode, err)
	}
	cfg.ProxyMode = proxy.ModeIPVS
	if mode, err := cfg.detectProxyMode(); err == nil || !strings.Contains(err.Error(), "use auto or nftables") {
		t.Errorf("asked for ipvs: %s, %v", mode, err)
	}
}
