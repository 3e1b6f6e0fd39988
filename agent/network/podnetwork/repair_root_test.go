//go:build root && !vm

package podnetwork_test

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/watch"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/testing/poll"
)

// A restarted agent, which has only the saved state, repairs each kind of damage after its event.
func TestRepairAfterEvents(t *testing.T) {
	const veth = "$(ip -o link show master muster0 | grep -o 'mp[0-9a-f]\\{12\\}')"
	common := []string{
		"nft flush ruleset", "nft flush chain ip6 muster-network postrouting",
		"ip route flush proto 77", "ip -6 route flush proto 77", "ip route flush dev muster0", "ip -6 route flush dev muster0",
		"ip route replace blackhole 10.244.2.0/24", "ip address flush dev muster0", "ip link set muster0 down", "ip link del muster0",
		"ip link set " + veth + " down", "ip link set " + veth + " nomaster", "ip link del " + veth,
		"echo 0 >/proc/sys/net/ipv4/ip_forward", "echo 0 >/proc/sys/net/ipv6/conf/all/forwarding",
		"echo 0 >/proc/sys/net/ipv4/conf/muster0/forwarding",
		"ip link set eth0 down; ip link set eth0 up; ip address add fd77::1/64 dev eth0 nodad",
	}
	for overlay, scripts := range map[string][]string{
		clusternetwork.OverlayRoutes: common,
		clusternetwork.OverlayVXLAN: append([]string{
			"ip link del muster-vxlan", "ip link set muster-vxlan down", "ip neighbour flush dev muster-vxlan nud permanent",
			"bridge fdb del 0e:58:c0:a8:4d:02 dev muster-vxlan",
		}, common...),
		clusternetwork.OverlayWireGuard: {
			"nft flush ruleset", "nft flush set ip muster-wireguard nodes", "ip rule del priority 90", "ip route flush table 6448",
			"ip link set muster-wg down", "ip route flush proto 77",
		},
	} {
		t.Run(overlay, func(t *testing.T) {
			t.Parallel()
			m, _ := newMesh(t, true, overlay, 2)
			a := m[0]
			a.net.Track(podnetwork.Attachment{UID: a.pod.Name, NetNS: a.pod.Path()})
			affected, resumed := resume(t, &a.node)
			want := configuration(t, a.Namespace)
			for _, script := range scripts {
				affected.Store(false)
				a.Shell(t, script)
				poll.True(t, "an event after "+script, affected.Load)
				a.Do(t, func() error { return resumed.Repair(t.Context()) })
				if got := configuration(t, a.Namespace); got != want {
					t.Fatalf("after %q, the node has\n%s\nwant\n%s", script, got, want)
				}
			}
			reach(t, a.pod, m[1].podIP, a.podIP)
			reach(t, a.pod, m[1].podIPv6, a.podIPv6)
			a.Ruleset(t)
			a.Shell(t, "nft list ruleset | nft -c -f -")
		})
	}
}

// resume returns a Network with the node's state, and a flag that the events that affect it set.
func resume(t *testing.T, n *node) (affected *atomic.Bool, resumed *podnetwork.Network) {
	affected = new(atomic.Bool)
	var group sync.WaitGroup
	n.Do(t, func() error {
		watcher, err := watch.Open(slog.New(slog.DiscardHandler))
		if err != nil {
			return err
		}
		group.Go(func() { _ = watcher.Run(t.Context()) })
		cfg := n.cfg
		cfg.Ledger = &nft.Ledger{Watcher: watcher}
		if resumed, err = podnetwork.New(cfg); err != nil {
			return err
		}
		if resumed.Resume(n.net.State()) {
			t.Error("the intact network counts as damaged")
		}
		watcher.Subscribe("test", func(e watch.Event) bool {
			affected.CompareAndSwap(false, resumed.Affected(e))
			return false
		})
		return nil
	})
	t.Cleanup(func() { group.Wait(); _ = resumed.Close() })
	return affected, resumed
}

func configuration(t *testing.T, n *nettest.Namespace) string {
	return n.Shell(t, `{
		ip route show table all; ip rule; ip -6 rule; ip neighbour show nud permanent; bridge fdb | grep dst; nft --stateless list ruleset
		ip -o link show up master muster0 | grep -o 'mp[0-9a-f]\{12\}'; grep . /proc/sys/net/ipv?/conf/muster0/forwarding
	} | grep -v 'fe80:\|table local' | sed 's/linkdown *//' | sort`)
}

// The kernel caches a path MTU for a node when a pod there gets a smaller MTU, as in the switch to WireGuard.
func TestWireGuardSurvivesASmallPathMTU(t *testing.T) {
	m, _ := newMesh(t, true, clusternetwork.OverlayWireGuard, 2)
	m[0].Shell(t, "ip route add 192.168.77.2 dev eth0 mtu 1340")
	reach(t, m[0].pod, m[1].podIP, m[0].podIP)
	sink := netip.AddrPortFrom(m[1].podIP, port+1)
	if lost := sendBatch(t, m[0].pod, m[1].pod, sink); lost > 0 {
		t.Errorf("%d packets of a batch were lost", lost)
	}
}

// sendBatch sends full-size UDP packets with one system call, and returns how many did not arrive.
func sendBatch(t *testing.T, from, to *nettest.Namespace, at netip.AddrPort) (lost int) {
	const packets, size = 8, 1340 - 28
	var sink *net.UDPConn
	to.Do(t, func() (err error) { sink, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(at)); return err })
	defer sink.Close()
	from.Do(t, func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		return errors.Join(unix.SetsockoptInt(fd, unix.SOL_UDP, unix.UDP_SEGMENT, size),
			unix.Sendto(fd, make([]byte, packets*size), 0, &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}))
	})
	_ = sink.SetReadDeadline(time.Now().Add(poll.Limit))
	for lost = packets; lost > 0; lost-- {
		if _, err := sink.Read(make([]byte, size)); err != nil {
			break
		}
	}
	return lost
}
