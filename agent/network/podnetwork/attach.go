package podnetwork

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/sysctl"
	"github.com/musterhq/muster/internal/linux/osthread"
)

const (
	podDevice     = "eth0"
	podLinkPrefix = "mp"
)

// Attach connects the pod whose network namespace is pinned at netnsPath, and returns its primary address;
// see SecondAddress for the other. It is idempotent: a pod keeps its address, and a partial attachment is
// completed. Setup must have succeeded. The sysctls are those that need the pod's eth0 to exist, such as
// net.ipv4.conf.eth0.forwarding.
func (n *Network) Attach(ctx context.Context, podUID, netnsPath string, sysctls map[string]string) (netip.Addr, error) {
	if err := ctx.Err(); err != nil {
		return netip.Addr{}, err
	}
	n.mu.Lock()
	bridge, mtu := n.bridge, n.mtu
	n.mu.Unlock()
	if bridge == 0 {
		return netip.Addr{}, fmt.Errorf("attach pod %s: the network is not set up", podUID)
	}
	addr, err := n.addresses.allocate(podUID)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("attach pod %s: %w", podUID, err)
	}
	if err := deleteLink(podLinkName(testPodUID(addr))); err != nil { // A TestPod may have borrowed the address.
		return netip.Addr{}, fmt.Errorf("attach pod %s: %w", podUID, err)
	}
	if err := n.coverAddress(addr); err != nil {
		return netip.Addr{}, fmt.Errorf("attach pod %s: %w", podUID, err)
	}
	if err := n.connect(podUID, netnsPath, addr, bridge, mtu); err != nil {
		return netip.Addr{}, fmt.Errorf("attach pod %s: %w", podUID, err)
	}
	if err := SetInside(netnsPath, sysctls); err != nil {
		return netip.Addr{}, fmt.Errorf("attach pod %s: %w", podUID, err)
	}
	return addr, nil
}

// enter opens a pod's network namespace and a netlink handle in it.
func enter(netnsPath string) (ns netns.NsHandle, pod *netlink.Handle, leave func(), err error) {
	if ns, err = netns.GetFromPath(netnsPath); err != nil {
		return ns, nil, nil, fmt.Errorf("open namespace %s: %w", netnsPath, err)
	}
	if pod, err = netlink.NewHandleAt(ns, unix.NETLINK_ROUTE); err != nil {
		_ = ns.Close()
		return ns, nil, nil, fmt.Errorf("enter namespace %s: %w", netnsPath, err)
	}
	return ns, pod, func() {
		pod.Close()
		_ = ns.Close()
	}, nil
}

func (n *Network) connect(podUID, netnsPath string, addr netip.Addr, bridge, mtu int) error {
	ns, pod, leave, err := enter(netnsPath)
	if err != nil {
		return err
	}
	defer leave()

	device, err := pod.LinkByName(podDevice)
	if err != nil || !n.connected(podUID, device, bridge) {
		if device, err = n.makeVeth(podUID, ns, pod, addr, bridge, mtu); err != nil {
			return err
		}
	}
	host, err := netlink.LinkByName(podLinkName(podUID))
	if err != nil {
		return fmt.Errorf("find %s: %w", podLinkName(podUID), err)
	}
	if err := n.guard(podUID, host, addr); err != nil {
		return err
	}
	// The pod may be older than a change of the overlay. The host's end decides, because a pod may set its own MTU.
	if host.Attrs().MTU != mtu {
		if err := errors.Join(pod.LinkSetMTU(device, mtu), netlink.LinkSetMTU(host, mtu)); err != nil {
			return fmt.Errorf("change the pod's MTU to %d: %w", mtu, err)
		}
	}
	if err := dropLinkLocal(pod, device); err != nil {
		return err
	}
	if err := setUp(pod, device); err != nil {
		return err
	}
	for _, a := range []netip.Addr{addr, n.SecondAddress(addr)} {
		if !a.IsValid() {
			continue
		}
		gateway := n.gateway
		if a != addr {
			gateway = gatewayOf(n.cfg.Second.PodCIDR)
		}
		if a.Is6() {
			if err := SetInside(netnsPath, podSettings6); err != nil {
				return err
			}
			if err := pinGateway(pod, device, gateway, mac(podMAC, n.gateway)); err != nil {
				return err
			}
		}
		if err := address(pod, device, a, gateway); err != nil {
			return err
		}
	}
	return nil
}

// podSettings6 enable IPv6 in a pod. Router advertisements and redirects are ignored, because other routes
// would bypass the node's connection tracking for Services.
var podSettings6 = map[string]string{
	"net.ipv6.conf." + podDevice + ".disable_ipv6": "0", "net.ipv6.conf." + podDevice + ".accept_ra": "0",
	"net.ipv6.conf." + podDevice + ".accept_redirects": "0",
}

// SetInside sets sysctls in a network namespace.
func SetInside(netnsPath string, sysctls map[string]string) error {
	if len(sysctls) == 0 {
		return nil
	}
	return osthread.Run(func() error {
		ns, err := netns.GetFromPath(netnsPath)
		if err != nil {
			return fmt.Errorf("open namespace %s: %w", netnsPath, err)
		}
		defer func() { _ = ns.Close() }()
		if err := netns.Set(ns); err != nil {
			return fmt.Errorf("enter namespace %s: %w", netnsPath, err)
		}
		for name, value := range sysctls {
			if err := (sysctl.Journal{}).Set(strings.ReplaceAll(name, ".", "/") + "=" + value); err != nil {
				return fmt.Errorf("set sysctl %s to %q: %w", name, value, err)
			}
		}
		return nil
	})
}

