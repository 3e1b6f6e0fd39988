//go:build root

package conformance

import (
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/testing/poll"
)

func withSources(rules proxy.Rules, sources ...proxy.SourceAddress) proxy.Rules {
	rules.Sources = slices.SortedFunc(slices.Values(sources), func(a, b proxy.SourceAddress) int { return a.Pod.Compare(b.Pod) })
	return rules
}

// sees checks the address that a server sees, with both protocols.
func (r *rig) sees(from *nettest.Namespace, to netip.AddrPort, want netip.Addr) {
	r.t.Helper()
	for _, network := range networks {
		if got := r.ask(from, network, to).Client.Addr(); got != want {
			r.t.Errorf("%s from %s to %s: the server saw %s, want %s", network, from.Name, to, got, want)
		}
	}
}

func testClusterIPAsSource(r *rig) {
	server := proxy.SourceAddress{Pod: r.endpoints[0].Addr(), ClusterIP: r.vip.Addr(), Local: true}
	client := proxy.SourceAddress{Pod: r.clientIP, ClusterIP: server.ClusterIP.Next(), Local: true}
	remote := proxy.SourceAddress{Pod: r.endpoints[1].Addr(), ClusterIP: client.ClusterIP.Next()}
	for _, rules := range []proxy.Rules{r.rules(0), r.allPortsRules(0)} {
		for i := range rules.Services {
			rules.Services[i].PreserveSource = rules.Services[i].NodePort != 0
		}
		r.sync(withSources(rules, server, client, remote))
		r.sees(r.client, r.vip, client.ClusterIP)
		r.sees(r.client, r.endpoints[0], client.ClusterIP)
		r.sees(r.servers[1], r.endpoints[0], remote.ClusterIP)
		r.sees(r.servers[0], r.vip, server.ClusterIP)
		r.sees(r.outside, r.nodePort, r.outsideIP)
		r.sees(r.servers[2], r.vip, r.endpoints[2].Addr())
		r.sees(r.client, r.endpoints[2], r.clientIP)
		r.sees(r.client, r.endpoints[1], r.clientIP) // That is the task of the other node.
		r.sync(rules)
		r.sees(r.client, r.vip, r.clientIP)
	}
}

// testPeerFollowsSource replaces a pod that has sent UDP packets from a fixed port to a peer's fixed port.
func testPeerFollowsSource(r *rig) {
	const port = 7946
	var peer *net.UDPConn
	r.client.Do(r.t, func() (err error) {
		peer, err = net.ListenUDP("udp", &net.UDPAddr{Port: port})
		return err
	})
	defer peer.Close()
	destination := proxy.SourceAddress{Pod: r.clientIP, ClusterIP: r.vip.Addr().Next(), Local: true}
	old := proxy.SourceAddress{Pod: r.endpoints[0].Addr(), ClusterIP: r.vip.Addr(), Local: true}
	r.sync(withSources(r.allPortsRules(0), destination, old))
	r.servers[0].Do(r.t, func() error {
		conn, err := net.DialUDP("udp", &net.UDPAddr{Port: port}, net.UDPAddrFromAddrPort(netip.AddrPortFrom(r.clientIP, port)))
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.Write([]byte("hello"))
		return err
	})
	packet := make([]byte, 1500)
	_ = peer.SetDeadline(time.Now().Add(poll.Limit))
	_, sender, err := peer.ReadFromUDPAddrPort(packet)
	if err != nil || sender.Addr().Unmap() != old.ClusterIP || sender.Port() != port {
		r.t.Fatalf("the peer got a packet from %s, %v; want %s and port %d", sender, err, old.ClusterIP, port)
	}

	next := proxy.SourceAddress{Pod: r.endpoints[2].Addr(), ClusterIP: old.ClusterIP, Local: true}
	r.servers[2].Serve(r.t, netip.AddrPortFrom(next.Pod, port))
	r.sync(withSources(r.allPortsRules(2), destination, next))
	if _, err := peer.WriteToUDPAddrPort([]byte("hello\n"), sender); err != nil {
		r.t.Fatal(err)
	}
	if _, _, err := peer.ReadFromUDPAddrPort(packet); err != nil {
		r.t.Errorf("the new pod does not respond to the peer: %v", err)
	}
}
