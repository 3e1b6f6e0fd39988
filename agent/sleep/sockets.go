package sleep

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/netnamespace"
)

type portSet map[uint16]bool

// flow identifies an inbound connection.
type flow struct {
	client netip.AddrPort
	port   uint16
}

// readSockets returns the TCP sockets, and whether a user's connection to a listening port is open.
func readSockets(conn *nftables.Conn) (sockets []*netlink.Socket, open bool, err error) {
	sockets, err = listSockets()
	if err != nil {
		return nil, false, err
	}
	quiet, err := readQuietFlows(conn)
	if err != nil {
		return nil, false, err
	}
	ports := listeners(sockets)
	for _, s := range sockets {
		local, remote := address(s.ID.Source), address(s.ID.Destination)
		inbound := ports[s.ID.SourcePort] && !remote.IsLoopback() && remote != local
		if inbound && needsProcess(s) && !quiet[flow{netip.AddrPortFrom(remote, s.ID.DestinationPort), s.ID.SourcePort}] {
			return sockets, true, nil
		}
	}
	return sockets, false, nil
}

// needsProcess reports whether stopping the server would break the connection. The kernel finishes a connection that
// the server has closed, and TIME_WAIT, without the server.
func needsProcess(s *netlink.Socket) bool {
	switch s.State {
	case netlink.TCP_SYN_RECV, netlink.TCP_ESTABLISHED, netlink.TCP_CLOSE_WAIT:
		return true
	case netlink.TCP_FIN_WAIT1, netlink.TCP_FIN_WAIT2:
		return s.INode != 0 // The server has only shut down its sending side.
	}
	return false
}

// listeners returns the ports that accept connections from outside the pod.
func listeners(sockets []*netlink.Socket) portSet {
	ports := portSet{}
	for _, s := range sockets {
		if s.State == netlink.TCP_LISTEN && !address(s.ID.Source).IsLoopback() {
			ports[s.ID.SourcePort] = true
		}
	}
	return ports
}

// Listens reports whether a network namespace is known to accept TCP connections from outside the pod.
func Listens(netns string) bool {
	var sockets []*netlink.Socket
	err := netnamespace.Do(netns, func() (err error) {
		sockets, err = listSockets()
		return err
	})
	return err == nil && len(listeners(sockets)) > 0
}

// allListeners is listeners with the ports that listen only on a loopback address.
func allListeners(sockets []*netlink.Socket) portSet {
	ports := portSet{}
	for _, s := range sockets {
		if s.State == netlink.TCP_LISTEN {
			ports[s.ID.SourcePort] = true
		}
	}
	return ports
}

// covers reports whether the ports listen again. The kernel may have chosen the ephemeral ports, so only their number counts.
func (now portSet) covers(before portSet) bool {
	const firstEphemeral = 32768
	missing := 0
	for port := range before {
		if port >= firstEphemeral {
			missing++
		} else if !now[port] {
			return false
		}
	}
	for port := range now {
		if port >= firstEphemeral {
			missing--
		}
	}
	return missing <= 0
}

func listSockets() ([]*netlink.Socket, error) {
	var all []*netlink.Socket
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, err := netlink.SocketDiagTCP(family)
		if err != nil {
			return nil, fmt.Errorf("list TCP sockets: %w", err)
		}
		all = append(all, sockets...)
	}
	return all, nil
}

func address(ip net.IP) netip.Addr {
	addr, _ := netip.AddrFromSlice(ip)
	return addr.Unmap()
}
