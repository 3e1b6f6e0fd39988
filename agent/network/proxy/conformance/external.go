//go:build root

package conformance

import (
	"errors"
	"net/netip"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
)

func (r *rig) balanced(servers ...int) proxy.Rules {
	rules := r.rules(servers...)
	for i := range rules.Services {
		rules.Services[i].External = []netip.Addr{r.ownAddress.Addr(), r.givenAddress.Addr()}
	}
	return rules
}

// routeGiven routes the load balancer address from the outside machine to the node, and gives the node a
// default route, as real machines have.
func (r *rig) routeGiven() {
	r.t.Helper()
	r.outside.Do(r.t, func() error {
		return netlink.RouteAdd(&netlink.Route{Dst: ipNet(host(r.givenAddress.Addr())), Gw: r.nodeIP.AsSlice()})
	})
	r.node.Do(r.t, func() error {
		attrs := netlink.NewLinkAttrs()
		attrs.Name = "elsewhere"
		link := &netlink.Bridge{LinkAttrs: attrs}
		if err := errors.Join(netlink.LinkAdd(link), netlink.LinkSetUp(link)); err != nil {
			return err
		}
		return netlink.RouteAdd(&netlink.Route{Dst: ipNet(netip.PrefixFrom(r.everywhere(0).Addr(), 0)), LinkIndex: link.Index, Scope: netlink.SCOPE_LINK})
	})
}

// testExternal runs a host process on the Service's port. The process must not receive the Service's traffic,
// and must be reachable again once the Service is gone.
func testExternal(r *rig) {
	r.node.Serve(r.t, r.everywhere(80))
	r.node.Serve(r.t, r.everywhere(2222))
	r.routeGiven()
	r.sync(r.balanced(0, 1, 2))
	for _, network := range networks {
		for _, to := range []netip.AddrPort{r.ownAddress, r.givenAddress} {
			for _, from := range []*nettest.Namespace{r.outside, r.node, r.client} {
				r.spread(from, network, to, 3)
			}
		}
		r.ask(r.outside, network, netip.AddrPortFrom(r.nodeIP, 2222))
		if answer, err := r.client.Ask(network, netip.AddrPortFrom(r.givenAddress.Addr(), 2222), silence); err == nil {
			r.t.Errorf("%s: %s answered at a balancer's address and a port that no service has", network, answer.Server)
		}
	}
	if held := r.endpointsOf(r.balanced()); len(held) != 8 {
		r.t.Errorf("%d fronts lead somewhere, want those of two protocols with four addresses each: %v", len(held), held)
	}
	r.sync(r.balanced())
	for _, network := range networks {
		for _, to := range []netip.AddrPort{r.ownAddress, r.givenAddress} {
			for _, from := range []*nettest.Namespace{r.outside, r.node, r.client} {
				r.refused(from, network, to)
			}
		}
	}
	r.sync(r.rules(0))
	for _, network := range networks {
		if got := r.ask(r.outside, network, r.ownAddress).Server; got != r.node.Name {
			r.t.Errorf("%s: %s answered, want the node itself", network, got)
		}
	}
}

// testExternalSource checks that the client's address is preserved for node-local endpoints.
func testExternalSource(r *rig) {
	rules := r.balanced(0)
	for i := range rules.Services {
		rules.Services[i].ClusterIP, rules.Services[i].PreserveSource = netip.Addr{}, true
	}
	r.sync(rules)
	want := r.outsideIP
	for _, network := range networks {
		if got := r.ask(r.outside, network, r.ownAddress).Client.Addr(); got != want {
			r.t.Errorf("%s: the server saw %s, want %s", network, got, want)
		}
	}
}

// testSharedExternal has two Services at one external address and port, one for each protocol. The
// address keeps working for the second after the first is deleted.
func testSharedExternal(r *rig) {
	r.routeGiven()
	rules := r.balanced()
	for i := range rules.Services {
		s := &rules.Services[i]
		s.Name, s.Endpoints = "default/"+string(s.Protocol)+":", r.endpoints[i:i+1]
	}
	for deleted := range networks {
		r.sync(rules)
		for i := deleted; i < len(networks); i++ {
			if got := r.ask(r.outside, networks[i], r.givenAddress).Server; got != r.servers[i].Name {
				r.t.Errorf("%s: %s answered, want %s", networks[i], got, r.servers[i].Name)
			}
		}
		rules.Services = rules.Services[1:]
	}
}
