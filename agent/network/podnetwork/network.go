// Package podnetwork implements the built-in pod network: a bridge and veth pairs on each node, and VXLAN,
// WireGuard or direct routes between nodes.
//
// A pod has a /32 or /128 address and sends all traffic through the node, even to pods on the same bridge.
// The node's connection tracking therefore sees both directions of every Service connection, with or without
// br_netfilter.
//
// The package reads and changes only the calling thread's network namespace, so several agents can run on one
// machine.
package podnetwork

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/agent/network/flows"
	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/sysctl"
	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/linux/netlist"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// DefaultBridge connects a node's pods. VXLANPort is the UDP port for pod traffic between nodes.
const (
	DefaultBridge = "muster0"
	VXLANPort     = 8472
)

// The interfaces that hold the cluster DNS address and, in IPVS mode, the Service addresses.
const (
	DNSDevice      = "muster-dns"
	ServicesDevice = "muster-ipvs"
)

const (
	vxlanDevice = "muster-vxlan"
	forwarding  = "net/ipv4/ip_forward"
	// routeProtocol marks routes as ours (rtnetlink's rtm_protocol).
	routeProtocol = 77
)

// Config configures a Network.
type Config struct {
	Bridge      string // DefaultBridge if empty
	PodCIDR     netip.Prefix
	ClusterCIDR netip.Prefix
	ServiceCIDR netip.Prefix
	// Second holds the CIDRs of the secondary family in a dual-stack cluster.
	Second   Ranges
	NodeIP   netip.Addr // of the primary family
	MTU      int        // of pods; if zero, derived from the interface that has NodeIP
	StateDir string     // addresses are recorded in files here
	Overlay  string     // VXLAN if empty
	VNI      int        // 1 if zero
	Port     int        // VXLANPort if zero
	// Trusted lists the networks outside the cluster that may connect to pod IPs and cluster IPs. See Network.Trust.
	Trusted []netip.Prefix
	// IsRouter reports whether a pod may send packets from other addresses than its own. It may be nil.
	IsRouter func(podUID string) bool
	// PrivateKey returns the node's current key, for WireGuard. SyncPeers calls it.
	PrivateKey func() wgtypes.Key
	// Userspace selects wireguard-go even if the kernel has WireGuard.
	Userspace bool
	// Sysctls records the original values of the sysctls that are changed.
	Sysctls sysctl.Journal
	// Ledger is shared within the network namespace; nil gives each table a private one.
	Ledger *nft.Ledger
	Logger *slog.Logger
}

// Network is the pod network on this node. It is safe for concurrent use.
type Network struct {
	cfg       Config
	gateway   netip.Addr
	addresses *addresses
	logger    *slog.Logger
	underlay  atomic.Int64 // link index
	// tracked maps the name of a pod's link to its Attachment. reconnecting is held while Repair uses them.
	tracked      sync.Map
	reconnecting sync.Mutex
	detached     flows.Pods

	mu                sync.Mutex // guards the fields below, which Setup sets
	mtu               int
	bridge            int            // link index
	extraServiceCIDRs []netip.Prefix // in addition to those in cfg
	wireGuard         *wireguard.Device
	tables            map[nftables.Table]*nft.Table
	trusted           []netip.Prefix
	healthPorts       []uint16
	// guardedBlocks are the blocks of pod IPs that the source filter covers. It is nil until the filter is written.
	guardedBlocks []netip.Prefix
	// lacksBridgeFilter is true if the kernel cannot filter on a bridge.
	lacksBridgeFilter bool
	// peers and privateKey are those of the last SyncPeers. peers is nil before that.
	peers      []Peer
	privateKey wgtypes.Key
	// unencrypted is true once the remains of an earlier overlay wireguard are removed.
	unencrypted bool
}

