package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/watch"
	"github.com/musterhq/muster/internal/linux/netlist"
)

// ensureDevice creates a dummy interface that holds the address, and an nftables table of the same name, in
// the calling thread's network namespace.
func ensureDevice(name string, address netip.Addr) error {
	link, err := netlink.LinkByName(name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		attrs := netlink.NewLinkAttrs()
		attrs.Name = name
		link = &netlink.Dummy{LinkAttrs: attrs}
		err = netlink.LinkAdd(link)
		if errors.Is(err, unix.EOPNOTSUPP) {
			// The kernel has no dummy driver. A bridge without ports can hold an address too.
			link = &netlink.Bridge{LinkAttrs: attrs}
			err = netlink.LinkAdd(link)
		}
	}
	if err != nil {
		return err
	}
	if link.Type() != "dummy" && link.Type() != "bridge" {
		return fmt.Errorf("interface already exists with type %s", link.Type())
	}
	host := &netlink.Addr{IPNet: &net.IPNet{IP: address.AsSlice(), Mask: net.CIDRMask(address.BitLen(), address.BitLen())}}
	if address.Is6() {
		host.Flags = unix.IFA_F_NODAD // The address cannot be a duplicate, and is needed immediately.
	}
	if err := netlink.AddrReplace(link, host); err != nil {
		return fmt.Errorf("add address %s: %w", address, err)
	}
	if !hasTable(name, address) { // An existing table has the peers of the previous run.
		if err := writeFailoverTable(name, address, nil, nil); err != nil {
			return fmt.Errorf("create table: %w", err)
		}
	}
	return netlink.LinkSetUp(link)
}

// affects selects the events that damage the interface with this name, or its table.
func affects(name string) watch.Filter {
	return func(e watch.Event) bool {
		return e.Table == name || (e.On(name) && (e.Kind == watch.LinkChanged || e.Kind == watch.AddressDeleted))
	}
}

// SetPeers names up to MaxPeers other nodes that answer this node's queries while the agent is
// stopped, by their addresses in the pod network. It does not block.
func (s *Server) SetPeers(peers []netip.Addr) {
	if old := s.peers.Load(); old != nil && slices.Equal(*old, peers) {
		return
	}
	s.peers.Store(&peers)
	s.repairs.Trigger()
}

// maintainDevice writes the peers to the failover table. It also restores the interface and the table after
// another program changed them, such as a firewall that flushes the ruleset when it reloads.
func (s *Server) maintainDevice(ctx context.Context, failover bool) {
	name, address, watcher := s.cfg.Device, s.cfg.Address, s.cfg.Watcher
	family := uint8(nft.FamilyOf(address).Table)
	var written *[]netip.Addr
	version := watcher.Version(family, name)
	if !failover {
		written = new([]netip.Addr) // The previous run's peers must go.
		s.repairs.Trigger()
	}
	s.repairs.Run(ctx, func() error {
		if !isIntact(name, address) {
			if err := ensureDevice(name, address); err != nil {
				return err
			}
		}
		current, now := s.peers.Load(), watcher.Version(family, name)
		unknown := current == nil && failover // The table has the peers of the previous run.
		if now.Changes == version.Changes && (unknown || (current == written && now == version)) {
			return nil
		}
		var peers []netip.Addr
		if failover && !unknown { // Without the local table, peers would get every query.
			peers = *current
		}
		if err := writeFailoverTable(name, address, peers, watcher); err != nil {
			return err
		}
		written, version = current, now
		return nil
	})
}

// isIntact reports whether the interface is up with the address, and its table exists.
func isIntact(name string, address netip.Addr) bool {
	link, err := netlink.LinkByName(name)
	if err != nil || link.Attrs().Flags&net.FlagUp == 0 {
		return false
	}
	present, err := netlist.Addresses(link, netlink.FAMILY_ALL)
	return err == nil && slices.ContainsFunc(present, func(a netlink.Addr) bool { return a.IP.Equal(address.AsSlice()) }) && hasTable(name, address)
}

// RemoveDevice removes the interface that Run created, and its table. It succeeds if neither exists.
func RemoveDevice(name string) error {
	link, err := netlink.LinkByName(name)
	if err == nil {
		err = netlink.LinkDel(link)
	}
	if err == nil || errors.As(err, &netlink.LinkNotFoundError{}) {
		return removeTable(name)
	}
	return fmt.Errorf("delete %s: %w", name, err)
}
