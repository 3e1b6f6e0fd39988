//go:build root

package conformance

import (
	"log/slog"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/nftables"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/testing/poll"
)

// publish applies both tables for a published load balancer with one server, which runs on the named node.
func (r *rig) publish(hostPorts proxy.Applier, server int, node string) {
	r.t.Helper()
	service := &corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, ClusterIP: r.vip.Addr().String()}}
	service.Annotations = map[string]string{dockercompat.Published: "true"}
	service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: r.nodeIP.String()}, {IP: r.givenAddress.Addr().String()}}
	slice := &discoveryv1.EndpointSlice{AddressType: discoveryv1.AddressTypeIPv4}
	if r.suite.IPv6 {
		slice.AddressType = discoveryv1.AddressTypeIPv6
	}
	slice.Endpoints = []discoveryv1.Endpoint{{Addresses: []string{r.endpoints[server].Addr().String()}, NodeName: &node}}
	for _, protocol := range []corev1.Protocol{corev1.ProtocolTCP, corev1.ProtocolUDP} {
		service.Spec.Ports = append(service.Spec.Ports, corev1.ServicePort{Protocol: protocol, Port: int32(r.vip.Port())})
		slice.Ports = append(slice.Ports, discoveryv1.EndpointPort{Protocol: &protocol, Port: new(int32(targetPort))})
	}
	services, endpoints := []*corev1.Service{service}, []*discoveryv1.EndpointSlice{slice}
	options := proxy.Options{NodeName: "node", NodeAddresses: []netip.Addr{r.nodeIP}, ClusterCIDR: r.clusterCIDR, ServiceCIDR: r.serviceCIDR}
	options.HasClientTunnel = true
	r.sync(proxy.Compute(services, endpoints, options))
	options.NodeAddresses = append(options.NodeAddresses, r.localhost)
	rules, _ := proxy.HostPorts(nil, options)
	rules, _ = proxy.WithPublished(rules, services, endpoints, options, func(string) bool { return false })
	r.node.Do(r.t, func() error { return hostPorts.Sync(r.t.Context(), rules) })
}

// testPublished moves a published Service's pod to the node, replaces it there, and moves it away. No connection may break.
func testPublished(r *rig) {
	var hostPorts proxy.Applier
	r.node.Do(r.t, func() (err error) {
		hostPorts, err = nftables.NewHostPorts(nftables.Config{IPv6: r.suite.IPv6, Logger: slog.New(slog.DiscardHandler)})
		return err
	})
	r.routeGiven()
	r.publish(hostPorts, 1, "other")
	for _, step := range []struct {
		server int
		node   string
	}{{0, "node"}, {2, "node"}, {1, "other"}} {
		conn, err := r.outside.Dial("tcp", r.ownAddress, poll.Limit)
		if err != nil {
			r.t.Fatal(err)
		}
		r.publish(hostPorts, step.server, step.node)
		if _, err := nettest.Exchange(conn, poll.Limit); err != nil {
			r.t.Errorf("the change to server %d broke a connection: %v", step.server, err)
		}
		_ = conn.Close()
		for _, network := range networks {
			r.expectPublished(network, r.servers[step.server], step.node == "node")
		}
	}
}

func (r *rig) expectPublished(network string, server *nettest.Namespace, isLocal bool) {
	r.t.Helper()
	for _, to := range []netip.AddrPort{r.ownAddress, r.givenAddress} {
		for _, from := range []*nettest.Namespace{r.outside, r.node, r.client, r.servers[0]} {
			answer := r.ask(from, network, to)
			if answer.Server != server.Name {
				r.t.Errorf("%s from %s to %s: %s responded, want %s", network, from.Name, to, answer.Server, server.Name)
			}
			if from == r.outside && answer.Client.Addr() != r.outsideIP {
				r.t.Errorf("%s to %s: the server saw %s, want %s", network, to, answer.Client, r.outsideIP)
			}
		}
	}
	if isLocal && r.localhost.Is4() {
		r.ask(r.node, network, netip.AddrPortFrom(r.localhost, r.vip.Port()))
	}
}
