package announce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/watch"
)

// scanInterval is how often interfaces are rescanned while the addresses are unchanged. It is longer than a
// previous owner may keep responding.
const scanInterval = 10 * time.Second

// lossDelay is how long an address may lack its interface before that is a Problem. A link that is down, or a
// renewed DHCP lease, is no mistake in the pool.
const lossDelay = time.Minute

// Networks implements Wire on the machine's network interfaces.
type Networks struct {
	// ScanInterval is how often interfaces are rescanned while the addresses are unchanged; 10 s if zero.
	ScanInterval time.Duration

	devices map[device]*responder
	// places maps each address to the interface whose subnet contains it, as of the last scan.
	places  map[netip.Addr]device
	asked   []netip.Addr
	scanned time.Time
	// placed is when each address last had a place.
	placed map[netip.Addr]time.Time
	// stale is set when an interface or a subnet may have appeared since the last scan.
	stale atomic.Bool
	// probed is true once the addresses have been probed for conflicts.
	probed  bool
	standby standby
}

// device is a network interface, for one address family.
type device struct {
	index    int
	hardware string // MAC address; a new one means a different device
	isIPv6   bool
}

// protocol speaks ARP or NDP on one device.
type protocol interface {
	// set subscribes to requests for these addresses.
	set(addresses []netip.Addr) error
	// answer replies to requests for our addresses until a read fails. It reports other machines that claim
	// one of the addresses.
	answer(ours func(netip.Addr) bool, conflict func(Problem)) error
	announce(address netip.Addr) error
	// probe prompts other machines that have the address to reply.
	probe(address netip.Addr) error
	close() error
}

// responder responds on one device.
type responder struct {
	protocol
	closing, done chan struct{}

	mu        sync.Mutex
	addresses []netip.Addr
	until     time.Time
	conflicts []Problem
}

// ours reports whether to respond for an address now.
func (r *responder) ours(address netip.Addr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.addresses, address) && time.Now().Before(r.until)
}

// conflict records that another machine has one of the addresses.
func (r *responder) conflict(t Problem) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Contains(r.addresses, t.Address) && !slices.Contains(r.conflicts, t) && len(r.conflicts) < maxConflicts {
		r.conflicts = append(r.conflicts, t)
	}
}

// maxConflicts bounds the memory that other hosts on the network can make a node use.
const maxConflicts = 64

// errorBackoff prevents a busy loop on a device whose reads keep failing, such as one that is down.
const errorBackoff = 100 * time.Millisecond

// run responds until end is called.
func (r *responder) run() {
	defer close(r.done)
	for {
		// A persistent error is reported by announce, which uses the same socket.
		_ = r.answer(r.ours, r.conflict)
		select {
		case <-r.closing:
			return
		case <-time.After(errorBackoff):
		}
	}
}

func (r *responder) end() error {
	close(r.closing)
	err := r.close()
	<-r.done
	return err
}

// Answer implements Wire.
func (n *Networks) Answer(addresses []netip.Addr, until time.Time) (problems []Problem, err error) {
	moved, err := n.scan(addresses)
	if err != nil {
		return nil, err
	}
	on := map[device][]netip.Addr{}
	for _, address := range addresses {
		if at, ok := n.places[address]; ok {
			on[at] = append(on[at], address)
		} else if time.Since(n.placed[address]) >= lossDelay {
			problems = append(problems, Problem{Address: address})
		}
	}
	var errs []error
	for at, r := range n.devices {
		if len(on[at]) == 0 {
			delete(n.devices, at)
			errs = append(errs, r.end())
		}
	}
	for at, list := range on {
		conflicts, err := n.on(at, list, until)
		problems, errs = append(problems, conflicts...), append(errs, err)
	}
	if !time.Now().Before(until) {
		on, moved = nil, nil
	}
	for _, address := range moved { // Clients may have cached another MAC address.
		errs = append(errs, n.Announce(address))
	}
	return problems, errors.Join(append(errs, n.standby.set(on))...)
}

// scan locates the addresses if that is due. It returns the known addresses that are on another device now.
func (n *Networks) scan(addresses []netip.Addr) (moved []netip.Addr, err error) {
	changed := !slices.Equal(addresses, n.asked)
	periodic := len(addresses) > 0 && time.Since(n.scanned) >= cmp.Or(n.ScanInterval, scanInterval)
	stale := n.stale.Swap(false)
	if !changed && !periodic && !stale {
		return nil, nil
	}
	places, err := locate(addresses)
	if err != nil {
		return nil, err
	}
	placed := make(map[netip.Addr]time.Time, len(addresses))
	for _, address := range addresses {
		last, known := n.placed[address]
		if at, ok := places[address]; ok {
			last = time.Now()
			if known && at != n.places[address] {
				moved = append(moved, address)
			}
		}
		placed[address] = last
	}
	n.places, n.placed, n.asked = places, placed, slices.Clone(addresses)
	if periodic && !changed && !n.probed {
		n.probe(addresses)
	}
	if changed || periodic {
		n.probed, n.scanned = !changed, time.Now()
	}
	return moved, nil
}

