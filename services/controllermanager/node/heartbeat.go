package node

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/version"
)

// Nodes without a Muster agent, such as virtual kubelets, are handled as by Kubernetes' node lifecycle
// controller, with the same timeouts. They report their own status for as long as they send heartbeats.
const (
	// startupGrace is how long a node may take to send its first heartbeat.
	startupGrace = 60 * time.Second
	// silenceGrace is how long a node may go without a heartbeat after that.
	silenceGrace = 50 * time.Second
	// silenceInterval is the time between heartbeat checks.
	silenceInterval = 5 * time.Second
)

// external reports whether something other than Muster's agent manages the node.
func external(n *corev1.Node) bool { return !version.IsMuster(n.Status.NodeInfo.KubeletVersion) }

// heartbeat is the last heartbeat of an external node. Changes are timed with the local clock, so clock skew
// between machines does not matter.
type heartbeat struct {
	lease, ready string
	at           time.Time
}

// observe records a new heartbeat, if there is one.
func (h *heartbeat) observe(lease string, ready *corev1.NodeCondition, now time.Time) {
	said := ""
	if ready != nil {
		said = string(ready.Status) + ready.LastHeartbeatTime.String()
	}
	if h.at.IsZero() || lease != h.lease || said != h.ready {
		*h = heartbeat{lease: lease, ready: said, at: now}
	}
}

// silent reports whether the node's heartbeat has expired.
func (h *heartbeat) silent(ready *corev1.NodeCondition, now time.Time) bool {
	grace := silenceGrace
	if ready == nil {
		grace = startupGrace
	}
	return now.Sub(h.at) > grace
}

// checkHeartbeat sets an external node's conditions to Unknown if its heartbeat has expired. It returns the
// time until the next check.
func (m *Monitor) checkHeartbeat(ctx context.Context, node *corev1.Node, h *heartbeat) time.Duration {
	lease := ""
	if l, ok := m.leases.Get(corev1.NamespaceNodeLease, node.Name); ok {
		lease = l.ResourceVersion
	}
	now, ready := time.Now(), readyCondition(node)
	h.observe(lease, ready, now)
	if !h.silent(ready, now) || m.stalls.grace(now) > 0 || (ready != nil && ready.Status == corev1.ConditionUnknown) {
		return silenceInterval
	}
	verdict := Verdict{corev1.ConditionUnknown, "NodeStatusUnknown", "Kubelet stopped posting node status."}
	if ready == nil {
		verdict = Verdict{corev1.ConditionUnknown, "NodeStatusNeverUpdated", "Kubelet never posted node status."}
	}
	if err := m.write(ctx, node, verdict, corev1.NodeReady, corev1.NodeMemoryPressure, corev1.NodeDiskPressure, corev1.NodePIDPressure); err != nil && !apierrors.IsNotFound(err) {
		if ctx.Err() == nil {
			m.log.Warn("node condition update failed", "node", node.Name, "error", err)
		}
		return writeRetry
	}
	return silenceInterval
}
