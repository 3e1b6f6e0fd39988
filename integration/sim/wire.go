package sim

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/musterhq/muster/agent/network/announce"
)

// segment is the network that connects the nodes' wires.
type segment struct {
	mu    sync.Mutex
	wires []*Wire
}

func (s *segment) connect() *Wire {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := &Wire{segment: s}
	s.wires = append(s.wires, w)
	return w
}

func (s *segment) all() []*Wire {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.wires)
}

// Wire is a node's place on the network where clients look for load balancers' addresses.
type Wire struct {
	segment *segment

	mu        sync.Mutex
	addresses []netip.Addr
	until     time.Time
	// kernel has the addresses that are answered without the agent.
	kernel    []netip.Addr
	unplugged bool
	told      map[netip.Addr]int
}

// Answer implements announce.Wire.
func (w *Wire) Answer(addresses []netip.Addr, until time.Time) ([]announce.Problem, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addresses, w.until, w.kernel = slices.Clone(addresses), until, nil
	return nil, nil
}

// Announce implements announce.Wire.
func (w *Wire) Announce(address netip.Addr) error {
	w.mu.Lock()
	if w.told == nil {
		w.told = map[netip.Addr]int{}
	}
	w.told[address]++
	heard := !w.unplugged
	w.mu.Unlock()
	for _, other := range w.segment.all() {
		other.mu.Lock()
		if heard && other != w && !other.unplugged {
			other.kernel = slices.DeleteFunc(other.kernel, func(a netip.Addr) bool { return a == address })
		}
		other.mu.Unlock()
	}
	return nil
}

// Retain implements announce.Wire.
func (w *Wire) Retain() error { return nil }

// Close implements announce.Wire.
func (w *Wire) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Now().Before(w.until) {
		w.kernel = w.addresses
	}
	w.addresses, w.until = nil, time.Time{}
	return nil
}

func (w *Wire) plug(in bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unplugged = !in
}

func (w *Wire) reboot() { _, _ = w.Answer(nil, time.Time{}) }

// Answers tells whether a client that asks who has the address gets this node's answer.
func (w *Wire) Answers(address netip.Addr) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Contains(w.kernel, address) || (slices.Contains(w.addresses, address) && time.Now().Before(w.until))
}

// Told is how often the node has said to all that it has the address.
func (w *Wire) Told(address netip.Addr) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.told[address]
}
