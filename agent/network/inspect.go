package network

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/dns"
	"github.com/musterhq/muster/agent/network/proxy"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

const (
	// maxTestedEndpoints is how many endpoints of a Service are tested.
	maxTestedEndpoints = 16
	// dialTimeout bounds each test connection.
	dialTimeout = time.Second
	// maxProbedPeers is how many other nodes the pod network is tested against.
	maxProbedPeers = 32
)

// InspectService reports how this node resolves and forwards a Service.
func (m *Manager) InspectService(ctx context.Context, req *agentv1.InspectServiceRequest) (*agentv1.InspectServiceResponse, error) {
	if !m.Ready() {
		return nil, status.Errorf(codes.Unavailable, "the network of node %s is not set up yet", m.cfg.NodeName)
	}
	svc, ok := m.cfg.Services.Get(req.GetNamespace(), req.GetName())
	if !ok {
		return nil, status.Errorf(codes.NotFound, "node %s has not seen service %s/%s", m.cfg.NodeName, req.GetNamespace(), req.GetName())
	}
	response := &agentv1.InspectServiceResponse{DnsName: svc.Name + "." + svc.Namespace + ".svc." + m.cfg.ClusterDomain + "."}
	var probes sync.WaitGroup
	defer probes.Wait()
	if m.cfg.isProbed() {
		probes.Go(func() { response.Peers = m.monitor.probeNow(ctx) })
	}
	answers, err := dns.Ask(ctx, m.cfg.ClusterDNS, response.GetDnsName(), svc.Spec.Type == corev1.ServiceTypeExternalName)
	response.DnsAnswers = answers
	if err != nil {
		response.DnsError = err.Error()
	}
	if m.primaryRules == nil {
		return response, nil // this network has no proxy
	}
	if response.Routes, err = m.routes(svc); err != nil {
		return nil, status.Errorf(codes.Internal, "read the service rules of node %s: %v", m.cfg.NodeName, err)
	}
	if len(response.GetRoutes()) > 0 {
		response.ProxyMode = m.primaryRules.Mode()
	}
	m.testEndpoints(ctx, response.GetRoutes())
	testClusterIPs(ctx, svc, response.GetRoutes())
	return response, nil
}

// routes reads from the kernel where connections to the Service's addresses are forwarded.
func (m *Manager) routes(svc *corev1.Service) ([]*agentv1.ServiceRoute, error) {
	options := m.proxyOptions([]netip.Addr{m.cfg.NodeIP})
	out, err := routesOf(svc, m.primaryRules, options, m.cfg.NodeIP)
	if err != nil || m.secondaryRules == nil {
		return out, err
	}
	options = m.secondaryOptions(options)
	if len(options.NodeAddresses) == 0 {
		return out, nil
	}
	second, err := routesOf(svc, m.secondaryRules, options, options.NodeAddresses[0])
	return append(out, second...), err
}

func routesOf(svc *corev1.Service, kernel proxy.Applier, options proxy.Options, node netip.Addr) ([]*agentv1.ServiceRoute, error) {
	rules := proxy.Compute([]*corev1.Service{svc}, nil, options)
	var fronts []proxy.Frontend
	for i := range rules.Services {
		fronts = append(fronts, rules.Services[i].Frontends(node)...)
	}
	if len(fronts) == 0 {
		return nil, nil
	}
	held, err := kernel.Endpoints(fronts)
	if err != nil {
		return nil, err
	}
	var out []*agentv1.ServiceRoute
	for _, f := range fronts {
		route := &agentv1.ServiceRoute{Protocol: string(f.Protocol), Address: f.Address.String(), NodePort: f.NodePort}
		for _, e := range held[f] {
			route.Endpoints = append(route.Endpoints, &agentv1.RouteEndpoint{Address: e.String()})
		}
		out = append(out, route)
	}
	return out, nil
}

// testEndpoints connects to endpoints, because a ready pod may not listen on the port. It skips addresses
// outside the pod CIDR: any user can write those into an EndpointSlice.
func (m *Manager) testEndpoints(ctx context.Context, routes []*agentv1.ServiceRoute) {
	byAddress := map[string][]*agentv1.RouteEndpoint{}
	for _, route := range routes {
		for _, e := range route.GetEndpoints() {
			to, err := netip.ParseAddrPort(e.GetAddress())
			if err != nil || route.GetProtocol() != string(proxy.TCP) || (!m.cfg.ClusterCIDR.Contains(to.Addr()) && !m.cfg.Plan.Second.PodCIDR.Contains(to.Addr())) {
				continue
			}
			if _, known := byAddress[e.GetAddress()]; known || len(byAddress) < maxTestedEndpoints {
				byAddress[e.GetAddress()] = append(byAddress[e.GetAddress()], e)
			}
		}
	}
	var group sync.WaitGroup
	for address, endpoints := range byAddress {
		group.Go(func() {
			why := dialError(ctx, address)
			for _, e := range endpoints {
				e.Tested, e.Error = true, why
			}
		})
	}
	group.Wait()
}

// testClusterIPs connects through the kernel's rules, where all endpoints have accepted a connection.
func testClusterIPs(ctx context.Context, svc *corev1.Service, routes []*agentv1.ServiceRoute) {
	var group sync.WaitGroup
	for _, r := range routes {
		host, _, _ := net.SplitHostPort(r.GetAddress())
		if slices.Contains(svc.Spec.ClusterIPs, host) && len(r.GetEndpoints()) > 0 &&
			!slices.ContainsFunc(r.GetEndpoints(), func(e *agentv1.RouteEndpoint) bool { return !e.GetTested() || e.GetError() != "" }) {
			group.Go(func() { r.Error = dialError(ctx, r.GetAddress()) })
		}
	}
	group.Wait()
}

// dialError describes why a connection to address fails, or returns "" if it succeeds.
func dialError(ctx context.Context, address string) string {
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close()
		return ""
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return "no answer" // cause.OfDial compares this text, across versions.
	}
	if number, ok := errors.AsType[syscall.Errno](err); ok {
		return number.Error()
	}
	return err.Error()
}

// HasServiceRules reports whether the kernel forwards a Service to at least one endpoint.
func (m *Manager) HasServiceRules(svc *corev1.Service) (bool, error) {
	routes, err := m.routes(svc)
	return slices.ContainsFunc(routes, func(r *agentv1.ServiceRoute) bool { return len(r.GetEndpoints()) > 0 }), err
}
