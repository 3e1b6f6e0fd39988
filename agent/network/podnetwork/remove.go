package podnetwork

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/internal/linux/netlist"
	"github.com/musterhq/muster/internal/linux/safedir"
)

const (
	// aliasPrefix starts the bridge's link alias, which names the node's StateDir. The alias identifies the
	// owner of all other objects in the network namespace.
	aliasPrefix = "muster node "
	// maxAlias is the kernel's limit.
	maxAlias = 255
)

func alias(stateDir string) string {
	if len(aliasPrefix+stateDir) <= maxAlias {
		return aliasPrefix + stateDir
	}
	sum := sha256.Sum256([]byte(stateDir))
	return aliasPrefix + hex.EncodeToString(sum[:])
}

// OwnerError means that the pod network in this namespace belongs to another node.
type OwnerError struct {
	Bridge string
	// StateDir is the state directory of that node.
	StateDir string
}

func (e *OwnerError) Error() string {
	return fmt.Sprintf("the pod network on this machine (%s) belongs to another node, whose data is in %s", e.Bridge, e.StateDir)
}

// CheckOwner returns an OwnerError if a node with another StateDir created the bridge. A bridge from an
// older version has no alias, and is treated as this node's.
func CheckOwner(bridge, stateDir string) error {
	link, err := netlink.LinkByName(bridge)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("find %s: %w", bridge, err)
	}
	marked := link.Attrs().Alias
	if owner, ok := strings.CutPrefix(marked, aliasPrefix); ok && marked != alias(stateDir) {
		return &OwnerError{Bridge: bridge, StateDir: owner}
	}
	return nil
}

// IsOwned reports whether the bridge exists and is marked as owned by the node with this StateDir.
func IsOwned(bridge, stateDir string) bool {
	link, err := netlink.LinkByName(bridge)
	return err == nil && link.Attrs().Alias == alias(stateDir)
}

// Remove removes everything that a Network with this bridge and StateDir created: interfaces, routes, rules
// and address allocations. Pods that are still attached lose their network. It is idempotent.
func Remove(bridge, stateDir string) error {
	if err := CheckOwner(bridge, stateDir); err != nil {
		return err
	}
	links, err := netlist.Links()
	if err != nil {
		return fmt.Errorf("list links: %w", err)
	}
	index := slices.IndexFunc(links, func(l netlink.Link) bool { return l.Attrs().Name == bridge && l.Type() == "bridge" })
	errs := []error{removeWireGuard(stateDir), removeRoutes(nil), removeClientTunnel(), removeRules()}
	for _, link := range links {
		// A veth with such a name on another bridge is not ours.
		master := link.Attrs().MasterIndex
		pod := isPodLink(link) && (master == 0 || (index >= 0 && master == links[index].Attrs().Index))
		if pod || (link.Attrs().Name == vxlanDevice && link.Type() == "vxlan") {
			errs = append(errs, deleteLink(link.Attrs().Name))
		}
	}
	errs = append(errs, safedir.Remove(stateDir))
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("remove the pod network: %w", err)
	}
	if index < 0 {
		return nil
	}
	return deleteLink(bridge) // last, since it identifies the owner of the rest
}

// forwardingLinkTypes are the interface types that usually need IP forwarding.
var forwardingLinkTypes = []string{"bridge", "veth", "tuntap", "wireguard", "macvlan", "vxlan", "ipvlan"}

// Kept lists the sysctls that are not restored when the pod network is removed, because containers, virtual
// machines or a VPN now seem to need them.
func Kept() ([]string, error) {
	links, err := netlist.Links()
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	if slices.ContainsFunc(links, func(l netlink.Link) bool { return slices.Contains(forwardingLinkTypes, l.Type()) }) {
		return []string{forwarding, forwarding6}, nil
	}
	return nil, nil
}
