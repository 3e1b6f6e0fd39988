package dev

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/forward"
	"github.com/musterhq/muster/agent/network/ruleset"
	"github.com/musterhq/muster/internal/linux/netlist"
)

const (
	netnsDir       = "/run/netns"
	forwardingFile = "/proc/sys/net/ipv4/ip_forward"
	aliasPrefix    = "muster dev cluster "
	memberDevice   = "eth0"
)

// These prefixes contain the subnets of all clusters.
var (
	subnets  = netip.MustParsePrefix("10.89.0.0/16")
	subnets6 = netip.MustParsePrefix("fd00:10:89::/48")
)

// createNetwork picks a free subnet and creates the cluster's bridge. Creating the bridge claims the subnet,
// because interface names are unique.
func (c *Cluster) createNetwork() error {
	used, err := usedSubnets()
	if err != nil {
		return err
	}
	for index := 1; index < 255; index++ {
		if used[index] {
			continue
		}
		c.setIndex(index)
		bridge := &netlink.Bridge{Name: c.subnet().bridge()}
		err := netlink.LinkAdd(bridge)
		if errors.Is(err, unix.EEXIST) {
			continue
		}
		if err != nil {
			return fmt.Errorf("create bridge %s: %w", c.subnet().bridge(), err)
		}
		return c.setUpBridge(bridge)
	}
	return errors.New("no subnet of 10.89.0.0/16 is free: remove unused clusters with `muster dev down`")
}

func (c *Cluster) setUpBridge(bridge *netlink.Bridge) error {
	if err := netlink.LinkSetAlias(bridge, aliasPrefix+c.Name); err != nil {
		return fmt.Errorf("set alias of bridge %s: %w", c.subnet().bridge(), err)
	}
	if err := netlink.AddrAdd(bridge, address(c.subnet().gateway())); err != nil {
		return fmt.Errorf("add address to bridge %s: %w", c.subnet().bridge(), err)
	}
	if err := netlink.LinkSetUp(bridge); err != nil {
		return fmt.Errorf("bring up bridge %s: %w", c.subnet().bridge(), err)
	}
	if err := c.subnet().passDocker(); err != nil {
		return err
	}
	if c.IPv6 {
		return nil // Members reach each other without forwarding on the host.
	}
	forwarding, err := os.ReadFile(forwardingFile)
	if err != nil {
		return fmt.Errorf("read IP forwarding setting: %w", err)
	}
	if strings.TrimSpace(string(forwarding)) == "0" {
		c.ForwardingWasOff = true
		if err := os.WriteFile(forwardingFile, []byte("1"), 0); err != nil {
			return fmt.Errorf("enable IP forwarding: %w", err)
		}
	}
	return c.subnet().masquerade()
}

// passDocker lets the members' packets pass Docker's DROP policy. With br_netfilter, it also applies between members.
func (s subnet) passDocker() error {
	_, err := forward.Sync(context.Background(), forwardChain(s.bridge()), func(t ruleset.Table) []forward.Rule {
		if !t.Filters(s.gateway().Addr()) {
			return nil
		}
		return []forward.Rule{{In: s.bridge()}, {Out: s.bridge(), Match: forward.Established}}
	})
	return err
}

func forwardChain(bridge string) string { return strings.ToUpper(bridge) }

// usedSubnets finds the 10.89.X networks that this machine routes anywhere.
func usedSubnets() (map[int]bool, error) {
	routes, err := netlist.Routes(nil, netlink.FAMILY_V4)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	used := make(map[int]bool)
	for _, route := range routes {
		if route.Dst == nil {
			continue
		}
		if ip := route.Dst.IP.To4(); ip != nil && ip[0] == 10 && ip[1] == 89 {
			used[int(ip[2])] = true
		}
	}
	return used, nil
}

// masquerade gives members outbound access through NAT, in a per-cluster nftables table.
func (s subnet) masquerade() error {
	conn, err := nftables.New()
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	table := conn.AddTable(&nftables.Table{Name: tableName(s.bridge()), Family: nftables.TableFamilyIPv4})
	chain := conn.AddChain(&nftables.Chain{
		Name: "postrouting", Table: table, Type: nftables.ChainTypeNAT,
		Hooknum: nftables.ChainHookPostrouting, Priority: nftables.ChainPriorityNATSource,
	})
	network := s.gateway().Masked().Addr().As4()
	device := make([]byte, unix.IFNAMSIZ)
	copy(device, s.bridge())
	conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: 12, Len: 3}, // source, its first three octets
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: network[:3]},
		&expr.Meta{Key: expr.MetaKeyOIFNAME, Register: 1},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: device},
		&expr.Masq{},
	}})
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("create nftables table %s: %w", table.Name, err)
	}
	return nil
}

