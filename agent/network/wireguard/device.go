// Package wireguard manages a node's WireGuard interface and its key. It uses the kernel's implementation if
// there is one, and otherwise runs wireguard-go in a helper process. Either keeps forwarding without the agent.
//
// The package acts on the calling thread's network namespace. See DESIGN.md.
package wireguard

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/internal/model/nodelink"
)

// Interface is the name of the WireGuard interface.
const Interface = "muster-wg"

// maxPacket is the size of the largest encrypted packet. It fits PPPoE, DS-Lite, the clouds and most mobile
// networks, so nothing depends on path MTU discovery.
const maxPacket = 1400

// Overhead returns the bytes that WireGuard adds to a packet, for the IP family of nodeIP.
func Overhead(nodeIP netip.Addr) int {
	if nodeIP.Is6() {
		return 80
	}
	return 60
}

// MTU returns the MTU of the WireGuard interface, given the MTU of the interface that has nodeIP.
func MTU(underlay int, nodeIP netip.Addr) int { return min(underlay, maxPacket) - Overhead(nodeIP) }

const unavailableRemedy = "load the module wireguard, or make /dev/net/tun available. " +
	"To do without encryption, run `muster settings set overlay=vxlan`"

// CheckAvailable returns an error if the machine can run neither the kernel's WireGuard nor wireguard-go.
func CheckAvailable() error {
	if _, err := netlink.GenlFamilyGet("wireguard"); err == nil { // The request loads the module.
		return nil
	}
	if err := ensureTUN(tunPath); err != nil {
		return fmt.Errorf("the kernel provides neither WireGuard nor TUN (%w): %s", err, unavailableRemedy)
	}
	return nil
}

// Config configures a Device.
type Config struct {
	// StateDir holds the helper's error output.
	StateDir string
	// Userspace creates a wireguard-go interface even if the kernel has WireGuard.
	Userspace bool
	Logger    *slog.Logger
}

// Device is the node's WireGuard interface. Ensure, Sync and Close are called from one goroutine at a time.
type Device struct {
	// Peers is held while the peers are read and then changed.
	Peers sync.Mutex

	cfg    Config
	client *wgctrl.Client
	helper *helper // nil with the kernel's implementation
	exited chan struct{}
	// namespaceName is the name by which wgctrl finds the helper of this network namespace.
	namespaceName string
}

// Open returns the Device of this network namespace. It changes nothing.
func Open(cfg Config) (*Device, error) {
	// Several nodes may share /run, as in `muster dev`.
	var namespace unix.Stat_t
	if err := unix.Stat("/proc/thread-self/ns/net", &namespace); err != nil {
		return nil, fmt.Errorf("identify the network namespace: %w", err)
	}
	client, err := wgctrl.New()
	if err != nil {
		return nil, fmt.Errorf("open WireGuard: %w", err)
	}
	return &Device{cfg: cfg, client: client, exited: make(chan struct{}, 1), namespaceName: fmt.Sprintf("muster-%08x", uint32(namespace.Ino))}, nil
}

// Close releases the Device. The interface keeps forwarding.
func (d *Device) Close() error {
	d.helper.release()
	return d.client.Close()
}

// Exited is signalled when the helper has exited. Ensure and Sync then restore the interface.
func (d *Device) Exited() <-chan struct{} { return d.exited }

// Ensure creates the interface if it is missing, starts or upgrades the helper, and opens the UDP port.
func (d *Device) Ensure(mtu int) error {
	link, err := netlink.LinkByName(Interface)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		link, err = d.create()
	}
	if err != nil {
		return err
	}
	if link.Attrs().MTU != mtu {
		if err := netlink.LinkSetMTU(link, mtu); err != nil {
			return fmt.Errorf("set MTU: %w", err)
		}
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return fmt.Errorf("set up: %w", err)
	}
	if link.Type() == "tuntap" {
		if err := d.ensureHelper(); err != nil {
			return err
		}
	}
	state, err := d.Get()
	if err != nil {
		return fmt.Errorf("read the interface, of type %s: %w", link.Type(), err)
	}
	if port := nodelink.WireGuardPort; state.ListenPort != port {
		if err := d.Configure(wgtypes.Config{ListenPort: &port}); err != nil {
			return fmt.Errorf("listen on UDP port %d, which must be free: %w", port, err)
		}
	}
	return nil
}

func (d *Device) create() (netlink.Link, error) {
	if err := d.stopHelper(); err != nil { // Its interface was deleted.
		return nil, err
	}
	RemoveStaleSockets() // They would hide an interface of the kernel.
	attrs := netlink.NewLinkAttrs()
	attrs.Name = Interface
	kernelErr := errors.ErrUnsupported
	if !d.cfg.Userspace {
		kernelErr = netlink.LinkAdd(&netlink.Wireguard{LinkAttrs: attrs})
	}
	if kernelErr != nil {
		// The interface is persistent, so its addresses and routes survive the helper.
		tun := &netlink.Tuntap{LinkAttrs: attrs, Mode: netlink.TUNTAP_MODE_TUN, Flags: netlink.TUNTAP_NO_PI | netlink.TUNTAP_VNET_HDR}
		err := ensureTUN(tunPath)
		if err == nil {
			err = netlink.LinkAdd(tun)
		}
		if err != nil {
			return nil, fmt.Errorf("the kernel provides neither WireGuard (%w) nor TUN (%w): %s", kernelErr, err, unavailableRemedy)
		}
		d.cfg.Logger.Info("using wireguard-go instead of the kernel's WireGuard", "reason", kernelErr)
	}
	return netlink.LinkByName(Interface)
}

