package announce

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/ndp"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/watch"
	"github.com/musterhq/muster/internal/linux/netlist"
)

const (
	standbyTable = "muster-announce"
	// lifetime is how long the kernel responds after the table was last written. It bounds what is left after
	// a rollback to a version that does not know the table.
	lifetime = time.Hour
	// refresh is how often an unchanged table is rewritten.
	refresh = 10 * time.Minute
	// recheck is how often the table is read, to restore addresses that its rules have released.
	recheck = time.Minute
)

// standby maintains the nftables table that responds for the addresses without this process.
type standby struct {
	mu        sync.Mutex
	watcher   *watch.Watcher
	version   watch.Version
	addresses map[device][]netip.Addr

	written, checked time.Time
}

// set makes the kernel respond for exactly these addresses.
func (s *standby) set(addresses map[device][]netip.Addr) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if maps.EqualFunc(addresses, s.addresses, slices.Equal) && time.Since(s.written) < refresh && s.intact() {
		return nil
	}
	return s.write(addresses)
}

// write replaces the table. The caller holds mu.
func (s *standby) write(addresses map[device][]netip.Addr) error {
	s.addresses, s.written, s.checked = make(map[device][]netip.Addr, len(addresses)), time.Now(), time.Now()
	for at, list := range addresses {
		s.addresses[at] = slices.Clone(list) // The responders modify their slices.
	}
	version := s.watcher.Version(unix.NFPROTO_NETDEV, standbyTable)
	err := writeStandby(addresses, s.watcher)
	if err == nil {
		s.version = version
	}
	return err
}

// repair restores the table and the multicast groups after another program has changed them.
func (s *standby) repair() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := s.watcher.Version(unix.NFPROTO_NETDEV, standbyTable).Changes != s.version.Changes
	switch {
	case changed || (len(s.addresses) > 0 && !(nft.Family{Table: nftables.TableFamilyNetdev}).HasRules(standbyTable)):
		return s.write(s.addresses)
	case len(s.addresses) == 0:
		return nil
	}
	return joinGroups(s.addresses)
}

// intact reports whether the kernel still has all addresses. It checks at most once per recheck.
func (s *standby) intact() bool {
	if time.Since(s.checked) < recheck {
		return true
	}
	s.checked = time.Now()
	held, err := standbyAddresses()
	return err == nil && len(held) == len(slices.Concat(slices.Collect(maps.Values(s.addresses))...))
}

// Remove stops the kernel from responding. It succeeds if there is no table.
func Remove() error { return writeStandby(nil, nil) }

func writeStandby(addresses map[device][]netip.Addr, watcher *watch.Watcher) error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	table, err := findStandby(conn)
	if err != nil || (table == nil && len(addresses) == 0) {
		return err
	}
	if table != nil {
		conn.DelTable(table)
	}
	if len(addresses) > 0 {
		table = conn.AddTable(&nftables.Table{Name: standbyTable, Family: nftables.TableFamilyNetdev})
	}
	var errs []error
	for at, list := range addresses {
		errs = append(errs, addResponder(conn, table, at, list))
	}
	if err := errors.Join(append(errs, watcher.Quietly(conn.Flush), joinGroups(addresses))...); err != nil {
		return fmt.Errorf("write table %s: %w", standbyTable, err)
	}
	return nil
}

func findStandby(conn *nftables.Conn) (*nftables.Table, error) {
	tables, err := conn.ListTablesOfFamily(nftables.TableFamilyNetdev)
	if err != nil {
		return nil, fmt.Errorf("list tables: %w", err)
	}
	if i := slices.IndexFunc(tables, func(t *nftables.Table) bool { return t.Name == standbyTable }); i >= 0 {
		return tables[i], nil
	}
	return nil, nil
}

// addResponder adds the set and the chain of one interface and address family.
func addResponder(conn *nftables.Conn, table *nftables.Table, at device, addresses []netip.Addr) error {
	link, err := net.InterfaceByIndex(at.index)
	if err != nil {
		return err
	}
	name, family, rules := fmt.Sprintf("arp-%d", at.index), nft.IPv4, arpRules
	if at.isIPv6 {
		name, family, rules = fmt.Sprintf("ndp-%d", at.index), nft.IPv6, ndpRules
	}
	set := &nftables.Set{Table: table, Name: name, KeyType: family.Address, Dynamic: true, HasTimeout: true, Timeout: lifetime}
	var elements []nftables.SetElement
	for _, a := range addresses {
		elements = append(elements, nftables.SetElement{Key: a.AsSlice()})
	}
	if err := conn.AddSet(set, elements); err != nil {
		return err
	}
	chain := conn.AddChain(&nftables.Chain{Table: table, Name: name, Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookIngress, Priority: nftables.ChainPriorityFilter, Device: link.Name})
	for _, rule := range rules(link, set) {
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: rule})
	}
	return nil
}

// standbyAddresses returns the addresses that the kernel responds for.
func standbyAddresses() (addresses []netip.Addr, err error) {
	conn, err := nftables.New()
	if err != nil {
		return nil, err
	}
	table, err := findStandby(conn)
	if table == nil {
		return nil, err
	}
	sets, err := conn.GetSets(table)
	if err != nil {
		return nil, fmt.Errorf("read table %s: %w", standbyTable, err)
	}
	for _, set := range sets {
		elements, err := conn.GetSetElements(set)
		if err != nil {
			return nil, fmt.Errorf("read table %s: %w", standbyTable, err)
		}
		for _, e := range elements {
			if a, ok := netip.AddrFromSlice(e.Key); ok {
				addresses = append(addresses, a)
			}
		}
	}
	return addresses, nil
}

// solicitedNodes are the multicast groups that neighbour solicitations are sent to.
var solicitedNodes = netip.MustParsePrefix("ff02::1:ff00:0/104")

// joinGroups keeps interfaces in the groups of exactly these IPv6 addresses, or network cards and
// switches would filter the solicitations. Unlike a socket's membership, "autojoin" outlives the process.
func joinGroups(addresses map[device][]netip.Addr) error {
	type membership struct {
		index int
		group netip.Addr
	}
	wanted := map[membership]bool{}
	for at, list := range addresses {
		for _, a := range list {
			if group, err := ndp.SolicitedNodeMulticast(a); err == nil {
				wanted[membership{at.index, group}] = true
			}
		}
	}
	present, err := netlist.Addresses(nil, netlink.FAMILY_V6)
	errs := []error{err}
	for _, a := range present {
		group, _ := netip.AddrFromSlice(a.IP)
		if m := (membership{a.LinkIndex, group}); wanted[m] {
			delete(wanted, m)
		} else if a.Flags&unix.IFA_F_MCAUTOJOIN != 0 && solicitedNodes.Contains(group) {
			errs = append(errs, netlink.AddrDel(nil, &a))
		}
	}
	for m := range wanted {
		errs = append(errs, netlink.AddrAdd(nil, &netlink.Addr{
			LinkIndex: m.index, IPNet: netlink.NewIPNet(m.group.AsSlice()), Flags: unix.IFA_F_MCAUTOJOIN | unix.IFA_F_NODAD | unix.IFA_F_NOPREFIXROUTE,
		}))
	}
	return errors.Join(errs...)
}
