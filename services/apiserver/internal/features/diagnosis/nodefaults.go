package diagnosis

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/model/nodestate"
)

// doctorFor returns the quoted command that checks a node's machine.
func doctorFor(node *corev1.Node) string { return "`muster machine doctor " + node.Name + "`" }

func agentFailedNext(node *corev1.Node) string {
	return "Fix the cause on the node; " + doctorFor(node) + " may say more. The agent retries automatically."
}

func agentFailed(f nodefault.Fault) string {
	return "The node's agent has failed: " + sentence(f.Message)
}

// nodeFault returns the most serious fault that a node's agent has reported. The agent has confirmed the fault, so
// there is no grace period.
func (s *nodeRules) nodeFault(node *corev1.Node) *problem {
	for _, kind := range []corev1.NodeConditionType{nodefault.AgentFailed, nodefault.PodNetworkProblem, nodefault.HostProblem} {
		f := nodefault.Of(node, kind)
		if f.Reason == "" {
			continue
		}
		c := node.Status.Conditions[slices.IndexFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == kind })]
		p := &problem{subject: nodes.of(node), since: c.LastTransitionTime.Time, explanation: sentence(f.Message),
			next: "Run " + doctorFor(node) + ".", command: nodes.of(node).describe()}
		switch {
		case kind == nodefault.AgentFailed:
			p.cause = finding.AgentFailed
			p.health = failing
			p.title = "The agent of node " + node.Name + " has failed"
			p.explanation = agentFailed(f)
			p.next = agentFailedNext(node)
		case kind == nodefault.HostProblem:
			p.cause = finding.HostProblem
			p.title = "Node " + node.Name + " cannot run all pods"
		case f.IsLocal():
			p.cause = finding.PodNetworkBroken
			p.health = failing
			p.title = "The pod network of node " + node.Name + " is broken"
		default:
			p.cause = finding.PodNetworkProblem
			p.title = "Node " + node.Name + " loses some pod traffic"
		}
		return p
	}
	return nil
}

// unencrypted returns the problem of a node that cannot finish its switch to WireGuard, or nil. The problem explains no pod's failure.
func unencrypted(node *corev1.Node) *problem {
	f := nodefault.Of(node, nodefault.PodNetworkUnencrypted)
	if f.Reason == "" || !nodestate.Ready(node) {
		return nil
	}
	return &problem{
		cause:       finding.PodNetworkUnencrypted,
		subject:     nodes.of(node),
		since:       nodestate.Condition(node, nodefault.PodNetworkUnencrypted).LastTransitionTime.Time,
		title:       "Node " + node.Name + " sends unencrypted pod traffic",
		explanation: sentence(f.Message),
		next:        "Applications are not affected. To do without encryption instead, run `muster settings set overlay=vxlan`.",
		command:     nodes.of(node).describe(),
	}
}

// hostProblem returns the problem of the node with a hostname label if that node is not ready.
func (s *nodeRules) hostProblem(host string) *problem {
	if node := s.hostOwner(host); node != nil && s.troubled[node.Name] != nil && s.troubled[node.Name].cause == finding.NodeNotReady {
		return s.troubled[node.Name]
	}
	return nil
}

// hostDown reports whether the node with a hostname label is not ready or has been deleted, and since when.
func (s *nodeRules) hostDown(host string) (bool, time.Time) {
	if p := s.hostProblem(host); p != nil {
		return true, p.since
	}
	return s.hostOwner(host) == nil && s.source.MayList(nodes.resource, ""), time.Time{}
}
