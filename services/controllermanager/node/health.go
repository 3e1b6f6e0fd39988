// Package node implements the node lifecycle: health monitoring, pod CIDR allocation, taints and taint-based
// eviction. The decisions are pure. The Monitor probes nodes and writes the Ready condition, and the
// Controller derives everything else from the Node object.
package node

import (
	"cmp"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/message/conditiontext"
	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/model/nodelink"
)

// Outcome is the result of probing a node's agent.
type Outcome int

const (
	// NoResponse means that the machine is down or unreachable.
	NoResponse Outcome = iota
	// Refused means that the connection was refused. The agent is down, but the pods may be running.
	Refused
	// Responded means that the agent reported its status.
	Responded
	// WrongCluster means that the agent presented a certificate of another cluster.
	WrongCluster
	// MachineUp means that the agent did not respond, but the machine is running. The report has the evidence.
	MachineUp
)

// agentGrace is how long a node stays Ready while its machine runs and its agent or containerd
// does not. Its pods keep serving meanwhile. The value is Kubernetes' node-monitor-grace-period.
const agentGrace = 50 * time.Second

// wrongClusterGrace is how long a node stays Ready with another cluster's certificate, if its agent has not
// responded since this process started. That is the state after a restore from backup, until the node gets a
// new token. Its pods keep running, and must neither lose their endpoints nor be evicted.
const wrongClusterGrace = time.Hour

// Report is the outcome of a probe, with the agent's status.
type Report struct {
	Outcome         Outcome
	Ready           bool
	Reason, Message string
	// accepted is true if the machine accepted the connection although the outcome is NoResponse.
	accepted bool
}

// podsLikelyRunning reports that the node's pods are probably running, although the agent cannot
// confirm it.
func (r Report) podsLikelyRunning() bool {
	return r.Outcome == Refused || r.Outcome == MachineUp || r.starting() || (r.Outcome == Responded && r.Reason == "ContainerRuntimeNotReady")
}

// starting reports whether the agent is starting, for example after an upgrade.
func (r Report) starting() bool {
	return r.Outcome == Responded && !r.Ready && r.Reason == "NetworkNotReady"
}

// Health summarizes the recent probes of a node. The zero value has seen none.
type Health struct {
	last Report
	// downSince is when the current run of podsLikelyRunning reports began.
	downSince time.Time
	// known is true if the agent has responded before, or the node was already not ready. wrongClusterSince
	// is the time of the first WrongCluster outcome.
	known             bool
	wrongClusterSince time.Time
}

// HealthOf returns the initial health of a node. A node that is already not ready gets no wrongClusterGrace,
// because another machine may have its address by now.
func HealthOf(n *corev1.Node) Health { return Health{known: readiness(n) != corev1.ConditionTrue} }

// After returns the health with one more report.
func (h Health) After(r Report, now time.Time) Health {
	since := time.Time{}
	if r.podsLikelyRunning() {
		since = h.downSince
		if since.IsZero() {
			since = now
		}
	}
	next := Health{last: r, downSince: since, known: h.known || r.Outcome == Responded, wrongClusterSince: h.wrongClusterSince}
	if r.Outcome == WrongCluster && h.wrongClusterSince.IsZero() {
		next.wrongClusterSince = now
	}
	return next
}

// Verdict is the desired Ready condition.
type Verdict struct {
	Status          corev1.ConditionStatus
	Reason, Message string
}

// Verdict returns the desired Ready condition. During a grace period, decided is false and wait is the
// remaining time. Only a node that is ready gets agentGrace.
func (h Health) Verdict(ready bool, now time.Time) (v Verdict, decided bool, wait time.Duration) {
	if left := h.downSince.Add(agentGrace).Sub(now); ready && !h.downSince.IsZero() && left > 0 {
		return Verdict{}, false, left
	}
	switch h.last.Outcome {
	case Responded:
		if h.last.Ready {
			return Verdict{corev1.ConditionTrue, "KubeletReady", "The node's agent is responding and ready to run pods."}, true, 0
		}
		v := Verdict{corev1.ConditionFalse, h.last.Reason, h.last.Message}
		v.Reason = cmp.Or(v.Reason, "KubeletNotReady")
		return v, true, 0
	case WrongCluster:
		if !h.known && now.Sub(h.wrongClusterSince) < wrongClusterGrace {
			return Verdict{corev1.ConditionTrue, "AwaitsToken", "The node's agent belongs to another cluster, for example after a restore from backup: restart the agent with --join TOKEN within an hour."}, true, 0
		}
		return Verdict{corev1.ConditionUnknown, "NodeStatusUnknown", "The agent at the node's address belongs to another cluster."}, true, 0
	// A running machine is NotReady rather than unreachable: its pods are probably running too, and need no
	// early replacement.
	case Refused:
		return Verdict{corev1.ConditionFalse, "AgentNotRunning", "The machine responds, but the node's agent is not running."}, true, 0
	case MachineUp:
		return Verdict{corev1.ConditionFalse, h.last.Reason, h.last.Message}, true, 0
	}
	return Verdict{corev1.ConditionUnknown, "NodeStatusUnknown", "The node's agent stopped responding."}, true, 0
}

// withAgentFailure names the error of an agent that keeps failing. A probe sees only that the agent is starting
// or gone.
func (v Verdict) withAgentFailure(n *corev1.Node) Verdict {
	f := nodefault.Of(n, nodefault.AgentFailed)
	if f.Reason != "" && v.Status == corev1.ConditionFalse {
		return Verdict{corev1.ConditionFalse, f.Reason, "The node's agent has failed: " + f.Message}
	}
	return v
}

// Matches reports whether the node's Ready condition already equals the verdict.
func (v Verdict) Matches(n *corev1.Node) bool {
	c := readyCondition(n)
	return c != nil && c.Status == v.Status && c.Reason == v.Reason && c.Message == v.Message
}

// neverReached reports whether a node without a tunnel has not responded since it registered.
func neverReached(n *corev1.Node) bool {
	c := readyCondition(n)
	return c != nil && (c.Reason == "Starting" || conditiontext.IsNeverReached(c.Message)) && !nodelink.Tunnelled(n)
}
