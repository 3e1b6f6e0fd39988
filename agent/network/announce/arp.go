package announce

import (
	"bytes"
	"errors"
	"net"
	"net/netip"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
)

// arpSpeaker responds for IPv4 addresses (RFC 826).
type arpSpeaker struct {
	client *arp.Client
	link   *net.Interface
}

func listenARP(link *net.Interface) (protocol, error) {
	client, err := arp.Dial(link)
	if err != nil {
		return nil, err
	}
	return &arpSpeaker{client, link}, nil
}

// set does nothing, because ARP requests are broadcast.
func (*arpSpeaker) set([]netip.Addr) error { return nil }

func (s *arpSpeaker) answer(ours func(netip.Addr) bool, conflict func(Problem)) error {
	for {
		packet, frame, err := s.client.Read()
		if broken := (*net.OpError)(nil); errors.As(err, &broken) {
			return err
		}
		if err != nil || !s.understands(packet) {
			continue
		}
		if packet.Operation == arp.OperationRequest && packet.SenderIP != packet.TargetIP && ours(packet.TargetIP) {
			// If the reply is lost, the client retries.
			_ = s.client.Reply(packet, s.link.HardwareAddr, packet.TargetIP)
		}
		// Only a unicast reply to our probe is a conflict: a node that takes over broadcasts its replies.
		if packet.Operation == arp.OperationReply && bytes.Equal(frame.Destination, s.link.HardwareAddr) &&
			!bytes.Equal(packet.SenderHardwareAddr, s.link.HardwareAddr) && ours(packet.SenderIP) {
			conflict(Problem{Address: packet.SenderIP, ConflictingMAC: packet.SenderHardwareAddr.String()})
		}
	}
}

// understands reports whether a packet maps IPv4 addresses to the link's kind of MAC addresses.
func (s *arpSpeaker) understands(p *arp.Packet) bool {
	isIPv4 := p.ProtocolType == uint16(ethernet.EtherTypeIPv4) && p.SenderIP.Is4()
	return isIPv4 && len(p.SenderHardwareAddr) == len(s.link.HardwareAddr)
}

// announce sends gratuitous ARP as both a request and a reply, since some hosts honour only one (RFC 5227).
func (s *arpSpeaker) announce(address netip.Addr) error {
	return errors.Join(s.send(arp.OperationRequest, address, address), s.send(arp.OperationReply, address, address))
}

// probe sends an ARP probe, whose sender address is zero (RFC 5227). A kernel that has the address would
// ignore a request that names it as the sender.
func (s *arpSpeaker) probe(address netip.Addr) error {
	return s.send(arp.OperationRequest, netip.IPv4Unspecified(), address)
}

// send broadcasts an ARP packet.
func (s *arpSpeaker) send(operation arp.Operation, from, to netip.Addr) error {
	target := ethernet.Broadcast
	if operation == arp.OperationRequest {
		target = make(net.HardwareAddr, len(s.link.HardwareAddr)) // not known yet
	}
	p, err := arp.NewPacket(operation, s.link.HardwareAddr, from, target, to)
	if err != nil {
		return err
	}
	return s.client.WriteTo(p, ethernet.Broadcast)
}

func (s *arpSpeaker) close() error { return s.client.Close() }
