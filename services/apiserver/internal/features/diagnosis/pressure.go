package diagnosis

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/pressuretext"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/internal/process/instant"
)

// lingers reports whether a node has enough disk space again, and its condition only waits for the transition period.
func lingers(c *corev1.NodeCondition) bool {
	return c != nil && c.Type == corev1.NodeDiskPressure && c.Status == corev1.ConditionTrue && pressuretext.Ended(c.Message)
}

// pastPressure is the problem of a node whose disk pressure has ended. It is reported only if a pod waits for the node.
func pastPressure(node *corev1.Node) *problem {
	return &problem{
		cause:       finding.NodePressure,
		subject:     nodes.of(node),
		since:       nodestate.Condition(node, corev1.NodeDiskPressure).LastTransitionTime.Time,
		title:       "Node " + node.Name + " was low on disk space",
		explanation: "The node has enough free space again, but accepts no new pods until its DiskPressure condition clears.",
		next:        "Wait. By default, the condition clears 5 minutes after the node has recovered.",
		command:     nodes.of(node).describe(),
	}
}

// overrunSince returns the node's sentences about the volume that has filled its disk, or "". That volume is no longer
// mounted, so no measurement shows it. A fast writer is evicted shortly before the node reports the pressure.
func (s *nodeRules) overrunSince(node *corev1.Node, pressure time.Time) (text string) {
	newest := pressure.Add(-grace)
	for _, e := range prefixed[corev1.Event](s.scan, "events", metav1.NamespaceDefault, node.Name+".") {
		isOfNode := e.InvolvedObject.Kind == nodes.name && e.InvolvedObject.Name == node.Name
		if isOfNode && e.Reason == "VolumeFillsDisk" && warning.Time(e).After(newest) {
			newest = warning.Time(e)
			text = " " + advice.Quote(e.Message)
		}
	}
	return text
}

// evictedByPastPressure reports whether a controller's pods were evicted in one episode of disk pressure that has ended.
// Evictions that recur are a problem, because each of them may have ended the pressure.
func (s *podRules) evictedByPastPressure(p *podGroup) bool {
	if p.workload.kind == pods {
		return false
	}
	var times []time.Time
	for _, m := range p.members {
		pod := as[corev1.Pod](m.Object())
		ran := podstate.EverRan(pod) // Otherwise the node has rejected the pod because of the condition.
		if ran && condition(pod, corev1.DisruptionTarget).Status != corev1.ConditionTrue {
			return false // The pod has exceeded its own limit.
		}
		evicted := instant.Latest(pod.CreationTimestamp.Time, condition(pod, corev1.DisruptionTarget).LastTransitionTime.Time)
		if !s.pressureEndedSince(pod.Spec.NodeName, evicted) {
			return false
		}
		if ran {
			times = append(times, evicted)
		}
	}
	return len(times) == 0 || instant.Latest(times...).Sub(earliest(times...)) < 2*grace
}

func (s *podRules) pressureEndedSince(name string, t time.Time) bool {
	node, _ := get[corev1.Node](s.scan, ref{kind: nodes, name: name})
	if node == nil {
		return false
	}
	c := nodestate.Condition(node, corev1.NodeDiskPressure)
	cleared := c != nil && c.Status == corev1.ConditionFalse && c.LastTransitionTime.After(t)
	return cleared || lingers(c)
}
