//go:build root

package conformance

import (
	"net/netip"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
)

// guarded restricts the load balancer addresses to the source ranges.
func guarded(rules proxy.Rules, sources ...netip.Prefix) proxy.Rules {
	for i := range rules.Services {
		s := &rules.Services[i]
		for _, a := range s.External {
			rules.Guards = append(rules.Guards, proxy.Guard{Name: s.Name, Protocol: s.Protocol, Address: netip.AddrPortFrom(a, s.Port), Sources: sources})
		}
	}
	return rules
}

func testSources(r *rig) {
	r.routeGiven()
	balancer := []netip.AddrPort{r.ownAddress, r.givenAddress}
	for _, admitted := range []*nettest.Namespace{r.outside, r.client} {
		source := r.outsideIP
		if admitted == r.client {
			source = r.clientIP
		}
		r.sync(guarded(r.balanced(0, 1), host(r.many), host(source)))
		for _, network := range networks {
			for _, from := range []*nettest.Namespace{r.outside, r.client} {
				for _, to := range balancer {
					if from == admitted {
						r.ask(from, network, to)
					} else {
						r.ignored(from, network, to)
					}
				}
				r.ask(from, network, r.nodePort)
			}
			r.ask(r.client, network, r.vip)
			r.ignored(r.node, network, r.ownAddress)
		}
	}
	r.sync(r.balanced(0, 1))
	for _, to := range balancer {
		r.ask(r.outside, "tcp", to)
		r.ask(r.client, "tcp", to)
		r.ask(r.node, "tcp", to)
	}
}
