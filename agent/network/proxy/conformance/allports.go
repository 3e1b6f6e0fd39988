//go:build root

package conformance

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/testing/poll"
)

// allPortsRules returns the Service of rules, which also forwards the ports that it does not list.
func (r *rig) allPortsRules(servers ...int) proxy.Rules {
	rules := r.rules(servers...)
	all := proxy.Service{Name: "default/whoami:*", Protocol: proxy.AnyProtocol, ClusterIP: r.vip.Addr(), Inside: true}
	for _, i := range servers {
		all.Endpoints = append(all.Endpoints, netip.AddrPortFrom(r.endpoints[i].Addr(), 0))
	}
	inside := []proxy.Service{all}
	for _, s := range rules.Services {
		s.NodePort, s.Inside = 0, true
		inside = append(inside, s)
	}
	rules.Services = append(inside, rules.Services...)
	return rules
}

// ping sends an echo request to the cluster IP, and waits for the reply. All requests belong to one conntrack flow.
func (r *rig) ping(from *nettest.Namespace, timeout time.Duration) error {
	network, request, reply := "ip4:icmp", icmp.Type(ipv4.ICMPTypeEcho), icmp.Type(ipv4.ICMPTypeEchoReply)
	if r.suite.IPv6 {
		network, request, reply = "ip6:ipv6-icmp", ipv6.ICMPTypeEchoRequest, ipv6.ICMPTypeEchoReply
	}
	return from.Try(func() error {
		conn, err := net.ListenIP(network, nil)
		if err != nil {
			return err
		}
		defer conn.Close()
		packet, _ := (&icmp.Message{Type: request, Body: &icmp.Echo{ID: 1, Seq: 1}}).Marshal(nil)
		_ = conn.SetDeadline(time.Now().Add(timeout))
		if _, err := conn.WriteTo(packet, &net.IPAddr{IP: r.vip.Addr().AsSlice()}); err != nil {
			return err
		}
		for packet = make([]byte, 1500); ; {
			n, sender, err := conn.ReadFrom(packet)
			if err != nil {
				return err
			}
			if m, err := icmp.ParseMessage(reply.Protocol(), packet[:n]); err == nil && m.Type == reply && sender.String() == r.vip.Addr().String() {
				return nil
			}
		}
	})
}

func testAllPorts(r *rig) {
	r.disableICMPRateLimit()
	r.node.Serve(r.t, r.everywhere(2222))
	unlisted := netip.AddrPortFrom(r.vip.Addr(), targetPort)
	r.sync(r.allPortsRules(0, 1, 2))
	for _, network := range networks {
		r.spread(r.client, network, unlisted, 3)
		r.spread(r.node, network, unlisted, 3)
		r.ask(r.client, network, r.vip) // A listed port keeps its target port.
		r.ask(r.outside, network, r.nodePort)
		r.refused(r.client, network, netip.AddrPortFrom(r.vip.Addr(), 2222))
		r.refused(r.client, network, r.unallocated)
		if got := r.ask(r.client, network, unlisted).Client.Addr(); got != r.clientIP {
			r.t.Errorf("%s: the server saw %s, want the pod's address %s", network, got, r.clientIP)
		}
	}
	r.sync(sticky(r.allPortsRules(0, 1, 2), time.Hour))
	r.spread(r.client, "tcp", unlisted, 1)

	r.sync(r.allPortsRules(0))
	for _, from := range []*nettest.Namespace{r.client, r.node, r.servers[0]} {
		r.ask(from, "tcp", unlisted)
		r.ask(from, "udp", unlisted)
		if err := r.ping(from, poll.Limit); err != nil {
			r.t.Errorf("ping from %s: %v", from.Name, err)
		}
	}
	for _, rules := range []proxy.Rules{r.rules(0), r.allPortsRules()} {
		r.sync(rules)
		for _, network := range networks {
			r.refused(r.client, network, unlisted)
			r.refused(r.node, network, unlisted)
		}
		if r.ping(r.client, silence) == nil {
			r.t.Error("a ping got a reply, although no endpoint is behind all ports")
		}
	}
}

// testAllPortsFollow checks that UDP flows and pings leave a removed endpoint.
func testAllPortsFollow(r *rig) {
	r.sync(r.allPortsRules(0))
	conn, err := r.client.Dial("udp", netip.AddrPortFrom(r.vip.Addr(), targetPort), poll.Limit)
	if err != nil {
		r.t.Fatal(err)
	}
	defer conn.Close()
	for server := range r.servers {
		r.sync(r.allPortsRules(server))
		if answer, err := nettest.Exchange(conn, poll.Limit); err != nil || answer.Server != fmt.Sprint("server", server) {
			r.t.Errorf("the same socket got %q, %v; want server%d", answer.Server, err, server)
		}
		if err := r.ping(r.client, poll.Limit); err != nil {
			r.t.Errorf("ping to server%d: %v", server, err)
		}
		r.servers[server].Do(r.t, loseRoutes)
	}
}
