//go:build root

package conformance

import (
	"net/netip"
	"slices"
	"time"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
)

func sticky(rules proxy.Rules, timeout time.Duration) proxy.Rules {
	for i := range rules.Services {
		rules.Services[i].Affinity = timeout
	}
	return rules
}

// caller is a client and the address that it connects to.
type caller struct {
	from    *nettest.Namespace
	network string
	to      netip.AddrPort
}

func (r *rig) callers() []caller {
	var out []caller
	for _, network := range networks {
		out = append(out, caller{r.outside, network, r.nodePort}, caller{r.node, network, r.nodePort},
			caller{r.node, network, r.vip}, caller{r.client, network, r.vip}, caller{r.servers[0], network, r.vip})
	}
	return out
}

// stays makes requests that must all reach the same server, and returns that server's index.
func (r *rig) stays(a caller, requests int) int {
	r.t.Helper()
	first := r.ask(a.from, a.network, a.to).Server
	for range requests - 1 {
		if got := r.ask(a.from, a.network, a.to).Server; got != first {
			r.t.Errorf("%s from %s to %s: %s answered after %s", a.network, a.from.Name, a.to, got, first)
		}
	}
	return slices.IndexFunc(r.servers, func(s *nettest.Namespace) bool { return s.Name == first })
}

// stayed checks that each caller still reaches the same server.
func (r *rig) stayed(before map[caller]int, after string) {
	r.t.Helper()
	for a, was := range before {
		if got := r.stays(a, 3); got != was {
			r.t.Errorf("%s from %s to %s: server%d answered after %s, want server%d", a.network, a.from.Name, a.to, got, after, was)
		}
	}
}

func testAffinity(r *rig) {
	r.sync(sticky(r.rules(0, 1), time.Hour))
	before := map[caller]int{}
	for _, a := range r.callers() {
		before[a] = r.stays(a, 16)
	}
	r.sync(sticky(r.rules(0, 1, 2), time.Hour))
	r.stayed(before, "another endpoint came")
	r.applier = r.newApplier()
	r.sync(sticky(r.rules(0, 1, 2), time.Hour))
	r.stayed(before, "a restart")
	r.sync(sticky(r.rules(0, 1, 2), 2*time.Hour))
	r.stayed(before, "the timeout was changed")

	client := caller{r.client, "tcp", r.vip}
	first := before[client]
	others := slices.DeleteFunc([]int{0, 1, 2}, func(i int) bool { return i == first })
	r.sync(sticky(r.rules(first, others[0]), time.Hour))
	r.stayed(map[caller]int{client: first}, "another endpoint left")
	r.sync(sticky(r.rules(others...), time.Hour))
	moved := r.stays(client, 3)
	if moved == first {
		r.t.Errorf("server%d answered after it left", first)
	}
	r.sync(sticky(r.rules(0, 1, 2), time.Hour))
	r.stayed(map[caller]int{client: moved}, "its former endpoint came back")
}

// testAffinityEnds leaves clients idle for longer than the affinity timeout. The kernel's clock applies, so
// the test has to wait.
func testAffinityEnds(r *rig) {
	const timeout = 2 * time.Second
	ask := []caller{{r.client, "udp", r.vip}, {r.outside, "udp", r.nodePort}}
	// IPVS keeps the affinity for as long as it tracks a connection, which is two minutes for a closed TCP
	// connection.
	if r.applier.Mode() == proxy.ModeNFTables {
		ask = append(ask, caller{r.client, "tcp", r.vip}, caller{r.outside, "tcp", r.nodePort})
	}
	r.sync(sticky(r.rules(0, 1, 2), timeout))
	before, used := map[caller]int{}, map[caller]time.Time{}
	for _, a := range ask {
		used[a] = time.Now()
		before[a] = r.stays(a, 1)
	}
	// Each request refreshes the affinity, so occasional requests keep it beyond its timeout.
	tick := time.NewTicker(timeout / 8)
	defer tick.Stop()
	for start := time.Now(); time.Since(start) < timeout+timeout/2; <-tick.C {
		for a, was := range before {
			now := time.Now()
			got := r.stays(a, 1)
			// If this process was stalled, the affinity may have expired correctly.
			if got != was && time.Since(used[a]) < timeout/2 {
				r.t.Fatalf("%s from %s to %s: server%d answered a client in between, want server%d", a.network, a.from.Name, a.to, got, was)
			}
			before[a], used[a] = got, now
		}
	}
	// A request that comes too early refreshes the affinity, so each wait is longer than the previous one.
	for wait := timeout + timeout/4; len(before) > 0; wait += timeout / 2 {
		if wait > 5*timeout {
			r.t.Fatalf("after %s without a request clients are still where they were: %v", wait, before)
		}
		<-time.After(wait)
		for a, was := range before {
			if r.stays(a, 1) != was {
				delete(before, a)
			}
		}
	}
}
