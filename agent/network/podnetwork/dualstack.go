package podnetwork

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/netlist"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// In a dual-stack cluster, a pod's secondary address is derived from its primary one (see
// clusternetwork.SecondAddress), so nothing more is stored. With a tunnel, both families use the same one,
// and nodes need no secondary address. With direct routes, the next hop is the node's address of the same
// family.

const (
	settings6   = "net/ipv6/conf/"
	forwarding6 = settings6 + "all/forwarding"
)

func (n *Network) isDualStack() bool { return n.cfg.Second != (Ranges{}) }

func (n *Network) hasIPv6() bool { return n.isDualStack() || n.cfg.NodeIP.Is6() }

// SecondAddress returns a pod's secondary address, given its primary one. It is invalid in a single-stack
// cluster.
func (n *Network) SecondAddress(first netip.Addr) netip.Addr {
	return clusternetwork.SecondAddress(first, n.cfg.PodCIDR, n.cfg.Second.PodCIDR)
}

// SecondNodeIP returns a stable address of the other family on the interface that has first. It is invalid if
// there is none.
func SecondNodeIP(first netip.Addr) (netip.Addr, error) {
	link, err := deviceOf(first)
	if err != nil {
		return netip.Addr{}, err
	}
	family := netlink.FAMILY_V6
	if first.Is6() {
		family = netlink.FAMILY_V4
	}
	list, err := netlist.Addresses(link, family)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("list addresses of %s: %w", link.Attrs().Name, err)
	}
	list = slices.DeleteFunc(list, func(a netlink.Addr) bool {
		return a.Flags&(unix.IFA_F_TEMPORARY|unix.IFA_F_DEPRECATED|unix.IFA_F_TENTATIVE|unix.IFA_F_DADFAILED) != 0 || !a.IP.IsGlobalUnicast()
	})
	if own := slices.DeleteFunc(slices.Clone(list), isFloating); len(own) > 0 {
		list = own
	}
	var found netip.Addr
	for _, a := range list {
		if addr := addrOf(a.IP); !found.IsValid() || addr.Less(found) {
			found = addr
		}
	}
	return found, nil
}

// forward6 enables IPv6 forwarding. A router ignores router advertisements unless accept_ra is 2, so the
// machine would otherwise lose its default route.
func (n *Network) forward6(underlay netlink.Link) error {
	uplinks, err := n.uplinks(underlay)
	if err != nil {
		return err
	}
	for _, name := range uplinks {
		accept := settings6 + name + "/accept_ra"
		if present, err := os.ReadFile("/proc/sys/" + accept); err == nil && string(present) == "1\n" {
			if err := n.cfg.Sysctls.Set(accept + "=2"); err != nil {
				return err
			}
		}
	}
	return n.cfg.Sysctls.Set(append([]string{forwarding6 + "=1"}, ownSettings6(n.cfg.Bridge)...)...)
}

// ownSettings6 enables IPv6 on one of the agent's interfaces. Its addresses are unique, and duplicate address
// detection would delay the link-local ones. Pods must not be able to advertise a default route to the node.
func ownSettings6(device string) []string {
	return []string{settings6 + device + "/disable_ipv6=0", settings6 + device + "/accept_dad=0", settings6 + device + "/accept_ra=0"}
}

// uplinks returns the interfaces that may receive the default route by router advertisement: the underlay
// and, while forwarding is still off, all physical interfaces and those that already have such a route.
func (n *Network) uplinks(underlay netlink.Link) ([]string, error) {
	out := []string{underlay.Attrs().Name}
	if present, err := os.ReadFile("/proc/sys/" + forwarding6); err != nil || string(present) != "0\n" {
		return out, err
	}
	hasRARoute := map[int]bool{}
	routes, err := netlist.RoutesLike(netlink.FAMILY_V6, &netlink.Route{Protocol: unix.RTPROT_RA}, netlink.RT_FILTER_PROTOCOL)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	for _, r := range routes {
		hasRARoute[r.LinkIndex] = true
	}
	links, err := netlist.Links()
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	for _, l := range links {
		if hardware := l.Type() == "device" && l.Attrs().Flags&net.FlagLoopback == 0; hardware || hasRARoute[l.Attrs().Index] {
			out = append(out, l.Attrs().Name)
		}
	}
	return out, nil
}

// HasIPv6 reports whether IPv6 is available in this network namespace.
func HasIPv6() bool {
	_, err := os.Stat("/proc/sys/" + forwarding6)
	return !errors.Is(err, fs.ErrNotExist)
}
