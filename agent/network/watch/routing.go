package watch

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/netlist"
)

// From linux/netconf.h: the size of a message's header, and its attribute for the link.
const netconfHeader, netconfIndex = 4, 1

// routing watches rtnetlink. The socket's mutex guards links.
type routing struct {
	socket
	watcher *Watcher
	links   map[int]Link
	// These are methods of a netlink.Handle. A field of that type would keep all of its methods in the binary.
	linkList    func() ([]netlink.Link, error)
	closeHandle func()
}

func openRouting(w *Watcher) (r *routing, err error) {
	r = &routing{watcher: w}
	r.handle, r.lost = r.handleMessage, r.handleLoss
	err = r.open(unix.NETLINK_ROUTE, noiseFilter(), unix.RTNLGRP_LINK, unix.RTNLGRP_NEIGH,
		unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV4_NETCONF,
		unix.RTNLGRP_IPV6_IFADDR, unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV6_RULE, unix.RTNLGRP_IPV6_NETCONF)
	if err != nil {
		return nil, err
	}
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, errors.Join(err, r.file.Close())
	}
	r.linkList, r.closeHandle = handle.LinkList, handle.Close
	if err := r.listLinks(); err != nil {
		handle.Close()
		return nil, errors.Join(err, r.file.Close())
	}
	return r, nil
}

// noiseFilter makes the kernel drop the frequent notifications that remove nothing: new routes, and the state
// changes of neighbour entries, which would wake an idle agent.
func noiseFilter() []unix.SockFilter {
	const typeOffset, flagsOffset = 4, 6
	// BPF loads in network byte order, but netlink headers are in the host's.
	loaded := func(value uint16) uint32 {
		return uint32(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, value)))
	}
	return []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: typeOffset},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: loaded(unix.RTM_NEWNEIGH), Jt: 4},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: loaded(unix.RTM_NEWROUTE), Jf: 2},
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: flagsOffset},
		{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: loaded(unix.NLM_F_REPLACE), Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 1<<32 - 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
	}
}

func (r *routing) listLinks() error {
	list, err := netlist.Whole(r.linkList)
	if err != nil {
		return err
	}
	r.links = make(map[int]Link, len(list))
	for _, l := range list {
		a := l.Attrs()
		r.links[a.Index] = Link{
			Name: a.Name, MAC: a.HardwareAddr.String(), Index: a.Index, Master: a.MasterIndex, MTU: a.MTU, Up: a.Flags&net.FlagUp != 0,
		}
	}
	return nil
}

func (r *routing) handleLoss() {
	_ = r.listLinks() // After a failure, each link's next notification corrects its entry.
	r.watcher.publishLoss()
}

func (r *routing) handleMessage(m syscall.NetlinkMessage) {
	if len(m.Data) < unix.SizeofIfAddrmsg {
		return
	}
	// Link, address and neighbour messages have the link's index at the same offset.
	e := Event{Link: r.links[number(m.Data[4:])]}
	switch m.Header.Type {
	case unix.RTM_NEWLINK, unix.RTM_DELLINK:
		e = r.updateLink(m)
	case unix.RTM_NEWADDR:
		e.Kind, e.Address = AddressAdded, addressOf(m)
	case unix.RTM_DELADDR:
		e.Kind, e.Address = AddressDeleted, addressOf(m)
	case unix.RTM_NEWROUTE:
		e = r.routeEvent(RouteReplaced, m)
	case unix.RTM_DELROUTE:
		e = r.routeEvent(RouteDeleted, m)
	case unix.RTM_DELRULE:
		e = Event{Kind: RuleDeleted}
	case unix.RTM_DELNEIGH:
		e.Kind = NeighbourDeleted
	case unix.RTM_NEWNETCONF:
		index := number(attribute(m, netconfHeader, netconfIndex))
		link, known := r.links[index]
		if known || index < 0 { // The settings of a new link precede the link.
			e = Event{Kind: SettingChanged, Link: link}
		}
	}
	if e.Kind != 0 {
		r.watcher.publish(e)
	}
}

// updateLink records a link's state. It returns the zero Event if the state is unchanged.
func (r *routing) updateLink(m syscall.NetlinkMessage) Event {
	if len(m.Data) < unix.SizeofIfInfomsg || m.Data[0] != unix.AF_UNSPEC { // A bridge reports its ports separately.
		return Event{}
	}
	value := func(kind uint16) []byte { return attribute(m, unix.SizeofIfInfomsg, kind) }
	index := number(m.Data[4:])
	e := Event{Kind: LinkChanged, Before: r.links[index]}
	if m.Header.Type == unix.RTM_DELLINK {
		delete(r.links, index)
		return e
	}
	e.Link = Link{
		Name: unix.ByteSliceToString(value(unix.IFLA_IFNAME)), MAC: net.HardwareAddr(value(unix.IFLA_ADDRESS)).String(), Index: index,
		Master: number(value(unix.IFLA_MASTER)), MTU: number(value(unix.IFLA_MTU)), Up: number(m.Data[8:])&unix.IFF_UP != 0,
	}
	if e.Link == e.Before {
		return Event{}
	}
	r.links[index] = e.Link
	return e
}

func (r *routing) routeEvent(kind Kind, m syscall.NetlinkMessage) Event {
	const protocolOffset = 5
	destination, _ := netip.AddrFromSlice(attribute(m, unix.SizeofRtMsg, unix.RTA_DST))
	link := r.links[number(attribute(m, unix.SizeofRtMsg, unix.RTA_OIF))]
	return Event{Kind: kind, Protocol: m.Data[protocolOffset], Address: destination, Link: link}
}

func addressOf(m syscall.NetlinkMessage) netip.Addr {
	raw := attribute(m, unix.SizeofIfAddrmsg, unix.IFA_LOCAL)
	if raw == nil { // Otherwise IFA_ADDRESS is the peer's.
		raw = attribute(m, unix.SizeofIfAddrmsg, unix.IFA_ADDRESS)
	}
	address, _ := netip.AddrFromSlice(raw)
	return address
}