// New checks the configuration and reads the addresses in use.
func New(cfg Config) (*Network, error) {
	cfg.Bridge = cmp.Or(cfg.Bridge, DefaultBridge)
	cfg.Overlay = cmp.Or(cfg.Overlay, clusternetwork.OverlayVXLAN)
	cfg.VNI = cmp.Or(cfg.VNI, 1)
	cfg.Port = cmp.Or(cfg.Port, VXLANPort)
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("new network: %w", err)
	}
	cfg.PodCIDR = cfg.PodCIDR.Masked()
	a, err := loadAddresses(cfg.StateDir, clusternetwork.PodPlaces(cfg.PodCIDR))
	if err != nil {
		return nil, fmt.Errorf("new network: %w", err)
	}
	return &Network{cfg: cfg, gateway: gatewayOf(cfg.PodCIDR), addresses: a, trusted: cfg.Trusted, logger: cfg.Logger.With("component", "network")}, nil
}

func (c *Config) validate() error {
	isIPv6 := c.PodCIDR.Addr().Is6()
	if err := c.first().validate(isIPv6); err != nil {
		return err
	}
	switch {
	case c.PodCIDR.Bits() > c.PodCIDR.Addr().BitLen()-2:
		return fmt.Errorf("pod CIDR %s is too small for any pod", c.PodCIDR)
	case !c.NodeIP.IsValid() || c.NodeIP.Is6() != isIPv6:
		return fmt.Errorf("node address %q is not in the same IP family as pod CIDR %s", c.NodeIP, c.PodCIDR)
	case !slices.Contains(clusternetwork.Overlays(), c.Overlay):
		return fmt.Errorf("overlay %q: must be vxlan, wireguard or routes", c.Overlay)
	case c.Overlay == clusternetwork.OverlayWireGuard && c.PrivateKey == nil:
		return errors.New("overlay wireguard requires a private key")
	case c.StateDir == "" || c.Logger == nil:
		return errors.New("state directory and logger are required")
	case c.Second != (Ranges{}):
		return c.Second.validate(!isIPv6)
	}
	return nil
}

// Setup prepares the node for pods: packet filters, sysctls, bridge, tunnel interface and Service routes. It
// keeps what already exists, so running pods stay connected.
func (n *Network) Setup(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := n.ensureRules(); err != nil { // The node must not forward packets before it filters them.
		return fmt.Errorf("set up packet filters: %w", err)
	}
	if err := n.ensureDevices(); err != nil {
		return fmt.Errorf("set up network: %w", err)
	}
	return nil
}

func (n *Network) ensureDevices() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	underlay, err := deviceOf(n.cfg.NodeIP)
	if err != nil {
		return err
	}
	n.underlay.Store(int64(underlay.Attrs().Index))
	n.mtu = n.mtuOf(n.cfg.Overlay, underlay)
	if n.hasIPv6() && n.mtu < LeastMTU {
		return fmt.Errorf("the MTU of %s leaves %d bytes for pods, but IPv6 needs %d: raise the MTU by %d", underlay.Attrs().Name, n.mtu, LeastMTU, LeastMTU-n.mtu)
	}
	if n.hasIPv6() && !HasIPv6() {
		return errors.New("the cluster's pods use IPv6, but IPv6 is disabled on this machine: enable it (check the kernel parameter ipv6.disable)")
	}
	if err := n.ensureBridge(); err != nil {
		return fmt.Errorf("set up bridge %s: %w", n.cfg.Bridge, err)
	}
	if n.cfg.Overlay == clusternetwork.OverlayVXLAN {
		if _, err := n.ensureVXLAN(underlay); err != nil {
			return err
		}
	}
	if n.isEncrypted() {
		if err := n.ensureWireGuard(); err != nil {
			return fmt.Errorf("set up %s: %w", wireguard.Interface, err)
		}
	}
	for _, r := range n.ranges() {
		if err := errors.Join(n.ensureFamily(r, underlay), n.ensureBridgeRoute(r)); err != nil {
			return fmt.Errorf("set up %s: %w", familyName(r.PodCIDR.Addr()), err)
		}
	}
	return n.routeToServices(n.extraServiceCIDRs...)
}

// mtuOf returns the MTU of pods with an overlay. Config.MTU is only a limit, because it may have been chosen for another overlay.
func (n *Network) mtuOf(overlay string, underlay netlink.Link) int {
	largest := n.maxMTU(overlay, underlay)
	return min(cmp.Or(n.cfg.MTU, largest), largest)
}

