package connectivity

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"github.com/musterhq/muster/agent/network/podnetwork"
)

const (
	pings = 3
	// wireGuardPings leave time for a handshake on a slow link.
	wireGuardPings = 8
	pingTimeout    = 400 * time.Millisecond
	smallPing      = 100
)

// pinger sends ICMP echo requests.
type pinger struct {
	from     netns.NsHandle
	to       netip.Addr
	attempts int
	interval time.Duration
}

// search returns the largest packet size up to limit that gets a reply, in a coarse round and a fine one.
func (p pinger) search(ctx context.Context, limit int) (int, error) {
	found, coarse := smallPing, limit/32
	for _, step := range []int{coarse, 1} {
		var sizes []int
		for size := limit; size > found; size -= step {
			sizes = append(sizes, size)
		}
		if len(sizes) == 0 {
			break
		}
		size, _, err := p.largest(ctx, sizes...)
		if err != nil {
			return 0, err
		}
		found = max(found, size)
		limit = min(limit, found+coarse)
	}
	return found, nil
}

// largest sends packets of each total size, and returns the largest size that got a reply, or 0, and that
// packet's round-trip time.
func (p pinger) largest(ctx context.Context, sizes ...int) (best int, rtt time.Duration, err error) {
	protocol, request, headers := "ip4:1", icmp.Type(ipv4.ICMPTypeEcho), ipv4.HeaderLen
	if p.to.Is6() {
		protocol, request, headers = "ip6:58", ipv6.ICMPTypeEchoRequest, ipv6.HeaderLen
	}
	var conn *net.IPConn
	err = podnetwork.Within(p.from, func() (err error) {
		conn, err = net.DialIP(protocol, nil, &net.IPAddr{IP: p.to.AsSlice()})
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	defer func() { _ = conn.Close() }()
	const echoHeader = 8
	limit := slices.Max(sizes)
	data, buffer := make([]byte, limit), make([]byte, limit+ipv6.HeaderLen)
	_, _ = rand.Read(data)
	var sent []time.Time
	for attempt := 0; attempt < p.attempts && best < limit; attempt++ {
		sent = append(sent, time.Now())
		for _, size := range sizes {
			wire, err := (&icmp.Message{Type: request, Body: &icmp.Echo{Seq: attempt, Data: data[:size-headers-echoHeader]}}).Marshal(nil)
			if err != nil {
				return 0, 0, err
			}
			_, _ = conn.Write(wire) // A packet that cannot be sent counts as lost.
		}
		for err = conn.SetReadDeadline(time.Now().Add(p.interval)); best < limit && !errors.Is(err, os.ErrDeadlineExceeded); {
			var n int
			n, _, err = conn.ReadFrom(buffer) // It also returns ICMP errors.
			if n > echoHeader && n+headers > best && bytes.HasPrefix(data, buffer[echoHeader:n]) {
				best, rtt = n+headers, time.Since(sent[min(int(buffer[echoHeader-1]), attempt)])
			}
			if ctx.Err() != nil {
				return 0, 0, ctx.Err()
			}
		}
	}
	return best, rtt, nil
}
