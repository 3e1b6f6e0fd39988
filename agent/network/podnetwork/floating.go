package podnetwork

import (
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/netlist"
)

// Floating returns the addresses of an interface that look like virtual IPs of kube-vip or keepalived. The
// primary address of a cloud machine may look the same.
func Floating(device string) (map[netip.Addr]bool, error) {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return nil, fmt.Errorf("find interface %s: %w", device, err)
	}
	list, err := netlist.Addresses(link, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list addresses of %s: %w", device, err)
	}
	out := map[netip.Addr]bool{}
	for _, a := range list {
		if isFloating(a) {
			out[addrOf(a.IP)] = true
		}
	}
	return out, nil
}

// isFloating reports whether an address is deprecated, or is a permanent /32 or /128. DHCP may also assign
// single addresses, but those expire.
func isFloating(a netlink.Addr) bool {
	ones, bits := a.Mask.Size()
	return a.Flags&unix.IFA_F_DEPRECATED != 0 || (ones == bits && a.Flags&unix.IFA_F_PERMANENT != 0)
}
