package proxy

import (
	"encoding/binary"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

const (
	// scanInterval is the minimum time between two scans of the node's sockets.
	scanInterval = time.Second
	// restartTime is how long a process keeps its ports after it stops listening, since it may be restarting.
	restartTime = time.Minute
	// firstClientPort is the start of the ephemeral ports, where a UDP socket is probably a client's.
	firstClientPort = 32768
)

// Programs tracks the ports on which host processes, such as a web server, listen. Services must not take
// over those ports. The zero value is ready to use.
type Programs struct {
	mu      sync.Mutex
	scanned time.Time
	seen    map[Frontend]time.Time
}

// Listening returns the addresses on which host processes listen, or recently did. 0.0.0.0 and :: stand for
// all addresses of their family, and the zero Addr for both families. The result is empty if the kernel lacks
// sock_diag.
func (p *Programs) Listening(now time.Time) map[Frontend]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.seen == nil {
		p.seen = map[Frontend]time.Time{}
	}
	if now.Sub(p.scanned) >= scanInterval {
		p.scanned = now
		for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
			scanSockets(p.seen, now, TCP, sockets{family, unix.IPPROTO_TCP, 1 << tcpListen})
			scanSockets(p.seen, now, UDP, sockets{family, unix.IPPROTO_UDP, 1 << tcpClose})
		}
		maps.DeleteFunc(p.seen, func(_ Frontend, at time.Time) bool { return now.Sub(at) > restartTime })
	}
	out := make(map[Frontend]bool, len(p.seen))
	for f := range p.seen {
		out[f] = true
	}
	return out
}

func scanSockets(seen map[Frontend]time.Time, now time.Time, protocol Protocol, which sockets) {
	found, _ := which.addresses() // On error, the result is partial or empty.
	for _, at := range found {
		if protocol == TCP || at.Port() < firstClientPort {
			seen[Frontend{Protocol: protocol, Address: at}] = now
		}
	}
}

// TCPListeners returns the listening TCP sockets in the network namespace of the calling thread, in the format of
// Listening.
func TCPListeners() ([]netip.AddrPort, error) {
	v4, err := sockets{unix.AF_INET, unix.IPPROTO_TCP, 1 << tcpListen}.addresses()
	v6, _ := sockets{unix.AF_INET6, unix.IPPROTO_TCP, 1 << tcpListen}.addresses() // The kernel may lack IPv6.
	return append(v4, v6...), err
}

func (s sockets) addresses() (found []netip.AddrPort, err error) {
	request := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
	request.AddData(s)
	answers, err := request.Execute(unix.NETLINK_INET_DIAG, nl.SOCK_DIAG_BY_FAMILY)
	for _, answer := range answers {
		if at, ok := listensAt(answer); ok {
			found = append(found, at)
		}
	}
	return found, err
}

// The states of unconnected sockets, from linux/include/net/tcp_states.h.
const (
	tcpClose  = 7 // what an unconnected UDP socket has
	tcpListen = 10
)

// sockets is the kernel's inet_diag_req_v2, which selects sockets by state.
type sockets struct {
	family, protocol uint8
	states           uint32
}

const (
	requestSize = 56 // of inet_diag_req_v2
	answerSize  = 72 // of inet_diag_msg, which attributes follow
	onlyIPv6    = 11 // INET_DIAG_SKV6ONLY
)

// Len implements nl.NetlinkRequestData.
func (s sockets) Len() int { return requestSize }

// Serialize implements nl.NetlinkRequestData.
func (s sockets) Serialize() []byte {
	out := make([]byte, requestSize)
	out[0], out[1] = s.family, s.protocol
	binary.NativeEndian.PutUint32(out[4:], s.states)
	return out
}

// listensAt parses a socket's address from an inet_diag_msg, in the format of Listening.
func listensAt(answer []byte) (netip.AddrPort, bool) {
	if len(answer) < answerSize {
		return netip.AddrPort{}, false
	}
	port := binary.BigEndian.Uint16(answer[4:])
	if answer[0] == unix.AF_INET {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(answer[8:12])), port), true
	}
	addr := netip.AddrFrom16([16]byte(answer[8:24])).Unmap()
	if addr == netip.IPv6Unspecified() && !isIPv6Only(answer[answerSize:]) {
		addr = netip.Addr{}
	}
	return netip.AddrPortFrom(addr, port), true
}

// isIPv6Only finds the option IPV6_V6ONLY among a socket's attributes.
func isIPv6Only(encoded []byte) bool {
	attributes, _ := nl.ParseRouteAttr(encoded) // empty on error
	for _, a := range attributes {
		if a.Attr.Type == onlyIPv6 {
			return len(a.Value) > 0 && a.Value[0] != 0
		}
	}
	return false
}
