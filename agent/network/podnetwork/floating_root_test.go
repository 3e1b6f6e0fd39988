//go:build root

package podnetwork_test

import (
	"maps"
	"math"
	"net/netip"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
)

// TestFloatingAddresses gives a device one address after the other.
func TestFloatingAddresses(t *testing.T) {
	machine, first := nettest.New(t, "machine"), netip.MustParsePrefix("192.168.77.5/24")
	nettest.Veth(t, machine, "eth0", nettest.New(t, "router"), "eth0")
	machine.AddAddress(t, "eth0", first)
	floating := map[netip.Addr]bool{}
	for _, step := range []struct {
		what, address    string
		preferred, valid int
		floats           bool
		second           string
	}{
		{what: "kube-vip's", address: "fd77::1/128", valid: math.MaxInt32, floats: true, second: "invalid IP"},
		{what: "kube-vip's with a network", address: "192.168.77.2/24", valid: math.MaxInt32, floats: true, second: "invalid IP"},
		{what: "the only one that may be a source", address: "fd77::3/128", floats: true, second: "fd77::3"},
		{what: "DHCP's", address: "fd77::9/128", preferred: 3600, valid: 3600, second: "fd77::9"},
		{what: "one with a network", address: "fd77::5/64", second: "fd77::5"},
		{what: "keepalived's", address: "fd77::2/128", floats: true, second: "fd77::5"},
	} {
		machine.Do(t, func() error {
			link, err := netlink.LinkByName("eth0")
			if err != nil {
				return err
			}
			a, err := netlink.ParseAddr(step.address)
			if err != nil {
				return err
			}
			a.PreferedLft, a.ValidLft, a.Flags = step.preferred, step.valid, unix.IFA_F_NODAD
			return netlink.AddrAdd(link, a)
		})
		if step.floats {
			floating[netip.MustParsePrefix(step.address).Addr()] = true
		}
		machine.Do(t, func() error {
			if got, err := podnetwork.Floating("eth0"); err != nil || !maps.Equal(got, floating) {
				t.Errorf("after %s these float: %v, %v; want %v", step.what, got, err, floating)
			}
			second, err := podnetwork.SecondNodeIP(first.Addr())
			if second.String() != step.second {
				t.Errorf("after %s the node's second address is %s, not %s", step.what, second, step.second)
			}
			return err
		})
	}
}
