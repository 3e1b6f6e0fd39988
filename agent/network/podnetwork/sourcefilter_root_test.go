//go:build root

package podnetwork_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// neighbours returns a node with two more pods. The mesh takes the pod named router for one with NET_ADMIN.
func neighbours(t *testing.T) (n *member, forger, router *nettest.Namespace) {
	t.Parallel()
	m, _ := newMesh(t, false, clusternetwork.OverlayVXLAN, 1)
	forger, router = nettest.New(t, "forger"), nettest.New(t, "router")
	m[0].attach(t, forger)
	m[0].attach(t, router)
	m[0].Shell(t, "ip route add default via 192.168.77.9")
	return m[0], forger, router
}

func TestPodSendsOnlyFromItsAddresses(t *testing.T) {
	n, forger, router := neighbours(t)
	for victim, sources := range map[netip.Addr][]string{n.podIP: {"10.244.1.200", "10.244.2.2", "10.8.0.2"}, n.podIPv6: {"fd00:10:244:1::c8", "fd08::2"}} {
		box := newInbox(t, n.pod, netip.AddrPortFrom(victim, 9000))
		box.wantDelivered(t, "from its own address", forger, netip.Addr{})
		for _, source := range sources {
			for _, pod := range []*nettest.Namespace{forger, router} {
				pod.Shell(t, "ip address add "+source+" dev lo")
			}
			box.wantDropped(t, "from "+source, forger, netip.MustParseAddr(source))
			box.wantDelivered(t, "a router, from "+source, router, netip.MustParseAddr(source))
		}
	}
}

func TestSourceFilterCoversALargePodCIDR(t *testing.T) {
	t.Parallel()
	a, _, _, _ := cluster(t, clusternetwork.OverlayVXLAN)
	a.cfg.PodCIDR, a.cfg.StateDir = netip.MustParsePrefix("10.244.8.0/22"), t.TempDir()
	a.start(t)
	pod := nettest.New(t, "pod")
	var address netip.Addr
	for i := 0; !address.IsValid() || address.As4()[2] == 8; i++ { // An attachment without a namespace only allocates.
		_ = a.Try(func() error {
			_, err := a.net.Attach(t.Context(), fmt.Sprint("filler", i), "/nonexistent", nil)
			return err
		})
		allocated, _ := a.net.Allocated()
		address = allocated[fmt.Sprint("filler", i)]
	}
	address = a.attach(t, pod)
	pod.Serve(t, netip.AddrPortFrom(address, port))
	reach(t, a.Namespace, address, netip.MustParseAddr("10.244.8.1"))
}
