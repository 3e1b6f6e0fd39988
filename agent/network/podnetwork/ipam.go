package podnetwork

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/musterhq/muster/internal/linux/durable"
)

// addresses allocates pod IPs (IPAM). Each allocation is a file that is named after the address and holds the
// pod's UID.
type addresses struct {
	dir  string
	cidr netip.Prefix

	mu     sync.Mutex
	byPod  map[string]netip.Addr
	byAddr map[netip.Addr]string
	last   netip.Addr // so that a released address is not reused immediately
}

func loadAddresses(stateDir string, cidr netip.Prefix) (*addresses, error) {
	a := &addresses{dir: filepath.Join(stateDir, "addresses"), cidr: cidr,
		byPod: map[string]netip.Addr{}, byAddr: map[netip.Addr]string{}, last: cidr.Addr().Next()}
	if err := os.MkdirAll(a.dir, 0o700); err != nil {
		return nil, fmt.Errorf("create address directory: %w", err)
	}
	entries, err := os.ReadDir(a.dir)
	if err != nil {
		return nil, fmt.Errorf("read addresses: %w", err)
	}
	for _, e := range entries {
		path := filepath.Join(a.dir, e.Name())
		addr, err := netip.ParseAddr(e.Name())
		if err != nil { // left by an interrupted write
			if err := os.Remove(path); err != nil {
				return nil, fmt.Errorf("remove temporary file: %w", err)
			}
			continue
		}
		uid, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("read address %s: %w", addr, err)
		}
		pod := strings.TrimSpace(string(uid))
		if _, twice := a.byPod[pod]; pod == "" || twice {
			if err := os.Remove(path); err != nil {
				return nil, fmt.Errorf("remove address %s: %w", addr, err)
			}
			continue
		}
		a.byPod[pod], a.byAddr[addr] = addr, pod
	}
	return a, nil
}

// allocate returns the pod's address, and allocates one if needed. It replaces an address from the node's
// previous pod CIDR, which is no longer routed here.
func (a *addresses) allocate(pod string) (netip.Addr, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if addr, ok := a.byPod[pod]; ok {
		if a.cidr.Contains(addr) {
			return addr, nil
		}
		if err := a.forget(pod, addr); err != nil {
			return netip.Addr{}, err
		}
	}
	addr, err := a.free()
	if err != nil {
		return netip.Addr{}, err
	}
	if err := a.write(addr, pod); err != nil {
		return netip.Addr{}, fmt.Errorf("record address %s: %w", addr, err)
	}
	a.byPod[pod], a.byAddr[addr], a.last = addr, pod, addr
	return addr, nil
}

// free finds the next free address after the last one allocated. It skips the network address, the gateway
// and the broadcast address.
func (a *addresses) free() (netip.Addr, error) {
	first := a.cidr.Addr().Next().Next()
	addr := a.last
	for range 1 << (a.cidr.Addr().BitLen() - a.cidr.Bits()) {
		addr = addr.Next()
		if !a.cidr.Contains(addr) || !a.cidr.Contains(addr.Next()) {
			addr = first
		}
		if _, taken := a.byAddr[addr]; !taken && addr != a.cidr.Addr().Next() {
			return addr, nil
		}
	}
	return netip.Addr{}, fmt.Errorf("no free address in %s", a.cidr)
}

// write creates the file atomically.
func (a *addresses) write(addr netip.Addr, pod string) error {
	return durable.ReplaceFileNoSync(filepath.Join(a.dir, addr.String()), []byte(pod+"\n"), 0o600)
}

func (a *addresses) release(pod string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if addr, ok := a.byPod[pod]; ok {
		return a.forget(pod, addr)
	}
	return nil
}

// forget frees an address. The caller holds the lock.
func (a *addresses) forget(pod string, addr netip.Addr) error {
	if err := os.Remove(filepath.Join(a.dir, addr.String())); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("release address %s: %w", addr, err)
	}
	delete(a.byPod, pod)
	delete(a.byAddr, addr)
	return nil
}

func (a *addresses) all() map[string]netip.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.byPod)
}