// Retain implements Wire.
func (n *Networks) Retain() error {
	addresses, err := standbyAddresses()
	if err != nil || len(addresses) == 0 {
		return err
	}
	places, err := locate(addresses)
	if err != nil {
		return err
	}
	on := map[device][]netip.Addr{}
	for address, at := range places {
		on[at] = append(on[at], address)
	}
	n.standby.mu.Lock()
	defer n.standby.mu.Unlock()
	return n.standby.write(on)
}

// Watch returns a function that repairs changes by other programs until its context ends. Call Watch before
// the other methods. The function may run concurrently with them.
func (n *Networks) Watch(watcher *watch.Watcher) func(context.Context) {
	n.standby.watcher, n.standby.version = watcher, watcher.Version(unix.NFPROTO_NETDEV, standbyTable)
	repairs := watcher.Subscribe("load balancer addresses", needsRepair)
	return func(ctx context.Context) { repairs.Run(ctx, n.repair) }
}

func needsRepair(e watch.Event) bool {
	switch e.Kind {
	case watch.LinkChanged:
		return e.Link.Up && e.Link.Master == 0
	case watch.AddressAdded: // Muster's own interfaces get an address for each Service.
		return e.Address.IsGlobalUnicast() && !strings.HasPrefix(e.Link.Name, "muster")
	case watch.AddressDeleted:
		return solicitedNodes.Contains(e.Address)
	}
	return e.Table == standbyTable
}

// repair restores the kernel's rules, and makes the next Answer scan the interfaces.
func (n *Networks) repair() error {
	n.stale.Store(true)
	return n.standby.repair()
}

// probe checks for other machines that have the addresses. Answer calls it once, at the first scan after a
// change, when the previous owner has stopped responding. A machine that wants such an address later probes
// first, and gets a reply.
func (n *Networks) probe(addresses []netip.Addr) {
	for _, a := range addresses {
		if r := n.devices[n.places[a]]; r != nil {
			_ = r.probe(a) // best effort
		}
	}
}

// on makes a device respond for its addresses, and returns the known conflicts.
func (n *Networks) on(at device, addresses []netip.Addr, until time.Time) (conflicts []Problem, err error) {
	r := n.devices[at]
	if r == nil {
		p, err := open(at)
		if err != nil {
			return nil, err
		}
		r = &responder{protocol: p, closing: make(chan struct{}), done: make(chan struct{})}
		go r.run()
		if n.devices == nil {
			n.devices = map[device]*responder{}
		}
		n.devices[at] = r
	}
	r.mu.Lock()
	same := slices.Equal(r.addresses, addresses)
	// Release addresses that have moved immediately, whether or not set succeeds.
	r.addresses = slices.DeleteFunc(r.addresses, func(a netip.Addr) bool { return !same && !slices.Contains(addresses, a) })
	r.until, conflicts = until, slices.Clone(r.conflicts)
	r.mu.Unlock()
	if same {
		return conflicts, nil
	}
	if err := r.set(addresses); err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addresses = addresses
	r.conflicts = slices.DeleteFunc(r.conflicts, func(t Problem) bool { return !slices.Contains(addresses, t.Address) })
	return slices.Clone(r.conflicts), nil
}

func open(at device) (protocol, error) {
	link, err := net.InterfaceByIndex(at.index)
	if err != nil {
		return nil, err
	}
	speak := listenARP
	if at.isIPv6 {
		speak = listenNDP
	}
	p, err := speak(link)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", link.Name, err)
	}
	return p, nil
}

// Announce implements Wire.
func (n *Networks) Announce(address netip.Addr) error {
	r := n.devices[n.places[address]]
	if r == nil {
		return nil // Answer has reported the reason.
	}
	return r.announce(address)
}

// Close implements Wire.
func (n *Networks) Close() error {
	var errs []error
	for at, r := range n.devices {
		delete(n.devices, at)
		errs = append(errs, r.end())
	}
	return errors.Join(errs...)
}

// locate finds, for each address, the device with the most specific subnet that contains it.
func locate(addresses []netip.Addr) (map[netip.Addr]device, error) {
	places, sizes := map[netip.Addr]device{}, map[netip.Addr]int{}
	if len(addresses) == 0 {
		return places, nil
	}
	links, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	for i := range links {
		link := &links[i]
		if link.Flags&net.FlagUp == 0 || len(link.HardwareAddr) != 6 {
			continue // loopback, tunnels
		}
		own, err := link.Addrs()
		if err != nil {
			return nil, fmt.Errorf("list the addresses of %s: %w", link.Name, err)
		}
		for _, a := range own {
			network, err := netip.ParsePrefix(a.String())
			if err != nil || network.IsSingleIP() {
				continue
			}
			for _, address := range addresses {
				if network.Contains(address) && network.Bits() > sizes[address] {
					sizes[address] = network.Bits()
					places[address] = device{index: link.Index, hardware: link.HardwareAddr.String(), isIPv6: address.Is6()}
				}
			}
		}
	}
	return places, nil
}
