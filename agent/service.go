package agent

import (
	"context"
	"time"

	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/agent/stream"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/transport/rtt"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// minReachTimeout is how long another node may take to respond on a fast link.
const minReachTimeout = 700 * time.Millisecond

// service implements the AgentService, which the API servers and the node controller call.
type service struct {
	agentv1.UnimplementedAgentServiceServer
	agent   *Agent
	streams *stream.Server
}

// Exec runs a command in a container.
func (s *service) Exec(call agentv1.AgentService_ExecServer) error { return s.streams.Exec(call) }

// Dial connects to a port of a pod.
func (s *service) Dial(call agentv1.AgentService_DialServer) error { return s.streams.Dial(call) }

// Reach checks whether this node can reach another node.
func (s *service) Reach(ctx context.Context, req *agentv1.ReachRequest) (*agentv1.ReachResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, rtt.Share(ctx, minReachTimeout))
	defer cancel()
	// Across a NAT, the node's InternalIP is unreachable or belongs to a different machine.
	if n, ok := s.agent.nodes.Get("", req.GetNode()); ok && (nodelink.Tunnelled(n) || s.agent.uplink.Tunnelled()) {
		return s.agent.reachInPodNetwork(ctx, n)
	}
	return s.agent.network.Reach(ctx, req)
}

// ReachMajority checks whether this node can reach a quorum of the servers.
func (s *service) ReachMajority(ctx context.Context, req *agentv1.ReachMajorityRequest) (*agentv1.ReachMajorityResponse, error) {
	return s.agent.network.ReachMajority(ctx, req)
}

// InspectService reports how this node resolves and forwards a Service.
func (s *service) InspectService(ctx context.Context, req *agentv1.InspectServiceRequest) (*agentv1.InspectServiceResponse, error) {
	response, err := s.agent.network.InspectService(ctx, req)
	s.agent.explainRefusals(ctx, response.GetRoutes())
	return response, err
}

// Ping reports whether the node can run pods.
func (s *service) Ping(ctx context.Context, _ *agentv1.PingRequest) (*agentv1.PingResponse, error) {
	reason, message := s.agent.notReadyReason(ctx)
	if ctx.Err() != nil {
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	return &agentv1.PingResponse{Node: s.agent.cfg.NodeName, BootId: node.BootID(), Ready: reason == "", Reason: reason, Message: message}, nil
}

// notReadyReason returns why the node cannot run pods, or empty strings if it can.
func (a *Agent) notReadyReason(ctx context.Context) (reason, message string) {
	if _, err := a.cfg.Runtime.Version(ctx); err != nil {
		return "ContainerRuntimeNotReady", "the container runtime is not responding: " + err.Error()
	}
	if !a.network.Ready() {
		return "NetworkNotReady", "the node network is not set up yet"
	}
	if err := a.network.CNIError(); err != nil {
		// This is kubelet's message, which users and tools search for.
		return "KubeletNotReady", "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady message:Network plugin returns error: " + err.Error()
	}
	fault := a.blockingFault()
	return fault.Reason, fault.Message
}
