package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/linux/netlist"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// addressInterval is how often the machine's addresses are polled between netlink notifications.
	addressInterval = 3 * time.Second
	// settleDelay lets a change complete: the old address is removed before the new one and its route appear.
	settleDelay = 300 * time.Millisecond
)

// movedError stops an agent whose machine has a new address.
type movedError struct{ to netip.Addr }

func (e movedError) Error() string { return fmt.Sprintf("node address changed to %s", e.to) }

// Moved reports whether an agent stopped because its machine has a new address.
func Moved(err error) bool {
	var moved movedError
	return errors.As(err, &moved)
}

// machine is the source of address information.
type machine struct {
	// device returns the interface that has the address, or "" if none has.
	device func(netip.Addr) (string, error)
	// addresses returns the global addresses of an interface.
	addresses func(device string) ([]netip.Addr, error)
	// floating returns the addresses of an interface that look like load balancer addresses.
	floating func(device string) (map[netip.Addr]bool, error)
	// route returns the source address of the route to the servers, or of the default route.
	route func() (netip.Addr, error)
	// changes receives a value after addresses change. The pods of an unreachable node are replaced within
	// seconds, so the node must return quickly with its new address.
	changes <-chan struct{}
	// configured is the address from --node-ip, if any. The node returns to it from a substitute.
	configured netip.Addr
}

// followAddress returns a movedError when the node's address has been replaced by another. It ignores
// additional addresses and temporary network outages.
func followAddress(ctx context.Context, logger *slog.Logger, ip netip.Addr, m machine) error {
	device, err := m.device(ip)
	if err != nil {
		return err
	}
	if floating, _ := m.floating(device); floating[ip] { // Then the next address will look floating too.
		m.floating = func(string) (map[netip.Addr]bool, error) { return nil, nil }
	}
	tick := time.NewTicker(addressInterval)
	defer tick.Stop()
	for lost := false; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-m.changes:
			time.Sleep(settleDelay)
		}
		if m.hasRegained(ip) {
			logger.Warn("the configured node address has returned; restarting the agent with that address", "address", m.configured, "old", ip)
			return movedError{m.configured}
		}
		now, err := m.device(ip)
		if err != nil {
			logger.Warn("node address lookup failed", "address", ip, "error", err)
			continue
		}
		if now == "" && !lost {
			logger.Warn("node address is no longer on any network interface; other nodes cannot reach this node", "address", ip)
		}
		lost = now == ""
		if !lost {
			continue
		}
		if to := m.replacement(device); to.IsValid() {
			logger.Warn("node address changed; restarting the agent with the new address", "address", to, "old", ip)
			return movedError{to}
		}
	}
}

// replacement returns the new address, if any: that of the default route, or else the first address of the
// same interface. It skips load balancer addresses, which move between machines.
func (m machine) replacement(device string) netip.Addr {
	floating, _ := m.floating(device) // A removed interface has none.
	if to, err := m.route(); err == nil && !to.IsLoopback() && !floating[to] {
		return to
	}
	present, _ := m.addresses(device)
	if i := slices.IndexFunc(present, func(a netip.Addr) bool { return !floating[a] }); i >= 0 {
		return present[i]
	}
	return netip.Addr{}
}

// hasRegained reports whether the node runs with a substitute, although the machine has the configured address.
func (m machine) hasRegained(ip netip.Addr) bool {
	if !m.configured.IsValid() || m.configured == ip {
		return false
	}
	device, _ := m.device(m.configured) // The next check tries again.
	return device != ""
}

// fixed returns a machine whose node has an address from --node-ip, which only its substitute can replace.
func (m machine) fixed(configured netip.Addr, substitute func() netip.Addr) machine {
	m.configured = configured
	m.addresses = func(string) ([]netip.Addr, error) { return nil, nil }
	m.route = func() (netip.Addr, error) {
		if address := substitute(); address.IsValid() {
			return address, nil
		}
		return netip.Addr{}, errors.New("the address is fixed")
	}
	return m
}

// thisMachine reads addresses from the kernel, and watches them until ctx ends. A replacement address must be
// of the same IP family.
func thisMachine(ctx context.Context, logger *slog.Logger, ip netip.Addr) machine {
	addresses := func(device string) ([]netip.Addr, error) { return addressesOf(device, ip.Is6()) }
	return machine{device: deviceOf, addresses: addresses, floating: podnetwork.Floating, changes: addressChanges(ctx, logger)}
}

// addressChanges returns a channel that holds one value after any number of changes.
func addressChanges(ctx context.Context, logger *slog.Logger) <-chan struct{} {
	changed := make(chan struct{}, 1)
	updates := make(chan netlink.AddrUpdate)
	missed := func(err error) {
		if ctx.Err() == nil {
			logger.Warn("address change subscription failed; polling instead", "interval", addressInterval, "error", err)
		}
	}
	if err := netlink.AddrSubscribeWithOptions(updates, ctx.Done(), netlink.AddrSubscribeOptions{ErrorCallback: missed}); err != nil {
		missed(err)
		return nil
	}
	go func() {
		for range updates {
			wait.Notify(changed)
		}
	}()
	return changed
}

func deviceOf(ip netip.Addr) (string, error) {
	list, err := netlist.Addresses(nil, netlink.FAMILY_ALL)
	if err != nil {
		return "", fmt.Errorf("list addresses: %w", err)
	}
	i := slices.IndexFunc(list, func(a netlink.Addr) bool { return a.IP.Equal(ip.AsSlice()) })
	if i < 0 {
		return "", nil
	}
	link, err := netlink.LinkByIndex(list[i].LinkIndex)
	if err != nil {
		return "", fmt.Errorf("find network interface of %s: %w", ip, err)
	}
	return link.Attrs().Name, nil
}

func addressesOf(device string, six bool) ([]netip.Addr, error) {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return nil, fmt.Errorf("find network interface %s: %w", device, err)
	}
	family := netlink.FAMILY_V4
	if six {
		family = netlink.FAMILY_V6
	}
	list, err := netlist.Addresses(link, family)
	if err != nil {
		return nil, fmt.Errorf("list addresses of %s: %w", device, err)
	}
	var out []netip.Addr
	for _, a := range list {
		if addr, ok := netip.AddrFromSlice(a.IP); ok && a.Scope == int(netlink.SCOPE_UNIVERSE) {
			out = append(out, addr.Unmap())
		}
	}
	return out, nil
}
