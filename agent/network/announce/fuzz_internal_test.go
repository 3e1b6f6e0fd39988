package announce

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ndp"
	"golang.org/x/net/ipv6"
)

// frameSocket delivers one frame, and records the frames that are sent.
type frameSocket struct {
	net.PacketConn
	received []byte
	sent     [][]byte
}

func (s *frameSocket) ReadFrom(into []byte) (int, net.Addr, error) {
	frame := s.received
	s.received = nil
	if frame == nil {
		return 0, nil, &net.OpError{Op: "read", Err: io.EOF}
	}
	return copy(into, frame), nil, nil
}

func (s *frameSocket) WriteTo(frame []byte, _ net.Addr) (int, error) {
	s.sent = append(s.sent, bytes.Clone(frame))
	return len(frame), nil
}

// speakerOn borrows the loopback interface's index, because an arp.Client needs an interface with an IPv4 address.
func speakerOn(f *testing.F, socket *frameSocket, mac net.HardwareAddr) *arpSpeaker {
	link := &net.Interface{Index: 1, HardwareAddr: mac}
	client, err := arp.New(link, socket)
	if err != nil {
		f.Skipf("the loopback interface is down: %v", err)
	}
	return &arpSpeaker{client, link}
}

// arpFields returns the operation and the addresses of a frame, or nil unless it has ARP for IPv4 over Ethernet.
func arpFields(frame []byte) []byte {
	const vlan, serviceVLAN, ipv4OverEthernet, size = "\x81\x00", "\x88\xa8", "\x08\x00\x06\x04", 22
	rest := frame[min(12, len(frame)):]
	for bytes.HasPrefix(rest, []byte(vlan)) || bytes.HasPrefix(rest, []byte(serviceVLAN)) {
		rest = rest[min(4, len(rest)):]
	}
	if len(rest) < 8+size || string(rest[:2]) != "\x08\x06" || string(rest[4:8]) != ipv4OverEthernet {
		return nil
	}
	return rest[8:][:size]
}

func FuzzARP(f *testing.F) {
	address, ownMAC := netip.MustParseAddr("192.0.2.1"), net.HardwareAddr{2, 0, 0, 0, 0, 1}
	socket := &frameSocket{}
	speaker, other := speakerOn(f, socket, ownMAC), speakerOn(f, socket, net.HardwareAddr{2, 0, 0, 0, 0, 2})
	_ = other.probe(address)
	_ = other.announce(address)
	_ = other.client.Reply(&arp.Packet{SenderHardwareAddr: ownMAC, SenderIP: netip.IPv4Unspecified()}, other.link.HardwareAddr, address)
	for _, frame := range socket.sent {
		f.Add(frame)
	}
	probe, reply := socket.sent[0], socket.sent[3]
	f.Add(slices.Concat(probe[:16], []byte{0x86, 0xdd}, probe[18:]))                         // for another protocol
	f.Add(slices.Concat(reply[:18], []byte{0, 4, 0, 2}, address.AsSlice(), make([]byte, 4))) // without MAC addresses
	f.Fuzz(func(t *testing.T, frame []byte) {
		*socket = frameSocket{received: frame}
		var conflicts []Problem
		_ = speaker.answer(func(a netip.Addr) bool { return a == address }, func(p Problem) { conflicts = append(conflicts, p) })
		if len(socket.sent)+len(conflicts) == 0 {
			return
		}
		fields := arpFields(frame)
		if fields == nil || len(socket.sent)+len(conflicts) > 1 {
			t.Fatalf("the frame caused the replies %x and the conflicts %v", socket.sent, conflicts)
		}
		operation, sender, target := fields[:2], fields[2:12], fields[18:]
		for _, p := range conflicts {
			if p.Address != address || !bytes.Equal(sender[6:], address.AsSlice()) || p.ConflictingMAC != net.HardwareAddr(sender[:6]).String() {
				t.Errorf("the sender %x caused the conflict %v", sender, p)
			}
		}
		for _, reply := range socket.sent {
			if !bytes.Equal(operation, []byte{0, 1}) || !bytes.Equal(target, address.AsSlice()) {
				t.Error("the frame is not a request for the address, but got a reply")
			}
			if want := slices.Concat([]byte{0, 2}, ownMAC, target, sender); !bytes.Equal(arpFields(reply), want) {
				t.Errorf("the reply has %x, want %x", arpFields(reply), want)
			}
		}
	})
}

func FuzzNDP(f *testing.F) {
	address, mac := netip.MustParseAddr("2001:db8::1"), net.HardwareAddr{2, 0, 0, 0, 0, 2}
	for _, option := range []ndp.Option{
		&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: mac},
		ndp.NewNonce(),
		ndp.NewMTU(1500),
		&ndp.DNSSearchList{DomainNames: []string{"a.example", "b.example"}},
		&ndp.RecursiveDNSServer{Servers: []netip.Addr{address}},
		&ndp.RouteInformation{PrefixLength: 128, Prefix: address},
		&ndp.PrefixInformation{PrefixLength: 128, Prefix: address},
	} {
		packet, err := ndp.MarshalMessage(&ndp.NeighborSolicitation{TargetAddress: address, Options: []ndp.Option{option}})
		if err != nil {
			f.Fatal(err)
		}
		f.Add(packet, false)
		f.Add(packet[:optionsAt], true)
	}
	f.Fuzz(func(t *testing.T, packet []byte, detectsDuplicates bool) {
		from := netip.MustParseAddr("fe80::2%eth0")
		wantTo := from
		if detectsDuplicates {
			from, wantTo = netip.MustParseAddr("::%eth0"), allNodes
		}
		message, _ := ndp.ParseMessage(packet) // A Conn skips the packets that have errors.
		target, to := replyTo(message, from)
		want := solicitedAddress(packet)
		if !target.IsValid() && len(packet) != optionsAt { // The content of an option may be invalid.
			return
		}
		if target != want || (target.IsValid() && to != wantTo) {
			t.Errorf("the reply for %v goes to %v, want %v and %v", target, to, want, wantTo)
		}
	})
}

const optionsAt = 24

// solicitedAddress returns the target of a neighbor solicitation whose options have valid lengths (RFC 4861, 7.1.1).
func solicitedAddress(packet []byte) netip.Addr {
	if len(packet) < optionsAt || packet[0] != byte(ipv6.ICMPTypeNeighborSolicitation) {
		return netip.Addr{}
	}
	for options := packet[optionsAt:]; len(options) > 0; options = options[8*int(options[1]):] {
		if len(options) < 2 || options[1] == 0 || 8*int(options[1]) > len(options) {
			return netip.Addr{}
		}
	}
	target := netip.AddrFrom16([16]byte(packet[8:]))
	if target.Is4In6() {
		return netip.Addr{}
	}
	return target
}