// maxMTU returns the size of the largest pod packet that an overlay carries.
func (n *Network) maxMTU(overlay string, underlay netlink.Link) int {
	mtu := underlay.Attrs().MTU
	switch {
	case overlay == clusternetwork.OverlayVXLAN:
		return mtu - overheadOf(n.cfg.NodeIP)
	case overlay == clusternetwork.OverlayWireGuard && n.hasIPv6(): // The node fragments encrypted packets that are too large.
		return max(wireguard.MTU(mtu, n.cfg.NodeIP), LeastMTU)
	case overlay == clusternetwork.OverlayWireGuard:
		return wireguard.MTU(mtu, n.cfg.NodeIP)
	}
	return mtu
}

// deviceOf returns the interface that has the node's address.
func deviceOf(nodeIP netip.Addr) (netlink.Link, error) {
	addrs, err := netlist.Addresses(nil, familyOf(nodeIP))
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range addrs {
		if a.IP.Equal(nodeIP.AsSlice()) {
			return netlink.LinkByIndex(a.LinkIndex)
		}
	}
	return nil, fmt.Errorf("no network interface has the node's address %s", nodeIP)
}

// ensureBridge creates the bridge that pods are connected to.
func (n *Network) ensureBridge() error {
	link, err := netlink.LinkByName(n.cfg.Bridge)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.MTU, attrs.HardwareAddr = n.cfg.Bridge, n.mtu, mac(podMAC, n.gateway)
		link = &netlink.Bridge{LinkAttrs: attrs}
		err = netlink.LinkAdd(link)
	}
	if err != nil {
		return err
	}
	if link.Type() != "bridge" {
		return fmt.Errorf("interface already exists with type %s", link.Type())
	}
	if err := netlink.LinkSetAlias(link, alias(n.cfg.StateDir)); err != nil {
		return fmt.Errorf("set link alias: %w", err)
	}
	n.bridge = link.Attrs().Index
	if link.Attrs().MTU != n.mtu {
		if err := netlink.LinkSetMTU(link, n.mtu); err != nil {
			return fmt.Errorf("set MTU: %w", err)
		}
	}
	if link.Attrs().HardwareAddr.String() != mac(podMAC, n.gateway).String() {
		if err := netlink.LinkSetHardwareAddr(link, mac(podMAC, n.gateway)); err != nil {
			return fmt.Errorf("set MAC address: %w", err)
		}
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return fmt.Errorf("set up: %w", err)
	}
	return nil
}

// setOnlyAddress assigns an address to an interface and removes the others of its family, except link-local
// ones.
func setOnlyAddress(in *netlink.Handle, link netlink.Link, want netip.Prefix) error {
	address := &netlink.Addr{IPNet: hostNet(want)}
	if want.Addr().Is6() {
		// The address is unique, and duplicate address detection would delay its use.
		address.Flags = unix.IFA_F_NODAD
	}
	if err := in.AddrReplace(link, address); err != nil {
		return fmt.Errorf("add address %s: %w", want, err)
	}
	present, err := netlist.Whole(func() ([]netlink.Addr, error) {
		return in.AddrList(link, familyOf(want.Addr()))
	})
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	for i := range present {
		if present[i].IPNet.String() == want.String() || present[i].IP.IsLinkLocalUnicast() {
			continue
		}
		if err := in.AddrDel(link, &present[i]); err != nil {
			return fmt.Errorf("delete address %s: %w", present[i].IPNet, err)
		}
	}
	return nil
}

// The first bytes of MAC addresses. The rest is derived from an IP address, so peers can compute it and a
// recreated interface keeps its MAC address.
const (
	podMAC   = 0x0a
	vxlanMAC = 0x0e
)

func mac(first byte, addr netip.Addr) net.HardwareAddr {
	if addr.Is6() { // An IPv6 address does not fit into a MAC address.
		sum := sha256.Sum256(addr.AsSlice())
		return append(net.HardwareAddr{first}, sum[:5]...)
	}
	b := addr.As4()
	return net.HardwareAddr{first, 0x58, b[0], b[1], b[2], b[3]}
}

func ipNet(p netip.Prefix) *net.IPNet {
	p = p.Masked()
	return hostNet(p)
}

// hostNet converts a prefix without clearing its host bits.
func hostNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}
