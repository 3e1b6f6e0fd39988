package clusternetwork_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

func TestOverlayOfANode(t *testing.T) {
	for name, test := range map[string]struct {
		traffic    clusternetwork.Traffic
		flag, want string
	}{
		"before the upgrade is confirmed": {want: "vxlan"},
		"the cluster's":                   {traffic: clusternetwork.Traffic{Overlay: "wireguard"}, want: "wireguard"},
		"the node's own":                  {traffic: clusternetwork.Traffic{Overlay: "wireguard"}, flag: "routes", want: "routes"},
		"an administrator's":              {traffic: clusternetwork.Traffic{Overlay: "vxlan", Overrides: true}, flag: "wireguard", want: "vxlan"},
		"an encrypted cluster":            {traffic: clusternetwork.Traffic{Overlay: "wireguard", Encrypted: true}, flag: "vxlan", want: "wireguard"},
	} {
		if got := test.traffic.OverlayOf(test.flag); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

func TestParseTrusted(t *testing.T) {
	for text, want := range map[string]string{
		"fd00::/8 192.168.1.7/24 10.0.0.1 192.168.1.0/24": "[10.0.0.1/32 192.168.1.0/24 fd00::/8]",
		"office":              "neither a CIDR",
		"::ffff:10.0.0.0/104": "neither a CIDR",
		strings.Repeat("10.0.0.1 ", clusternetwork.MaxTrustedNetworks+1): "at most",
	} {
		networks, err := clusternetwork.ParseTrusted(strings.Fields(text))
		if got := fmt.Sprint(networks, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestTrafficMessage(t *testing.T) {
	sent := &clusterv1.PodTraffic{Overlay: "wireguard", Overrides: true, Encrypted: true, TrustedNetworks: []string{"10.0.0.0/8"}}
	traffic, err := clusternetwork.TrafficFrom(sent)
	back := traffic.Message()
	if err != nil || back.GetOverlay() != "wireguard" || !back.GetOverrides() || !back.GetEncrypted() || !slices.Equal(back.GetTrustedNetworks(), sent.GetTrustedNetworks()) {
		t.Errorf("got %v, %v", back, err)
	}
	if _, err := clusternetwork.TrafficFrom(&clusterv1.PodTraffic{Overlay: "newer"}); err == nil {
		t.Error("an unknown overlay is accepted")
	}
}
