package connectivity

import (
	"bytes"
	"crypto/rand"
	"errors"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"github.com/musterhq/muster/agent/network/podnetwork"
)

// hopsToPeer is the hop limit of a pod's packet that expires on the next node.
const hopsToPeer = 2

// expiresAtPeer reports whether a pod's packet to an address in a peer's pod CIDR reaches that peer, as traceroute
// does. The peer's kernel responds before its chains INPUT and FORWARD see the packet, so this works with a
// firewall that admits other nodes' pods only to the peer's pods.
func expiresAtPeer(from netns.NsHandle, to netip.Addr) bool {
	protocol, request, expired := "ip4:1", icmp.Type(ipv4.ICMPTypeEcho), byte(ipv4.ICMPTypeTimeExceeded)
	if to.Is6() {
		protocol, request, expired = "ip6:58", ipv6.ICMPTypeEchoRequest, byte(ipv6.ICMPTypeTimeExceeded)
	}
	var conn *net.IPConn
	err := podnetwork.Within(from, func() (err error) {
		conn, err = net.ListenIP(protocol, nil)
		return err
	})
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	token := []byte(rand.Text())
	wire, err := (&icmp.Message{Type: request, Body: &icmp.Echo{Data: token}}).Marshal(nil)
	if err != nil || limitHops(conn, to) != nil {
		return false
	}
	buffer := make([]byte, podnetwork.LeastMTU)
	for range pings {
		_, _ = conn.WriteToIP(wire, &net.IPAddr{IP: to.AsSlice()}) // A packet that cannot be sent counts as lost.
		err := conn.SetReadDeadline(time.Now().Add(pingTimeout))
		for !errors.Is(err, os.ErrDeadlineExceeded) {
			var n int
			n, _, err = conn.ReadFromIP(buffer)
			if n > 0 && buffer[0] == expired && bytes.Contains(buffer[:n], token) {
				return true
			}
		}
	}
	return false
}

func limitHops(conn *net.IPConn, to netip.Addr) error {
	if to.Is6() {
		return ipv6.NewPacketConn(conn).SetHopLimit(hopsToPeer)
	}
	return ipv4.NewPacketConn(conn).SetTTL(hopsToPeer)
}