// Get returns the interface's configuration and counters. It is safe for concurrent use.
func (d *Device) Get() (*wgtypes.Device, error) {
	state, err := d.client.Device(d.namespaceName)
	if errors.Is(err, fs.ErrNotExist) {
		return d.client.Device(Interface)
	}
	return state, err
}

// Configure changes the interface. It is safe for concurrent use.
func (d *Device) Configure(change wgtypes.Config) error {
	err := d.client.ConfigureDevice(d.namespaceName, change)
	if errors.Is(err, fs.ErrNotExist) {
		return d.client.ConfigureDevice(Interface, change)
	}
	return err
}

// Greet reports whether the interface has a session with a peer, and otherwise starts a handshake. It is safe for concurrent use.
func (d *Device) Greet(key wgtypes.Key) (hasSession bool, err error) {
	const sessionLifetime = 2 * time.Minute // WireGuard's Rekey-After-Time
	d.Peers.Lock()
	defer d.Peers.Unlock()
	state, err := d.Get()
	if err != nil {
		return false, err
	}
	i := slices.IndexFunc(state.Peers, func(p wgtypes.Peer) bool { return p.PublicKey == key })
	if i < 0 || state.Peers[i].Endpoint == nil {
		return false, nil
	}
	peer := state.Peers[i]
	if time.Since(peer.LastHandshakeTime) < sessionLifetime {
		return true, nil
	}
	var steps []wgtypes.PeerConfig
	// WireGuard sends a keepalive when the interval changes from zero, and needs a session for that.
	for _, interval := range []time.Duration{0, sessionLifetime, peer.PersistentKeepaliveInterval} {
		steps = append(steps, wgtypes.PeerConfig{PublicKey: key, UpdateOnly: true, PersistentKeepaliveInterval: &interval})
	}
	return false, d.Configure(wgtypes.Config{Peers: steps})
}

// Peer is a node to which the interface sends traffic.
type Peer struct {
	Key        wgtypes.Key
	AllowedIPs []netip.Prefix
}

// Sync sets the private key and the peers. It leaves endpoints, keepalives and the peers without AllowedIPs to
// package paths.
func (d *Device) Sync(private wgtypes.Key, peers []Peer) error {
	d.Peers.Lock()
	defer d.Peers.Unlock()
	state, err := d.Get()
	if err != nil {
		return fmt.Errorf("read %s: %w", Interface, err)
	}
	var change wgtypes.Config
	if state.PrivateKey != private { // All sessions end, so start as a new interface does.
		change.PrivateKey, change.ReplacePeers, state.Peers = &private, true, nil
	}
	change.Peers = peerChanges(state.Peers, peers)
	if change.PrivateKey == nil && len(change.Peers) == 0 {
		return nil
	}
	if err := d.Configure(change); err != nil {
		return fmt.Errorf("configure %s: %w", Interface, err)
	}
	return nil
}

// peerChanges returns only the differences, because a peer that is replaced loses its session.
func peerChanges(have []wgtypes.Peer, want []Peer) (changes []wgtypes.PeerConfig) {
	present := map[wgtypes.Key][]string{}
	for _, p := range have {
		for _, network := range p.AllowedIPs {
			present[p.PublicKey] = append(present[p.PublicKey], network.String())
		}
	}
	for _, p := range want {
		has := present[p.Key]
		delete(present, p.Key)
		if len(has) == len(p.AllowedIPs) && !slices.ContainsFunc(p.AllowedIPs, func(n netip.Prefix) bool { return !slices.Contains(has, n.String()) }) {
			continue
		}
		next := wgtypes.PeerConfig{PublicKey: p.Key, ReplaceAllowedIPs: true}
		for _, n := range p.AllowedIPs {
			next.AllowedIPs = append(next.AllowedIPs, net.IPNet{IP: n.Addr().AsSlice(), Mask: net.CIDRMask(n.Bits(), n.Addr().BitLen())})
		}
		changes = append(changes, next)
	}
	for key := range present {
		changes = append(changes, wgtypes.PeerConfig{PublicKey: key, Remove: true})
	}
	return changes
}

// Remove deletes the interface, stops the helper, and deletes the key in stateDir. It is idempotent.
func Remove(stateDir string) error {
	link, err := netlink.LinkByName(Interface)
	switch {
	case errors.As(err, &netlink.LinkNotFoundError{}):
		err = nil
	case err == nil:
		var d *Device
		if d, err = Open(Config{}); err == nil {
			err = errors.Join(d.stopHelper(), netlink.LinkDel(link), d.Close())
		}
		RemoveStaleSockets()
	}
	for _, name := range []string{keyFile, outputFile} {
		if removeErr := os.Remove(filepath.Join(stateDir, name)); !errors.Is(removeErr, fs.ErrNotExist) {
			err = errors.Join(err, removeErr)
		}
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", Interface, err)
	}
	return nil
}
