package ipvs

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/moby/ipvs"
	"golang.org/x/sys/unix"
)

const (
	flagPersistent = 0x1 // IP_VS_SVC_F_PERSISTENT
	wholeAddress   = 0xffffffff
)

// virtual converts a virtual server to the library's type.
func virtual(f frontend, s server) *ipvs.Service {
	v := &ipvs.Service{Address: net.IP(f.addr.AsSlice()), Protocol: f.protocol, Port: f.port,
		AddressFamily: unix.AF_INET, SchedName: ipvs.RoundRobin, Netmask: wholeAddress}
	if s.affinity > 0 {
		v.Flags, v.Timeout = flagPersistent, uint32(s.affinity.Seconds())
	}
	return v
}

func destination(e netip.AddrPort, weight int) *ipvs.Destination {
	return &ipvs.Destination{Address: net.IP(e.Addr().AsSlice()), Port: e.Port(), Weight: weight,
		AddressFamily: unix.AF_INET, ConnectionFlags: ipvs.ConnectionFlagMasq}
}

// frontendOf returns a virtual server's frontend, or false for firewall mark and IPv6 servers, which are not
// ours.
func frontendOf(v *ipvs.Service) (frontend, bool) {
	addr, ok := netip.AddrFromSlice(v.Address)
	addr = addr.Unmap()
	if v.FWMark != 0 || !ok || !addr.Is4() {
		return frontend{}, false
	}
	return frontend{addr, v.Protocol, v.Port}, true
}

// sameSettings reports whether an existing virtual server needs no change.
func sameSettings(have, want *ipvs.Service) bool {
	persistent := have.Flags & flagPersistent
	return have.SchedName == want.SchedName && persistent == want.Flags && (persistent == 0 || have.Timeout == want.Timeout)
}

// syncDestinations updates the endpoints of a virtual server. settled is true if no draining endpoint
// remains.
func (a *Applier) syncDestinations(f frontend, v *ipvs.Service, want server) (settled bool, err error) {
	list, err := a.handle.GetDestinations(v)
	if err != nil {
		return false, fmt.Errorf("list endpoints: %w", err)
	}
	present := make(map[netip.AddrPort]*ipvs.Destination, len(list))
	for _, d := range list {
		addr, _ := netip.AddrFromSlice(d.Address)
		present[netip.AddrPortFrom(addr.Unmap(), d.Port)] = d
	}
	for _, e := range want.endpoints {
		d, ok := present[e]
		delete(present, e)
		switch {
		case !ok:
			err = a.handle.NewDestination(v, destination(e, 1))
		case d.Weight != 1:
			err = a.handle.UpdateDestination(v, destination(e, 1))
		}
		if err != nil {
			return false, fmt.Errorf("add endpoint %s: %w", e, err)
		}
	}
	settled = true
	for e, d := range present {
		gone, err := a.retire(v, e, d, f.protocol == unix.IPPROTO_TCP || slices.Contains(want.draining, e))
		if err != nil {
			return false, fmt.Errorf("remove endpoint %s: %w", e, err)
		}
		settled = settled && gone
	}
	return settled, nil
}

// retire removes an endpoint gracefully, as kube-proxy does: weight 0 stops new connections, and the endpoint
// is deleted after the last one. A UDP endpoint that is no longer serving is deleted immediately, because its
// clients would never move on their own.
func (a *Applier) retire(v *ipvs.Service, e netip.AddrPort, d *ipvs.Destination, gracefully bool) (gone bool, err error) {
	switch {
	case !gracefully:
	case d.Weight != 0:
		return false, a.handle.UpdateDestination(v, destination(e, 0))
	case d.ActiveConnections+d.InactiveConnections > 0:
		return false, nil
	}
	err = a.handle.DelDestination(v, destination(e, 0))
	if errors.Is(err, unix.ENOENT) {
		err = nil
	}
	return true, err
}
