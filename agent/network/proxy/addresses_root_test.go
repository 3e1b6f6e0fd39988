//go:build root

package proxy_test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/proxy"
)

// TestNodeAddresses has a node with two networks and a device for services.
func TestNodeAddresses(t *testing.T) {
	primary, services := netip.MustParseAddr("192.168.77.1"), netip.MustParsePrefix("10.96.0.0/12")
	nettest.New(t, "node").Do(t, func() error {
		for name, address := range map[string]string{"first": "192.168.77.1/24", "second": "172.20.3.4/16", "services": "10.96.7.7/32", podnetwork.ServicesDevice: "203.0.113.7/32", "lo": "127.0.0.1/8"} {
			if err := addAddress(name, address); err != nil {
				return err
			}
		}
		for mode, want := range map[string][]netip.Addr{
			proxy.ModeIPVS:     {netip.MustParseAddr("172.20.3.4"), primary},
			proxy.ModeNFTables: {primary},
		} {
			if got, err := proxy.NodeAddresses(mode, primary, services); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s: node ports answer on %v, %v; want %v", mode, got, err, want)
			}
		}
		return nil
	})
}

func addAddress(device, address string) error {
	link, err := netlink.LinkByName(device)
	if err != nil {
		attrs := netlink.NewLinkAttrs()
		attrs.Name = device
		link = &netlink.Bridge{LinkAttrs: attrs}
		if err := netlink.LinkAdd(link); err != nil {
			return err
		}
	}
	addr, err := netlink.ParseAddr(address)
	if err != nil {
		return err
	}
	return netlink.AddrReplace(link, addr)
}
