package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/security/access"
)

const (
	// restartGrace covers the restart of an agent or a server.
	restartGrace = 10 * time.Second
)

// nodeRules finds the problems of nodes. The other rules look up a node's problem here.
type nodeRules struct {
	*scan
	// troubled has the problem of each node, by name. lost are the nodes that have a problem, or accept no
	// pods because of past disk pressure.
	troubled map[string]*problem
	lost     []*corev1.Node
	// shortened has the nodes whose names are longer than their hostname label, by that label.
	shortened map[string][]*corev1.Node
}

func (s *nodeRules) run() {
	for node := range each[corev1.Node](s.scan, nodes, "", healthy) {
		if p := failedDisk(node); p != nil {
			s.troubled[node.Name], s.lost = s.report(p), append(s.lost, node)
			continue
		}
		p := s.nodeProblem(node)
		if low := lowDisk(node); low != nil {
			s.report(low)
		}
		if plain := unencrypted(node); plain != nil {
			s.report(plain)
		}
		if fault := s.nodeFault(node); fault != nil && p == nil {
			p = fault
		} else if fault != nil && p.cause != finding.NodeNotReady {
			s.report(fault)
		}
		if p != nil {
			s.troubled[node.Name], s.lost = s.report(p), append(s.lost, node)
		} else if lingers(nodestate.Condition(node, corev1.NodeDiskPressure)) {
			s.lost = append(s.lost, node)
		}
	}
	s.nameCollisions()
}

// nameCollisions reports the nodes that have the hostname label of an older node. Only a shortened name can collide.
func (s *nodeRules) nameCollisions() {
	s.shortened = map[string][]*corev1.Node{}
	for item := range s.source.Items(nodes.resource, "") {
		name := item.Summary().Name
		if host := access.HostLabel(name); host != name {
			s.shortened[host] = append(s.shortened[host], as[corev1.Node](item.Object()))
		}
	}
	for host := range s.shortened {
		owner := s.hostOwner(host)
		for _, node := range s.withHost(host) {
			if node.Name == owner.Name {
				continue
			}
			s.report(&problem{cause: finding.NodeNameCollision, subject: nodes.of(node), since: node.CreationTimestamp.Time,
				title: "Node " + node.Name + " has the hostname label of another node",
				explanation: "Labels are cut to 63 characters. The local volumes of that label belong to the older node " + owner.Name +
					", so this node can have none.",
				next:    "Revoke the node if you do not know the machine. Otherwise drain it, and join it again with a shorter --name.",
				command: nodes.of(node).describe()})
		}
	}
}

// withHost returns the nodes whose names have a hostname label.
func (s *nodeRules) withHost(host string) []*corev1.Node {
	if node, _ := get[corev1.Node](s.scan, ref{kind: nodes, name: host}); node != nil {
		return append([]*corev1.Node{node}, s.shortened[host]...)
	}
	return s.shortened[host]
}

func (s *nodeRules) hostOwner(host string) *corev1.Node {
	return access.HostOwner(host, s.withHost(host))
}

func (s *nodeRules) nodeProblem(node *corev1.Node) (found *problem) {
	scarce := map[corev1.NodeConditionType]string{corev1.NodeMemoryPressure: "memory", corev1.NodeDiskPressure: "disk space", corev1.NodePIDPressure: "process IDs"}
	for _, c := range node.Status.Conditions {
		p := &problem{subject: nodes.of(node), since: c.LastTransitionTime.Time, command: nodes.of(node).describe()}
		switch {
		case c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue:
			if !s.past(p.since, restartGrace) || !s.past(node.CreationTimestamp.Time, grace) || (c.Reason == "Starting" && !s.past(p.since, grace)) {
				return nil
			}
			p.cause = finding.NodeNotReady
			p.health = failing
			p.title = "Node " + node.Name + " is not ready"
			p.explanation, p.next = "The node cannot run pods: "+advice.Quote(c.Message), "Run "+doctorFor(node)+"."
			if c.Reason == "NetworkNotReady" && node.Spec.PodCIDR == "" {
				p.next = "The node has no pod CIDR. If it has the event CIDRNotAvailable, delete the Nodes of permanently removed machines."
			}
			if c.Status == corev1.ConditionUnknown {
				p.title, p.explanation = "Node "+node.Name+" is unreachable", "The node's agent has stopped responding, so its pods receive no traffic."
				p.next = "Check the machine and its network, and run " + doctorFor(node) + ". If the machine is gone permanently, run `muster machine remove " + node.Name + "`."
			}
			if f := nodefault.Of(node, nodefault.AgentFailed); f.Reason != "" && c.Status == corev1.ConditionFalse {
				p.explanation, p.next = agentFailed(f), agentFailedNext(node)
			}
			return p
		case c.Status == corev1.ConditionTrue && scarce[c.Type] != "" && found == nil && !lingers(&c):
			p.cause = finding.NodePressure
			p.title = fmt.Sprintf("Node %s is low on %s", node.Name, scarce[c.Type])
			p.explanation = fmt.Sprintf("The node reports %s. It may evict pods and reject new pods.", c.Type)
			p.next, found = fmt.Sprintf("Free %s on the node, or move pods to other nodes.", scarce[c.Type]), p
			if c.Type == corev1.NodeDiskPressure {
				p.explanation += s.overrunSince(node, p.since)
			}
			p.next += " By default, the condition clears 5 minutes after the node has recovered."
		}
	}
	return found
}

// maxLostNodes limits the failed nodes that are compared with each pending pod.
const maxLostNodes = 20

// awaitedNode returns the problem of a node that could otherwise run an unschedulable pod.
func (s *nodeRules) awaitedNode(pod *corev1.Pod) *problem {
	if len(s.lost) == 0 || pod.Spec.NodeName != "" || !slices.ContainsFunc(s.schedulingFindings(pod), rejectsFailedNode) {
		return nil
	}
	affinity, requests := nodeaffinity.GetRequiredNodeAffinity(pod), resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})
	for _, node := range s.lost[:min(len(s.lost), maxLostNodes)] {
		fits, _ := affinity.Match(node) // An invalid term matches no node.
		for name, request := range requests {
			fits = fits && request.Cmp(node.Status.Allocatable[name]) <= 0
		}
		if !fits {
			continue
		}
		if p := s.troubled[node.Name]; p != nil {
			return p
		}
		return s.report(pastPressure(node))
	}
	return nil
}

// rejectsFailedNode reports whether the scheduler has rejected nodes because of their state.
func rejectsFailedNode(f finding.Finding) bool {
	if f.Args.Fault == finding.UntoleratedTaint {
		return strings.HasPrefix(f.Args.Key, "node.kubernetes.io/")
	}
	return f.Args.Fault == finding.NodeUnready
}
