//go:build root

package conformance

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"sync/atomic"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/testing/poll"
)

// spread makes requests and expects them to be spread over the given number of servers.
func (r *rig) spread(from *nettest.Namespace, network string, to netip.AddrPort, servers int) {
	r.t.Helper()
	const requests = 60
	seen := map[string]int{}
	for range requests {
		seen[r.ask(from, network, to).Server]++
	}
	if len(seen) != servers {
		r.t.Errorf("%s from %s to %s: %v answered, want %d servers", network, from.Name, to, seen, servers)
	}
	for name, n := range seen {
		if n < requests/servers/4 {
			r.t.Errorf("%s from %s to %s: %s answered %d of %d", network, from.Name, to, name, n, requests)
		}
	}
}

func testClusterIP(r *rig) {
	r.sync(r.rules(0, 1, 2))
	for _, network := range networks {
		r.spread(r.client, network, r.vip, 3)
		r.spread(r.node, network, r.vip, 3)
	}
}

func testSourceAddress(r *rig) {
	r.sync(r.rules(0, 1))
	for _, network := range networks {
		for range 6 {
			if got := r.ask(r.client, network, r.vip).Client.Addr(); got != r.clientIP {
				r.t.Errorf("%s: the server saw %s, want the pod's address %s", network, got, r.clientIP)
			}
		}
	}
	rules := r.rules(0)
	for i := range rules.Services {
		rules.Services[i].ClusterIP, rules.Services[i].Port = netip.Addr{}, 0
		rules.Services[i].PreserveSource = true
	}
	r.sync(rules)
	want := r.outsideIP
	for _, network := range networks {
		if got := r.ask(r.outside, network, r.nodePort).Client.Addr(); got != want {
			r.t.Errorf("%s to the node port: the server saw %s, want %s", network, got, want)
		}
	}
}

func testHairpin(r *rig) {
	r.sync(r.rules(0))
	for _, network := range networks {
		if got := r.ask(r.servers[0], network, r.vip).Server; got != "server0" {
			r.t.Errorf("%s: %s answered, want the pod itself", network, got)
		}
	}
}

// testWithoutBridgeNetfilter disables br_netfilter. Pods on one bridge must still reach each other, and
// themselves, through a Service.
func testWithoutBridgeNetfilter(r *rig) {
	const setting = "/proc/sys/net/bridge/bridge-nf-call-iptables"
	r.node.Do(r.t, func() error {
		err := os.WriteFile(setting, []byte("0"), 0)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // The module is not loaded.
		}
		return err
	})
	testClusterIP(r)
	testHairpin(r)
}

func testNodePort(r *rig) {
	r.sync(r.rules(0, 1, 2))
	for _, network := range networks {
		r.spread(r.outside, network, r.nodePort, 3)
		r.spread(r.node, network, r.nodePort, 3)
		r.spread(r.client, network, r.nodePort, 3)
	}
}

// disableICMPRateLimit makes the node send an ICMPv6 error for every rejected packet. The tests exceed the
// default rate limit.
func (r *rig) disableICMPRateLimit() {
	r.node.Do(r.t, func() error {
		err := os.WriteFile("/proc/sys/net/ipv6/icmp/ratelimit", []byte("0"), 0)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // there is no IPv6
		}
		return err
	})
}

func testNoEndpoints(r *rig) {
	r.disableICMPRateLimit()
	for _, rules := range []proxy.Rules{r.rules(), r.rules(0), r.rules()} {
		r.sync(rules)
		if len(rules.Services[0].Endpoints) > 0 {
			r.ask(r.client, "tcp", r.vip)
			continue
		}
		for _, network := range networks {
			r.refused(r.client, network, r.vip)
			r.refused(r.node, network, r.vip)
			r.refused(r.outside, network, r.nodePort)
			r.refused(r.client, network, r.nodePort)
			r.refused(r.node, network, r.nodePort)
		}
	}
}

func testUnknown(r *rig) {
	r.disableICMPRateLimit()
	r.sync(r.rules(0))
	for _, network := range networks {
		for _, to := range []netip.AddrPort{netip.AddrPortFrom(r.vip.Addr(), 81), r.unallocated} {
			r.refused(r.client, network, to)
			r.refused(r.node, network, to)
		}
	}
}

// testFurtherRange covers a Service in an additional Service CIDR, to which the node has no other route.
func testFurtherRange(r *rig) {
	r.disableICMPRateLimit()
	further := netip.MustParsePrefix("198.51.100.0/24")
	if r.suite.IPv6 {
		further = netip.MustParsePrefix("2001:db8:100::/64")
	}
	r.node.Do(r.t, func() error { return r.net.ServeRanges(r.t.Context(), []netip.Prefix{further}) })
	rules := r.rules(0, 1)
	rules.Further = []netip.Prefix{further}
	vip := netip.AddrPortFrom(further.Addr().Next(), r.vip.Port())
	for i := range rules.Services {
		rules.Services[i].ClusterIP = vip.Addr()
	}
	r.sync(rules)
	for _, network := range networks {
		r.spread(r.client, network, vip, 2)
		r.spread(r.node, network, vip, 2)
		unallocated := netip.AddrPortFrom(vip.Addr().Next(), vip.Port())
		r.refused(r.client, network, unallocated)
		r.refused(r.node, network, unallocated)
	}
}

// testHostPorts checks that a cluster IP never reaches a process that listens on the node.
func testHostPorts(r *rig) {
	r.node.Serve(r.t, r.everywhere(2222))
	r.sync(r.rules(0))
	for _, network := range networks {
		r.refused(r.client, network, netip.AddrPortFrom(r.vip.Addr(), 2222))
		r.ask(r.outside, network, netip.AddrPortFrom(r.nodeIP, 2222))
	}
}

func testEndpointsChange(r *rig) {
	r.sync(r.rules(0, 1, 2))
	stop, results := make(chan struct{}), make(chan error, 1)
	var requests atomic.Int64
	go func() {
		defer close(results)
		for {
			select {
			case <-stop:
				return
			default:
			}
			_, err := r.client.Ask("tcp", r.vip, poll.Limit)
			requests.Add(1)
			if err != nil {
				results <- err
				return
			}
		}
	}()
	for changes := 0; len(results) == 0 && (changes < 50 || requests.Load() < 200); changes++ {
		r.sync(r.rules([][]int{{0, 1}, {0, 1, 2}, {1}, {1, 2}, {0, 1, 2}}[changes%5]...))
	}
	close(stop)
	for err := range results {
		r.t.Errorf("a request was lost after %d: %v", requests.Load(), err)
	}
	r.sync(r.rules(0, 2))
	r.spread(r.client, "tcp", r.vip, 2)
}
