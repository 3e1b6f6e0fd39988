package connectivity

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/linux/netlist"
)

// errNotSent means that the incoming direction could not be tested.
var errNotSent = errors.New("the query was not sent")

// provoke makes a peer send a packet to a pod that this node's firewall sees as a new connection, and waits for
// it. The packet is the response to a DNS query from the pod's address. A packet socket sends the query, so
// connection tracking never sees it, and the peer needs no support for the test.
func (p *probe) provoke(ctx context.Context, peer podnetwork.Peer) error {
	server := netip.AddrPortFrom(peer.Gateway(), peerDNSPort)
	return exchange(ctx, p.client.Namespace, server, p.Name, func(conn net.Conn, message []byte) error {
		local := netip.AddrPortFrom(p.client.Addresses[0], conn.LocalAddr().(*net.UDPAddr).AddrPort().Port())
		err := podnetwork.Within(p.host, func() error { return sendUntracked(server.Addr(), udpPacket(local, server, message)) })
		if err != nil {
			return fmt.Errorf("%w: %w", errNotSent, err)
		}
		return nil
	})
}

// sendUntracked hands an IP packet directly to the interface that routes to an address.
func sendUntracked(to netip.Addr, packet []byte) error {
	routes, err := netlink.RouteGet(to.AsSlice())
	if err != nil || len(routes) == 0 {
		return errors.Join(errors.New("no route"), err)
	}
	family, etherType := unix.AF_INET, uint16(unix.ETH_P_IP)
	if to.Is6() {
		family, etherType = unix.AF_INET6, unix.ETH_P_IPV6
	}
	route := routes[0]
	next := &unix.SockaddrLinklayer{Ifindex: route.LinkIndex, Protocol: binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, etherType))}
	if route.Gw != nil { // WireGuard has no next hop.
		neighbours, err := netlist.Neighbours(route.LinkIndex, family)
		i := slices.IndexFunc(neighbours, func(n netlink.Neigh) bool { return n.IP.Equal(route.Gw) && len(n.HardwareAddr) > 0 })
		if i < 0 {
			return errors.Join(errors.New("the next hop is unknown"), err)
		}
		next.Halen = uint8(copy(next.Addr[:], neighbours[i].HardwareAddr))
	}
	socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(socket) }()
	return unix.Sendto(socket, packet, 0, next)
}

// udpPacket returns an IPv4 or IPv6 packet with a UDP datagram.
func udpPacket(from, to netip.AddrPort, payload []byte) []byte {
	const udpHeader, ipv4Header, hopLimit = 8, 20, 64
	word := func(n int) []byte { return binary.BigEndian.AppendUint16(nil, uint16(n)) }
	length := udpHeader + len(payload)
	addresses := slices.Concat(from.Addr().AsSlice(), to.Addr().AsSlice())
	datagram := slices.Concat(word(int(from.Port())), word(int(to.Port())), word(length), word(0), payload)
	// The pseudo-headers of both families have the same sum.
	copy(datagram[6:], checksum(slices.Concat(addresses, word(unix.IPPROTO_UDP), word(length), datagram)))
	if to.Addr().Is6() {
		return slices.Concat([]byte{0x60, 0, 0, 0}, word(length), []byte{unix.IPPROTO_UDP, hopLimit}, addresses, datagram)
	}
	header := slices.Concat([]byte{0x45, 0}, word(ipv4Header+length), word(0), word(0), []byte{hopLimit, unix.IPPROTO_UDP}, word(0), addresses)
	copy(header[10:], checksum(header))
	return append(header, datagram...)
}

// checksum returns the Internet checksum of RFC 1071. It is never zero, which UDP reserves.
func checksum(data []byte) []byte {
	sum := 0
	for i, b := range data {
		sum += int(b) << (8 * (1 - i%2))
	}
	return binary.BigEndian.AppendUint16(nil, uint16(0xffff-sum%0xffff))
}