func tableName(bridge string) string { return strings.ReplaceAll(bridge, "-", "_") }

// attach creates a member's network namespace and connects it to the bridge.
func (c *Cluster) attach(m *Member) error {
	bridge, err := netlink.LinkByName(c.subnet().bridge())
	if err != nil {
		return fmt.Errorf("attach %s: bridge %s: %w", m.Name, c.subnet().bridge(), err)
	}
	err = inNewNamespace(c.netns(m), func(namespace netns.NsHandle) error {
		return c.subnet().plug(m, bridge, namespace)
	})
	if err != nil {
		return fmt.Errorf("attach %s: %w", m.Name, err)
	}
	return nil
}

// plug runs on a thread in the member's namespace; outside is the host's namespace.
func (s subnet) plug(m *Member, bridge netlink.Link, outside netns.NsHandle) error {
	host, err := netlink.NewHandleAt(outside)
	if err != nil {
		return err
	}
	defer host.Close()
	inside, err := netns.Get()
	if err != nil {
		return err
	}
	defer inside.Close()
	veth := &netlink.Veth{
		Name: s.veth(m), MasterIndex: bridge.Attrs().Index,
		PeerName:      memberDevice,
		PeerNamespace: netlink.NsFd(inside),
		// The MAC address survives a power-off. Otherwise neighbours would use the old one for up to 10 seconds.
		PeerHardwareAddr: hardwareAddress(m.IP),
	}
	if err := host.LinkAdd(veth); err != nil {
		return fmt.Errorf("create veth %s: %w", s.veth(m), err)
	}
	if err := host.LinkSetUp(veth); err != nil {
		return fmt.Errorf("bring up veth %s: %w", s.veth(m), err)
	}
	for _, name := range []string{"lo", memberDevice} {
		link, err := netlink.LinkByName(name)
		if err != nil {
			return fmt.Errorf("find network interface %s: %w", name, err)
		}
		if name == memberDevice {
			if err := netlink.AddrAdd(link, address(netip.PrefixFrom(m.IP, s.gateway().Bits()))); err != nil {
				return fmt.Errorf("add address to %s: %w", name, err)
			}
		}
		if err := netlink.LinkSetUp(link); err != nil {
			return fmt.Errorf("bring up %s: %w", name, err)
		}
	}
	return netlink.RouteAdd(&netlink.Route{Gw: net.IP(s.gateway().Addr().AsSlice())})
}

// hardwareAddress derives a locally administered MAC address from an IP address.
func hardwareAddress(ip netip.Addr) net.HardwareAddr {
	raw := ip.AsSlice()
	return append(net.HardwareAddr{0x02, 0x58}, raw[len(raw)-4:]...)
}

// detach removes a member's veth pair and network namespace.
func (c *Cluster) detach(m *Member) error {
	link, err := netlink.LinkByName(c.subnet().veth(m))
	if err == nil {
		err = netlink.LinkDel(link)
	}
	if err != nil && !errors.As(err, &netlink.LinkNotFoundError{}) {
		return fmt.Errorf("remove veth %s: %w", c.subnet().veth(m), err)
	}
	return removeNamespace(c.netns(m))
}

// setLink sets a member's network link up or down.
func (s subnet) setLink(m *Member, up bool) error {
	link, err := netlink.LinkByName(s.veth(m))
	if err != nil {
		return fmt.Errorf("find network link of %s: %w", m.Name, err)
	}
	if up {
		err = netlink.LinkSetUp(link)
	} else {
		err = netlink.LinkSetDown(link)
	}
	if err != nil {
		return fmt.Errorf("set network link of %s: %w", m.Name, err)
	}
	return nil
}

func (s subnet) isCut(m *Member) bool {
	link, err := netlink.LinkByName(s.veth(m))
	return err == nil && link.Attrs().Flags&net.FlagUp == 0
}

// otherClusters reports whether any cluster's bridge remains.
func otherClusters() (bool, error) {
	links, err := netlist.Links()
	if err != nil {
		return false, fmt.Errorf("list links: %w", err)
	}
	for _, link := range links {
		if strings.HasPrefix(link.Attrs().Alias, aliasPrefix) {
			return true, nil
		}
	}
	return false, nil
}

func address(prefix netip.Prefix) *netlink.Addr {
	out := &netlink.Addr{IPNet: &net.IPNet{IP: prefix.Addr().AsSlice(), Mask: net.CIDRMask(prefix.Bits(), prefix.Addr().BitLen())}}
	if prefix.Addr().Is6() {
		out.Flags = unix.IFA_F_NODAD // The address is unique, so skip the wait for duplicate detection.
	}
	return out
}
