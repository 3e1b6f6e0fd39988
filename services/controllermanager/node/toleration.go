package node

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/services/controllermanager/internal/toleration"
)

// WithUnreachableSeconds passes on the value of --default-unreachable-toleration-seconds, or nil
// if the flag is not set. An administrator who sets the flag gets no fast failover.
func (c *Controller) WithUnreachableSeconds(seconds *int64) *Controller {
	c.unreachableSeconds = seconds
	return c
}

// Lead restarts all tolerationSeconds timers, as Kubernetes does. Call it when this instance
// becomes the leader: after a power cut, the servers may start before the nodes.
func (c *Controller) Lead() { c.led.Store(new(time.Now())) }

// toleratedSince returns when the tolerationSeconds timers of a taint started. The time during
// which evictions were suspended does not count.
func (c *Controller) toleratedSince(node *corev1.Node, t *corev1.Taint, now time.Time) time.Time {
	since := instant.Latest(c.taints.since(node.Name, t, now), ptr.Deref(c.led.Load(), time.Time{}))
	if isLoss(*t) {
		since = instant.Latest(since, c.zoneHealth.resumedAt(node))
	}
	return since
}

// withCurrentDefault returns the pod as if it had been created with the current default
// toleration instead of toleration.LegacySeconds. The stored pod does not change.
func (c *Controller) withCurrentDefault(pod *corev1.Pod) *corev1.Pod {
	i := toleration.Unreachable(pod.Spec.Tolerations)
	if i < 0 || !toleration.IsDefault(pod.Spec.Tolerations[i], toleration.LegacySeconds) || !c.admittedWithLegacyDefault(pod) {
		return pod
	}
	current := *pod
	current.Spec.Tolerations = slices.Clone(pod.Spec.Tolerations)
	current.Spec.Tolerations[i].TolerationSeconds = new(ptr.Deref(c.unreachableSeconds, toleration.DefaultSeconds))
	return &current
}

// admittedWithLegacyDefault reports whether the pod's legacy toleration came from admission and
// not from a user. If the pod's template is gone, the answer is the one that evicts later.
func (c *Controller) admittedWithLegacyDefault(pod *corev1.Pod) bool {
	var template []corev1.Toleration
	switch owner := metav1.GetControllerOfNoCopy(pod); {
	case owner == nil:
		return pod.GenerateName != "" // Its ReplicaSet may have orphaned it.
	case owner.Kind == "ReplicaSet":
		if rs, ok := c.replicaSets.Get(pod.Namespace, owner.Name); ok {
			template = rs.Spec.Template.Spec.Tolerations
		}
	case owner.Kind == "ReplicationController":
		if rc, ok := c.replicationControllers.Get(pod.Namespace, owner.Name); ok && rc.Spec.Template != nil {
			template = rc.Spec.Template.Spec.Tolerations
		}
	default:
		return false
	}
	i := toleration.Unreachable(template)
	return i < 0 || !toleration.IsDefault(template[i], toleration.LegacySeconds)
}
