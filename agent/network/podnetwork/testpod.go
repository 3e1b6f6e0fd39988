package podnetwork

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/netlist"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// ErrNoBridge means that no agent has set up the built-in pod network.
var ErrNoBridge = errors.New("the pod network is not set up")

// TestPod is a network namespace that is attached like a pod's, but has no process and no Pod object, so no
// NetworkPolicy selects it. Only a file descriptor holds the namespace: if the process is killed, the kernel
// deletes the namespace and its veth.
//
// A TestPod borrows a free pod IP without allocating it. Its veth is named after the address, which keeps other
// TestPods from it, in any process. If a pod gets the address, Attach deletes that veth.
type TestPod struct {
	// Addresses has one address of each IP family, the primary family first.
	Addresses []netip.Addr
	MTU       int
	Namespace netns.NsHandle
	veth      netlink.Link
}

// testPodUID stands for the UID of the TestPod that has an address.
func testPodUID(addr netip.Addr) string { return "test/" + addr.String() }

// AttachTestPod attaches a TestPod to the bridge in the calling thread's namespace. stateDir is the agent's
// Config.StateDir, and isIPv6 selects the primary IP family.
func AttachTestPod(stateDir string, isIPv6 bool) (*TestPod, error) {
	n, err := existingNetwork(stateDir, isIPv6)
	if err != nil {
		return nil, err
	}
	p := &TestPod{MTU: n.mtu}
	err = onThread(func() error { return unix.Unshare(unix.CLONE_NEWNET) }, func() (err error) {
		p.Namespace, err = netns.Get()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("create a network namespace: %w", err)
	}
	addr, err := p.borrowAddress(n)
	if err == nil {
		err = n.connect(testPodUID(addr), fmt.Sprintf("/proc/self/fd/%d", int(p.Namespace)), addr, n.bridge, n.mtu)
	}
	if err != nil {
		p.Close()
		return nil, fmt.Errorf("attach a test pod: %w", err)
	}
	awaitUp(p.veth.Attrs().Index)
	awaitUp(n.bridge)
	p.Addresses = []netip.Addr{addr}
	if second := n.SecondAddress(addr); second.IsValid() {
		p.Addresses = append(p.Addresses, second)
	}
	return p, nil
}

// awaitUp waits until the kernel has noticed that an interface has a carrier. That can take a second, in which
// packets are lost. If the interface stays down, the tests fail.
func awaitUp(index int) {
	const limit, interval = 1500 * time.Millisecond, 10 * time.Millisecond
	for range limit / interval {
		link, err := netlink.LinkByIndex(index)
		if err != nil || link.Attrs().OperState == netlink.OperUp || link.Attrs().OperState == netlink.OperUnknown {
			return
		}
		time.Sleep(interval)
	}
}

// existingNetwork reads from the bridge what connect needs.
func existingNetwork(stateDir string, isIPv6 bool) (*Network, error) {
	bridge, err := netlink.LinkByName(DefaultBridge)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil, ErrNoBridge
	}
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", DefaultBridge, err)
	}
	present, err := netlist.Addresses(bridge, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list addresses of %s: %w", DefaultBridge, err)
	}
	// The source filter may not cover a borrowed address, and only Muster's own code sends from a test pod.
	cfg := Config{Bridge: DefaultBridge, StateDir: stateDir, IsRouter: func(string) bool { return true }}
	n := &Network{cfg: cfg, bridge: bridge.Attrs().Index, mtu: bridge.Attrs().MTU}
	for _, a := range present {
		bits, _ := a.Mask.Size()
		switch cidr := netip.PrefixFrom(addrOf(a.IP), bits).Masked(); {
		case a.IP.IsLinkLocalUnicast() || addrOf(a.IP) != gatewayOf(cidr):
		case cidr.Addr().Is6() == isIPv6:
			n.cfg.PodCIDR, n.gateway = cidr, gatewayOf(cidr)
		default:
			n.cfg.Second.PodCIDR = cidr
		}
	}
	if !n.gateway.IsValid() {
		return nil, ErrNoBridge
	}
	return n, nil
}

// borrowAddress creates the veth for the highest free address, which pods get last.
func (p *TestPod) borrowAddress(n *Network) (netip.Addr, error) {
	isAllocated := func(addr netip.Addr) bool {
		_, err := os.Lstat(filepath.Join(n.cfg.StateDir, "addresses", addr.String()))
		return !errors.Is(err, fs.ErrNotExist)
	}
	for addr := clusternetwork.LastAddress(clusternetwork.PodPlaces(n.cfg.PodCIDR)).Prev(); n.gateway.Less(addr); addr = addr.Prev() {
		if isAllocated(addr) {
			continue
		}
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.MTU, attrs.MasterIndex = podLinkName(testPodUID(addr)), n.mtu, n.bridge
		veth := netlink.NewVeth(attrs)
		veth.PeerName, veth.PeerNamespace = podDevice, netlink.NsFd(p.Namespace)
		veth.PeerHardwareAddr, veth.PeerMTU = mac(podMAC, addr), uint32(n.mtu)
		err := netlink.LinkAdd(veth)
		if errors.Is(err, unix.EEXIST) {
			continue
		}
		if err != nil {
			return addr, fmt.Errorf("add veth %s: %w", attrs.Name, err)
		}
		// Attach records an address before it looks for this veth, so one side always sees the other.
		if isAllocated(addr) {
			_ = netlink.LinkDel(veth) // Attach may have deleted it.
			continue
		}
		p.veth = veth
		return addr, netlink.LinkSetUp(veth)
	}
	return netip.Addr{}, fmt.Errorf("no free address in %s", n.cfg.PodCIDR)
}

// Displaced reports whether a pod has taken the address, so that lost packets mean nothing.
func (p *TestPod) Displaced() bool {
	_, err := netlink.LinkByIndex(p.veth.Attrs().Index)
	return err != nil
}

// Close removes the TestPod.
func (p *TestPod) Close() {
	if p.veth != nil {
		_ = netlink.LinkDel(p.veth) // If this fails, the veth disappears with the namespace.
	}
	_ = p.Namespace.Close()
}

// Within calls f in a network namespace. The sockets that f opens stay in that namespace.
func Within(namespace netns.NsHandle, f func() error) error {
	return onThread(func() error { return netns.Set(namespace) }, f)
}

// onThread calls enter, which changes the thread's namespace, and then f. It restores the namespace, because the
// thread may be the process's main thread, which never exits and would keep the namespace alive.
func onThread(enter, f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		original, err := netns.Get()
		if err != nil {
			done <- err
			return
		}
		if err = enter(); err == nil {
			err = f()
		}
		if netns.Set(original) == nil {
			runtime.UnlockOSThread()
		}
		_ = original.Close()
		done <- err
	}()
	return <-done
}
