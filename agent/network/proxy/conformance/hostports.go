//go:build root

package conformance

import (
	"context"
	"log/slog"
	"net/netip"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/nftables"
)

// testForwarded runs the host port applier alongside the applier under test, which uses the same port for a
// load balancer. The host port must take precedence, and must leave nothing behind.
func testForwarded(r *rig) {
	r.sync(r.balanced(2))
	var ports proxy.Applier
	apply := func(services ...proxy.Service) {
		r.t.Helper()
		rules := proxy.Rules{Services: services, NodeAddresses: []netip.Addr{r.localhost, r.nodeIP}, ClusterCIDR: r.clusterCIDR, ServiceCIDR: r.serviceCIDR}
		r.node.Do(r.t, func() error { return ports.Sync(context.Background(), rules) })
	}
	r.node.Do(r.t, func() (err error) {
		ports, err = nftables.NewHostPorts(nftables.Config{IPv6: r.suite.IPv6, Logger: slog.New(slog.DiscardHandler)})
		return err
	})
	apply()
	var services []proxy.Service
	for _, p := range []proxy.Protocol{proxy.TCP, proxy.UDP} {
		services = append(services,
			proxy.Service{Name: "pod a/all:", Protocol: p, NodePort: r.ownAddress.Port(), Endpoints: r.endpoints[:1], PreserveSource: true},
			proxy.Service{Name: "pod a/inside:", Protocol: p, External: []netip.Addr{r.localhost}, Port: 81, Endpoints: r.endpoints[:1], PreserveSource: true})
	}
	apply(services...)
	for _, network := range networks {
		for _, from := range []*nettest.Namespace{r.outside, r.node, r.client, r.servers[0]} {
			if got := r.ask(from, network, r.ownAddress).Server; got != "server0" {
				r.t.Errorf("%s from %s: %s answered, want the pod with the host port", network, from.Name, got)
			}
		}
		if got, want := r.ask(r.outside, network, r.ownAddress).Client.Addr(), r.outsideIP; got != want {
			r.t.Errorf("%s: the pod saw %s, want the client's address %s", network, got, want)
		}
		for _, port := range []uint16{r.ownAddress.Port(), 81} {
			if r.localhost.Is4() { // ::1 cannot be routed to another host
				r.ask(r.node, network, netip.AddrPortFrom(r.localhost, port))
			}
		}
		r.refused(r.outside, network, netip.AddrPortFrom(r.nodeIP, 81))
	}
	apply()
	for _, network := range networks {
		if got := r.ask(r.outside, network, r.ownAddress).Server; got != "server2" {
			r.t.Errorf("%s: %s answers after the pod left, want the load balancer's", network, got)
		}
		r.refused(r.node, network, netip.AddrPortFrom(r.localhost, 81))
	}
}
