package announce

import (
	"errors"
	"net"
	"net/netip"

	"github.com/mdlayher/ndp"
	"golang.org/x/net/ipv6"
)

// allNodes is the link-local all-nodes multicast group.
var allNodes = netip.MustParseAddr("ff02::1")

// ndpSpeaker responds for IPv6 addresses (RFC 4861).
type ndpSpeaker struct {
	conn *ndp.Conn
	link *net.Interface
	// groups are the solicited-node multicast groups that have been joined.
	groups map[netip.Addr]bool
}

func listenNDP(link *net.Interface) (protocol, error) {
	conn, _, err := ndp.Listen(link, ndp.LinkLocal)
	if err != nil {
		return nil, err
	}
	var filter ipv6.ICMPFilter
	filter.SetAll(true)
	filter.Accept(ipv6.ICMPTypeNeighborSolicitation)
	if err := conn.SetICMPFilter(&filter); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &ndpSpeaker{conn: conn, link: link, groups: map[netip.Addr]bool{}}, nil
}

func (s *ndpSpeaker) set(addresses []netip.Addr) error {
	want := map[netip.Addr]bool{}
	for _, address := range addresses {
		group, err := ndp.SolicitedNodeMulticast(address)
		if err != nil {
			return err
		}
		want[group] = true
		if s.groups[group] {
			continue
		}
		if err := s.conn.JoinGroup(group); err != nil {
			return err
		}
		s.groups[group] = true
	}
	for group := range s.groups {
		if want[group] {
			continue
		}
		if err := s.conn.LeaveGroup(group); err != nil {
			return err
		}
		delete(s.groups, group)
	}
	return nil
}

// answer reports no conflicts, because probe sends nothing.
func (s *ndpSpeaker) answer(ours func(netip.Addr) bool, _ func(Problem)) error {
	for {
		message, _, from, err := s.conn.ReadFrom()
		if err != nil {
			return err
		}
		target, to := replyTo(message, from)
		if target.IsValid() && ours(target) {
			// If the reply is lost, the client retries.
			_ = s.advertise(target, to, to != allNodes)
		}
	}
}

// replyTo returns the address that a message solicits, if any, and the destination of the reply.
func replyTo(message ndp.Message, from netip.Addr) (target, to netip.Addr) {
	solicitation, ok := message.(*ndp.NeighborSolicitation)
	if !ok {
		return netip.Addr{}, netip.Addr{}
	}
	// Duplicate address detection uses the unspecified source address, so the reply goes to all nodes.
	if from.WithZone("").IsUnspecified() {
		return solicitation.TargetAddress, allNodes
	}
	return solicitation.TargetAddress, from
}

func (s *ndpSpeaker) announce(address netip.Addr) error { return s.advertise(address, allNodes, false) }

// probe does nothing: IPv6 hosts run duplicate address detection before they use an address.
func (*ndpSpeaker) probe(netip.Addr) error { return nil }

func (s *ndpSpeaker) advertise(address, to netip.Addr, solicited bool) error {
	return s.conn.WriteTo(&ndp.NeighborAdvertisement{
		Solicited: solicited, Override: true, TargetAddress: address,
		Options: []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: s.link.HardwareAddr}},
	}, nil, to)
}

func (s *ndpSpeaker) close() error { return s.conn.Close() }