// connected reports whether the peer of the pod's interface is on the bridge.
func (n *Network) connected(podUID string, device netlink.Link, bridge int) bool {
	host, err := netlink.LinkByName(podLinkName(podUID))
	return err == nil && host.Attrs().MasterIndex == bridge && host.Attrs().ParentIndex == device.Attrs().Index
}

// makeVeth creates the veth pair, with the pod's end directly in the pod's namespace.
func (n *Network) makeVeth(podUID string, ns netns.NsHandle, pod *netlink.Handle, addr netip.Addr, bridge, mtu int) (netlink.Link, error) {
	if err := deleteLink(podLinkName(podUID)); err != nil {
		return nil, err
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU, attrs.MasterIndex = podLinkName(podUID), mtu, bridge
	veth := netlink.NewVeth(attrs)
	veth.PeerName, veth.PeerNamespace = podDevice, netlink.NsFd(ns)
	veth.PeerHardwareAddr, veth.PeerMTU = mac(podMAC, addr), uint32(mtu)
	if err := netlink.LinkAdd(veth); err != nil {
		return nil, fmt.Errorf("add veth %s: %w", attrs.Name, err)
	}
	// With br_netfilter, a pod needs hairpin mode to reach itself through a Service.
	if err := netlink.LinkSetHairpin(veth, true); err != nil {
		return nil, fmt.Errorf("set hairpin on %s: %w", attrs.Name, err)
	}
	if err := netlink.LinkSetUp(veth); err != nil {
		return nil, fmt.Errorf("set up %s: %w", attrs.Name, err)
	}
	device, err := pod.LinkByName(podDevice)
	if err != nil {
		return nil, fmt.Errorf("find %s in the pod: %w", podDevice, err)
	}
	return device, nil
}

func setUp(pod *netlink.Handle, device netlink.Link) error {
	lo, err := pod.LinkByName("lo")
	if err != nil {
		return fmt.Errorf("find lo in the pod: %w", err)
	}
	for _, link := range []netlink.Link{lo, device} {
		if err := pod.LinkSetUp(link); err != nil {
			return fmt.Errorf("set up %s in the pod: %w", link.Attrs().Name, err)
		}
	}
	return nil
}

// address assigns a pod's address of one family, and routes all traffic through the gateway.
func address(pod *netlink.Handle, device netlink.Link, addr, gateway netip.Addr) error {
	if err := setOnlyAddress(pod, device, hostPrefix(addr)); err != nil {
		return err
	}
	index := device.Attrs().Index
	toGateway := &netlink.Route{LinkIndex: index, Scope: netlink.SCOPE_LINK, Dst: hostNet(hostPrefix(gateway))}
	if err := pod.RouteReplace(toGateway); err != nil {
		return fmt.Errorf("add route to the gateway %s: %w", gateway, err)
	}
	if err := pod.RouteReplace(&netlink.Route{LinkIndex: index, Gw: gateway.AsSlice()}); err != nil {
		return fmt.Errorf("add default route: %w", err)
	}
	return nil
}

// Detach disconnects a pod and releases its address. It is idempotent, even if the namespace is already gone.
func (n *Network) Detach(ctx context.Context, podUID, netnsPath string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	// Deleting the host's end of the veth also deletes the pod's end.
	if err := deleteLink(podLinkName(podUID)); err != nil {
		return fmt.Errorf("detach pod %s: %w", podUID, err)
	}
	if addr, ok := n.addresses.all()[podUID]; ok {
		if err := n.detached.Delete(addr, n.SecondAddress(addr)); err != nil { // The entries also expire.
			n.logger.Warn("deleting a removed pod's conntrack entries failed", "address", addr, "error", err)
		}
	}
	if err := n.addresses.release(podUID); err != nil {
		return fmt.Errorf("detach pod %s: %w", podUID, err)
	}
	return nil
}

// Allocated returns pod addresses by UID, including those of pods that an earlier process attached.
func (n *Network) Allocated() (map[string]netip.Addr, error) {
	return n.addresses.all(), nil
}

// podLinkName names the host's end of a pod's veth. A UID is too long for an interface name.
func podLinkName(podUID string) string {
	sum := sha256.Sum256([]byte(podUID))
	return podLinkPrefix + hex.EncodeToString(sum[:6])
}

func isPodLink(link netlink.Link) bool {
	name := link.Attrs().Name
	return link.Type() == "veth" && strings.HasPrefix(name, podLinkPrefix) && len(name) == len(podLinkPrefix)+12
}

func deleteLink(name string) error {
	link, err := netlink.LinkByName(name)
	if err == nil {
		err = netlink.LinkDel(link)
	}
	// The link may have been deleted with its namespace in the meantime.
	if err == nil || errors.As(err, &netlink.LinkNotFoundError{}) || errors.Is(err, unix.ENODEV) {
		return nil
	}
	return fmt.Errorf("delete %s: %w", name, err)
}
