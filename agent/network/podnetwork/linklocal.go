package podnetwork

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/netlist"
)

// noAddressGeneration is IN6_ADDR_GEN_MODE_NONE of linux/if_link.h.
const noAddressGeneration = 1

// dropLinkLocal removes the IPv6 link-local address that the kernel assigns to a pod's interface, even in an
// IPv4-only cluster. Pods could use it to reach each other and the node, bypassing NetworkPolicies, which
// identify pods by their pod IPs.
func dropLinkLocal(pod *netlink.Handle, device netlink.Link) error {
	err := pod.LinkSetIP6AddrGenMode(device, noAddressGeneration)
	if errors.Is(err, unix.EAFNOSUPPORT) || errors.Is(err, unix.EOPNOTSUPP) {
		return nil // The kernel has no IPv6, or the MTU is too small for it.
	}
	if err != nil {
		return fmt.Errorf("disable the link-local address of %s in the pod: %w", podDevice, err)
	}
	present, err := netlist.Whole(func() ([]netlink.Addr, error) {
		return pod.AddrList(device, netlink.FAMILY_V6) // of a pod that an older version attached
	})
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	for i := range present {
		if !present[i].IP.IsLinkLocalUnicast() {
			continue
		}
		if err := pod.AddrDel(device, &present[i]); err != nil {
			return fmt.Errorf("delete address %s: %w", present[i].IPNet, err)
		}
	}
	return nil
}

// pinGateway adds a permanent neighbour entry for the pod's IPv6 gateway. The kernel probes neighbours only
// from a link-local address, so a dynamic entry would fail periodically.
func pinGateway(pod *netlink.Handle, device netlink.Link, gateway netip.Addr, hardware net.HardwareAddr) error {
	err := pod.NeighSet(&netlink.Neigh{
		LinkIndex: device.Attrs().Index, Family: netlink.FAMILY_V6, State: netlink.NUD_PERMANENT,
		IP: gateway.AsSlice(), HardwareAddr: hardware,
	})
	if err != nil {
		return fmt.Errorf("add neighbour entry for gateway %s: %w", gateway, err)
	}
	return nil
}
