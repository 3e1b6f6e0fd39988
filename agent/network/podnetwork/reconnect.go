package podnetwork

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/watch"
	"github.com/musterhq/muster/internal/linux/netlist"
)

// Attachment holds the arguments of a successful Attach.
type Attachment struct {
	UID     string
	NetNS   string            // empty if unknown
	Sysctls map[string]string `json:",omitempty"`
}

// Track makes Repair keep a pod connected.
func (n *Network) Track(a Attachment) { n.tracked.Store(podLinkName(a.UID), a) }

// Untrack ends Track. Call it before Attach and Detach, so that Repair does not interfere with them.
func (n *Network) Untrack(podUID string) {
	n.reconnecting.Lock()
	defer n.reconnecting.Unlock()
	n.tracked.Delete(podLinkName(podUID))
}

func (n *Network) attachments() (out []Attachment) {
	for _, a := range n.tracked.Range {
		out = append(out, a.(Attachment))
	}
	slices.SortFunc(out, func(a, b Attachment) int { return cmp.Compare(a.UID, b.UID) })
	return out
}

// disconnects reports whether a link event cuts off a tracked pod.
func (n *Network) disconnects(e watch.Event) bool {
	_, tracked := n.tracked.Load(e.Before.Name)
	return tracked && e.Before.Up && (!e.Link.Up || e.Link.Master != e.Before.Master)
}

// reconnectPods restores the host's end of each tracked pod's veth.
func (n *Network) reconnectPods() error {
	n.reconnecting.Lock()
	defer n.reconnecting.Unlock()
	n.mu.Lock()
	bridge, mtu := n.bridge, n.mtu
	n.mu.Unlock()
	pods := n.attachments() // before the links, which then include those of all these pods
	if bridge == 0 || len(pods) == 0 {
		return nil
	}
	links, err := netlist.Links()
	if err != nil {
		return fmt.Errorf("list links: %w", err)
	}
	byName := make(map[string]netlink.Link, len(links))
	for _, l := range links {
		byName[l.Attrs().Name] = l
	}
	var errs []error
	for _, a := range pods {
		if link := byName[podLinkName(a.UID)]; link != nil {
			err = plugIn(link, bridge)
		} else {
			err = n.recreateVeth(a, bridge, mtu)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("reconnect pod %s: %w", a.UID, err))
		}
	}
	return errors.Join(errs...)
}

func plugIn(link netlink.Link, bridge int) error {
	if link.Attrs().MasterIndex != bridge {
		if err := errors.Join(netlink.LinkSetMasterByIndex(link, bridge), netlink.LinkSetHairpin(link, true)); err != nil {
			return err
		}
	}
	if link.Attrs().Flags&net.FlagUp != 0 {
		return nil
	}
	return netlink.LinkSetUp(link)
}

func (n *Network) recreateVeth(a Attachment, bridge, mtu int) error {
	address, allocated := n.addresses.all()[a.UID]
	_, _, leave, err := enter(a.NetNS)
	if err != nil {
		return nil // The veth was deleted with the pod's network namespace.
	}
	leave()
	if !allocated {
		return nil
	}
	if err := n.connect(a.UID, a.NetNS, address, bridge, mtu); err != nil {
		return err
	}
	return SetInside(a.NetNS, a.Sysctls)
}
