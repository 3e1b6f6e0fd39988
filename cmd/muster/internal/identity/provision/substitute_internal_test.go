package provision

import (
	"net/netip"
	"strings"
	"testing"
)

func TestSubstitute(t *testing.T) {
	for name, test := range map[string]struct {
		lost, own, want string
		anySubnet       bool
	}{
		"still present":     {lost: "10.0.0.1", own: "eth0=10.0.0.9/24 eth0=10.0.0.1/24", anySubnet: true},
		"new lease":         {lost: "10.0.0.1", own: "eth0=10.0.0.9/24", want: "10.0.0.9"},
		"second interface":  {lost: "10.0.0.1", own: "eth0=10.0.2.15/24 eth1=10.0.0.9/24", want: "10.0.0.9"},
		"another network":   {lost: "10.0.0.1", own: "eth0=192.168.1.9/24 docker0=172.17.0.1/16", anySubnet: true, want: "192.168.1.9"},
		"forwarded address": {lost: "10.0.0.1", own: "eth0=192.168.1.9/24"},
		"several networks":  {lost: "10.0.0.1", own: "eth0=192.168.1.9/24 eth1=192.168.2.9/24", anySubnet: true},
		"VPN is down":       {lost: "100.64.0.1", own: "eth0=192.168.1.9/24", anySubnet: true},
		"never public":      {lost: "10.0.0.1", own: "eth0=203.0.113.9/24", anySubnet: true},
	} {
		var own []subnet
		for field := range strings.FieldsSeq(test.own) {
			device, prefix, _ := strings.Cut(field, "=")
			own = append(own, subnet{netip.MustParsePrefix(prefix), device})
		}
		route := func(to netip.Addr) (netip.Addr, error) {
			for _, s := range own {
				if s.Contains(to) {
					return s.Addr(), nil
				}
			}
			return own[0].Addr(), nil
		}
		want, _ := netip.ParseAddr(test.want)
		if got := substitute(netip.MustParseAddr(test.lost), test.anySubnet, own, route); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
