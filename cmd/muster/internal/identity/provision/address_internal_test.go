package provision

import (
	"errors"
	"maps"
	"net/netip"
	"strings"
	"testing"
)

// A machine has several addresses. Others know it by one of them, which it keeps.
func TestChooseAddress(t *testing.T) {
	lan, nat, vpn, far := netip.MustParseAddr("192.168.9.5"), netip.MustParseAddr("10.0.2.15"), netip.MustParseAddr("10.8.0.2"), "192.168.9.1"
	docker, six := netip.MustParseAddr("172.17.0.1"), netip.MustParseAddr("fd77::5")
	own := map[netip.Addr]string{netip.MustParseAddr("127.0.0.1"): "lo", docker: "docker0", lan: "eth1"}
	with := func(more map[netip.Addr]string) map[netip.Addr]string {
		maps.Copy(more, own)
		return more
	}
	for name, test := range map[string]struct {
		hints     AddressHints
		present   map[netip.Addr]string
		byDefault netip.Addr
		want      netip.Addr
		wantErr   string // in the error
	}{
		"the default route's":                  {present: with(map[netip.Addr]string{nat: "eth0"}), byDefault: nat, want: nat},
		"the one that leads to the servers":    {hints: AddressHints{Servers: []string{far}}, present: with(map[netip.Addr]string{nat: "eth0"}), byDefault: nat, want: lan},
		"a VPN took the default route":         {hints: AddressHints{Before: []string{lan.String()}}, present: with(map[netip.Addr]string{vpn: "tun0"}), byDefault: vpn, want: lan},
		"the only server, and a VPN":           {hints: AddressHints{Before: []string{lan.String()}, Servers: []string{lan.String()}}, present: with(map[netip.Addr]string{vpn: "tun0"}), byDefault: vpn, want: lan},
		"the old one is gone":                  {hints: AddressHints{Before: []string{"192.168.9.77"}}, present: with(map[netip.Addr]string{nat: "eth0"}), byDefault: nat, want: nat},
		"also has that of a lost server":       {hints: AddressHints{Before: []string{nat.String(), lan.String()}}, present: with(map[netip.Addr]string{nat: "eth1"}), byDefault: lan, want: lan},
		"no route, one address":                {present: own, want: lan},
		"no route, two addresses":              {present: with(map[netip.Addr]string{nat: "eth0"}), wantErr: "10.0.2.15 (eth0), 192.168.9.5 (eth1)"},
		"no route, and the one it had":         {hints: AddressHints{Before: []string{lan.String()}}, present: with(map[netip.Addr]string{nat: "eth0"}), want: lan},
		"IPv6, by the default route":           {hints: AddressHints{IPv6: true}, present: with(map[netip.Addr]string{six: "eth0"}), byDefault: six, want: six},
		"IPv6 without a route":                 {hints: AddressHints{IPv6: true}, present: with(map[netip.Addr]string{six: "eth0"}), want: six},
		"IPv6 alone, and nobody asks for it":   {present: map[netip.Addr]string{six: "eth0"}, wantErr: "set --pod-cidr to an IPv6 CIDR"},
		"IPv6 alone, and servers have IPv4":    {hints: AddressHints{Servers: []string{"192.168.8.1"}}, present: map[netip.Addr]string{six: "eth0"}, wantErr: "the cluster's servers, such as 192.168.8.1"},
		"servers have IPv6":                    {hints: AddressHints{Servers: []string{"fd77::2"}}, present: with(map[netip.Addr]string{six: "eth0"}), byDefault: six, want: six},
		"the network of the old one is not up": {hints: AddressHints{Before: []string{nat.String()}}, present: own, wantErr: "unreachable"},
	} {
		t.Run(name, func(t *testing.T) {
			source := func(to netip.Addr) (netip.Addr, error) {
				switch {
				case to.String() == far:
					return lan, nil
				case test.byDefault.IsValid() && test.byDefault.Is6() == to.Is6():
					return test.byDefault, nil
				}
				return netip.Addr{}, errors.New("network is unreachable")
			}
			got, err := test.hints.choose(test.present, source)
			if got != test.want || (err != nil) != (test.wantErr != "") || (err != nil && !strings.Contains(err.Error(), test.wantErr)) {
				t.Errorf("%v, %v; want %v%s", got, err, test.want, test.wantErr)
			}
		})
	}
}
