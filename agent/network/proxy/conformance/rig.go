//go:build root

package conformance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/testing/poll"
)

const (
	// silence is how long a client waits for a response that must not arrive.
	silence    = 300 * time.Millisecond
	targetPort = 8080
)

// rig is a cluster of two nodes and an outside machine, all network namespaces. The applier under test runs
// on the first node.
type rig struct {
	addresses
	t             *testing.T
	suite         Suite
	node, other   *nettest.Namespace
	outside       *nettest.Namespace
	client        *nettest.Namespace // a pod on node
	clientIP      netip.Addr
	servers       []*nettest.Namespace // pods: two on node, one on other
	endpoints     []netip.AddrPort     // of servers
	net, otherNet *podnetwork.Network
	applier       proxy.Applier
}

func newRig(t *testing.T, suite Suite) *rig {
	t.Helper()
	r := &rig{addresses: addressesOf(suite.IPv6), t: t, suite: suite, node: nettest.New(t, "node"), other: nettest.New(t, "other"), outside: nettest.New(t, "outside")}
	nettest.Switch(t, map[*nettest.Namespace]netip.Prefix{
		r.node: netip.PrefixFrom(firstNodes[0], 24), r.other: netip.PrefixFrom(firstNodes[1], 24),
		r.outside: netip.MustParsePrefix("192.168.77.9/24"),
	})
	if suite.IPv6 {
		r.node.AddAddress(t, "eth0", netip.PrefixFrom(r.nodeIP, 64))
		r.outside.AddAddress(t, "eth0", netip.PrefixFrom(r.outsideIP, 64))
	}
	var peers []podnetwork.Peer
	for i, at := range []*nettest.Namespace{r.node, r.other} {
		cidr := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 244, byte(i + 1), 0}), 24)
		peer := podnetwork.Peer{Node: at.Name, NodeIP: firstNodes[i], PodCIDR: cidr, HasClientTunnel: true}
		if suite.IPv6 {
			peer.Second = netip.MustParsePrefix(fmt.Sprintf("fd00:10:244:%d::/64", i+1))
		}
		peers = append(peers, peer)
	}
	r.net, r.otherNet = r.startNetwork(r.node, peers[0]), r.startNetwork(r.other, peers[1])
	r.node.Do(t, func() error { return r.net.SyncPeers(t.Context(), peers) })
	r.other.Do(t, func() error { return r.otherNet.SyncPeers(t.Context(), peers) })
	r.client, r.clientIP = r.pod("client", r.node, r.net)
	for i, at := range []*nettest.Namespace{r.node, r.other, r.node} {
		n := r.net
		if at == r.other {
			n = r.otherNet
		}
		pod, ip := r.pod(fmt.Sprintf("server%d", i), at, n)
		pod.Serve(t, netip.AddrPortFrom(ip, targetPort))
		r.servers = append(r.servers, pod)
		r.endpoints = append(r.endpoints, netip.AddrPortFrom(ip, targetPort))
	}
	r.applier = r.newApplier()
	return r
}

func (r *rig) startNetwork(at *nettest.Namespace, self podnetwork.Peer) *podnetwork.Network {
	r.t.Helper()
	cfg := podnetwork.Config{PodCIDR: self.PodCIDR, ClusterCIDR: firstPods, ServiceCIDR: addressesOf(false).serviceCIDR,
		NodeIP: self.NodeIP, StateDir: r.t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	if r.suite.IPv6 {
		cfg.Second = podnetwork.Ranges{PodCIDR: self.Second, ClusterCIDR: r.clusterCIDR, ServiceCIDR: r.serviceCIDR}
	}
	n, err := podnetwork.New(cfg)
	if err != nil {
		r.t.Fatal(err)
	}
	at.Do(r.t, func() error { return n.Setup(r.t.Context()) })
	return n
}

func (r *rig) pod(name string, at *nettest.Namespace, n *podnetwork.Network) (*nettest.Namespace, netip.Addr) {
	r.t.Helper()
	pod := nettest.New(r.t, name)
	var ip netip.Addr
	at.Do(r.t, func() (err error) {
		ip, err = n.Attach(r.t.Context(), name, pod.Path(), nil)
		return err
	})
	if r.suite.IPv6 {
		ip = n.SecondAddress(ip)
	}
	return pod, ip
}

func (r *rig) newApplier() (a proxy.Applier) {
	r.t.Helper()
	r.node.Do(r.t, func() (err error) {
		a, err = r.suite.New()
		return err
	})
	return a
}

// rules returns one Service with both protocols, backed by the given servers.
func (r *rig) rules(servers ...int) proxy.Rules {
	var endpoints []netip.AddrPort
	for _, i := range servers {
		endpoints = append(endpoints, r.endpoints[i])
	}
	rules := proxy.Rules{NodeAddresses: []netip.Addr{r.nodeIP}, ClusterCIDR: r.clusterCIDR, ServiceCIDR: r.serviceCIDR}
	for _, p := range []proxy.Protocol{proxy.TCP, proxy.UDP} {
		rules.Services = append(rules.Services, proxy.Service{Name: "default/whoami:" + string(p), Protocol: p,
			ClusterIP: r.vip.Addr(), Port: r.vip.Port(), NodePort: r.nodePort.Port(), Endpoints: endpoints})
	}
	return rules
}

func (r *rig) sync(rules proxy.Rules) {
	r.t.Helper()
	r.node.Do(r.t, func() error { return r.applier.Sync(context.Background(), rules) })
}

// ask makes one request that must succeed.
func (r *rig) ask(from *nettest.Namespace, network string, to netip.AddrPort) nettest.Answer {
	r.t.Helper()
	answer, err := from.Ask(network, to, poll.Limit)
	if err != nil {
		r.t.Fatalf("%s from %s to %s: %v", network, from.Name, to, err)
	}
	return answer
}

// refused makes one request that must be rejected, and not merely dropped.
func (r *rig) refused(from *nettest.Namespace, network string, to netip.AddrPort) {
	r.t.Helper()
	answer, err := from.Ask(network, to, poll.Limit)
	if err == nil {
		r.t.Errorf("%s from %s to %s: answered by %s, want a refusal", network, from.Name, to, answer.Server)
	} else if late, ok := errors.AsType[net.Error](err); ok && late.Timeout() {
		r.t.Errorf("%s from %s to %s: %v, want a refusal", network, from.Name, to, err)
	}
}
