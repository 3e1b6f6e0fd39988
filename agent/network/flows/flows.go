// Package flows deletes entries of the conntrack table. Package proxy/conntrack decides which entries of Services are stale.
package flows

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Delete deletes the matching flows of an address family, or of all families for AF_UNSPEC.
func Delete(family netlink.InetFamily, matches func(*netlink.ConntrackFlow) bool) error {
	d := &deletion{matches: matches}
	_, err := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, family, d)
	if err = cmp.Or(d.err, err); err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("delete stale conntrack entries: %w", err)
	}
	return nil
}

// deletion deletes TCP entries itself, by their reply tuple, which names the endpoint. The library deletes by the original tuple, and
// would break a new connection to another endpoint that has reused the client's port since the table was read.
type deletion struct {
	matches func(*netlink.ConntrackFlow) bool
	err     error
}

// MatchConntrackFlow implements netlink.CustomConntrackFilter.
func (d *deletion) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	if matched := d.matches(flow); !matched || flow.Forward.Protocol != unix.IPPROTO_TCP || flow.Zone != 0 {
		return matched
	}
	source, destination := nl.CTA_IP_V4_SRC, nl.CTA_IP_V4_DST
	if flow.FamilyType == unix.AF_INET6 {
		source, destination = nl.CTA_IP_V6_SRC, nl.CTA_IP_V6_DST
	}
	tuple := nl.NewRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_REPLY, nil)
	addresses := tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_IP, nil)
	addresses.AddRtAttr(source, flow.Reverse.SrcIP)
	addresses.AddRtAttr(destination, flow.Reverse.DstIP)
	ports := tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_PROTO, nil)
	ports.AddRtAttr(nl.CTA_PROTO_NUM, []byte{unix.IPPROTO_TCP})
	ports.AddRtAttr(nl.CTA_PROTO_SRC_PORT, nl.BEUint16Attr(flow.Reverse.SrcPort))
	ports.AddRtAttr(nl.CTA_PROTO_DST_PORT, nl.BEUint16Attr(flow.Reverse.DstPort))
	request := nl.NewNetlinkRequest(netlink.ConntrackTable<<8|nl.IPCTNL_MSG_CT_DELETE, unix.NLM_F_ACK)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: flow.FamilyType, Version: nl.NFNETLINK_V0})
	request.AddData(tuple)
	if _, err := request.Execute(unix.NETLINK_NETFILTER, 0); err != nil && !errors.Is(err, unix.ENOENT) {
		d.err = err
	}
	return false
}

// Pods deletes the TCP connections that were forwarded to pods that no longer exist. If a reset crosses a packet, the entry can
// stay established for minutes, and would send the next connection from the same port to the old pod. The zero value is ready for use.
type Pods struct {
	mu      sync.Mutex
	pending []netip.Addr
	// deleting lets concurrent calls share one read of the table.
	deleting sync.Mutex
}

// Delete deletes the connections to a pod's addresses. Of calls that share a read, only one returns its error.
func (p *Pods) Delete(addresses ...netip.Addr) error {
	p.mu.Lock()
	p.pending = append(p.pending, addresses...)
	p.mu.Unlock()
	p.deleting.Lock()
	defer p.deleting.Unlock()
	p.mu.Lock()
	addresses, p.pending = p.pending, nil
	p.mu.Unlock()
	if len(addresses) == 0 {
		return nil
	}
	return Delete(unix.AF_UNSPEC, func(flow *netlink.ConntrackFlow) bool {
		tcp, ok := flow.ProtoInfo.(*netlink.ProtoInfoTCP)
		pod, _ := netip.AddrFromSlice(flow.Reverse.SrcIP)
		// A new connection replaces an entry in TIME_WAIT.
		return ok && tcp.State != nl.TCP_CONNTRACK_TIME_WAIT && !flow.Forward.DstIP.Equal(flow.Reverse.SrcIP) && slices.Contains(addresses, pod.Unmap())
	})
}
