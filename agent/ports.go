package agent

import (
	"cmp"
	"context"
	"math"
	"net/netip"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/podports"
	"github.com/musterhq/muster/internal/model/podstate"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

const maxInspectedPorts = 1000

// InspectPorts reports whether pods accept connections.
func (s *service) InspectPorts(ctx context.Context, req *agentv1.InspectPortsRequest) (*agentv1.InspectPortsResponse, error) {
	if len(req.GetPorts()) > maxInspectedPorts {
		return nil, status.Errorf(codes.InvalidArgument, "a request can have at most %d ports", maxInspectedPorts)
	}
	byName := map[[2]string]pod.Snapshot{}
	for _, p := range s.agent.podSnapshots() {
		if !podstate.Terminal(p.Pod) {
			byName[[2]string{p.Pod.Namespace, p.Pod.Name}] = p
		}
	}
	response := &agentv1.InspectPortsResponse{}
	for _, port := range req.GetPorts() {
		result := &agentv1.PortResult{}
		if p, ok := byName[[2]string{port.GetNamespace(), port.GetPod()}]; ok && port.GetPort() <= math.MaxUint16 {
			ip, _ := netip.ParseAddr(p.Status.PodIP) // A pod without an address is not inspected.
			result = s.agent.inspectPort(ctx, p, netip.AddrPortFrom(ip, uint16(port.GetPort())))
		}
		response.Results = append(response.Results, result)
	}
	return response, status.FromContextError(ctx.Err()).Err()
}

// explainRefusals adds the listening sockets of this node's pods to the endpoints that accepted no connection.
func (a *Agent) explainRefusals(ctx context.Context, routes []*agentv1.ServiceRoute) {
	byIP := map[string]pod.Snapshot{}
	for _, p := range a.podSnapshots() {
		for _, ip := range p.Status.PodIPs {
			if !podstate.Terminal(p.Pod) {
				byIP[ip.IP] = p
			}
		}
	}
	for _, route := range routes {
		for _, e := range route.GetEndpoints() {
			to, err := netip.ParseAddrPort(e.GetAddress())
			if p, local := byIP[to.Addr().String()]; err == nil && local && e.GetError() != "" {
				e.Refusal = a.inspectPort(ctx, p, to).GetRefusal()
			}
		}
	}
}

func (a *Agent) inspectPort(ctx context.Context, p pod.Snapshot, to netip.AddrPort) *agentv1.PortResult {
	return podports.Inspect(ctx, cmp.Or[podports.Sockets](a.cfg.Sockets, podports.Kernel{}), p, to)
}
