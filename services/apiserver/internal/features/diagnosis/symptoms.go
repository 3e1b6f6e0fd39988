package diagnosis

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/instant"
)

// externalCause returns the problem of a node or a PVC that explains a pod's state.
func (s *podRules) externalCause(pod *corev1.Pod) *problem {
	node := s.nodes.troubled[pod.Spec.NodeName]
	switch {
	case node != nil && node.cause == finding.NodeNotReady && pod.Status.Phase != corev1.PodFailed,
		node != nil && node.cause == finding.DiskFailed && (!podstate.Ready(pod) || pod.DeletionTimestamp != nil),
		node != nil && (node.cause == finding.NodeNotReady || node.cause == finding.NodePressure) && pod.Status.Reason == "Evicted",
		node != nil && node.cause == finding.PodNetworkBroken && pod.Status.Phase == corev1.PodRunning && !pod.Spec.HostNetwork && !podstate.Ready(pod):
		return node
	case pod.Status.Phase != corev1.PodPending || pod.DeletionTimestamp != nil:
		return nil
	}
	for _, v := range pod.Spec.Volumes {
		name := pod.Name + "-" + v.Name
		if v.PersistentVolumeClaim != nil {
			name = v.PersistentVolumeClaim.ClaimName
		} else if v.Ephemeral == nil {
			continue
		}
		if p := s.blamed[ref{claims, pod.Namespace, name}]; p != nil && p.cause != finding.VolumeFull {
			p.health = failing
			return p
		}
	}
	return s.nodes.awaitedNode(pod)
}

func (s *podRules) symptomOf(pod *corev1.Pod) symptom {
	scheduled := condition(pod, corev1.PodScheduled)
	since := instant.Latest(pod.CreationTimestamp.Time, scheduled.LastTransitionTime.Time)
	switch ready := condition(pod, corev1.PodReady); {
	case ready.Reason == string(finding.NodeNotReady) && pod.Status.Phase != corev1.PodFailed:
		return s.after(restartGrace, symptom{name: ready.Reason + pod.Spec.NodeName, since: ready.LastTransitionTime.Time, explain: (*podRules).lostNode})
	case pod.DeletionTimestamp != nil:
		return s.terminating(pod)
	case pod.Status.Phase == corev1.PodFailed:
		return s.failedPod(pod)
	case scheduled.Reason == corev1.PodReasonSchedulingGated:
		return symptom{}
	case pod.Spec.NodeName == "" && (scheduled.Status != corev1.ConditionFalse || pod.Status.NominatedNodeName != ""):
		return s.after(longGrace, symptom{name: "Unschedulable", since: since, explain: (*podRules).unschedulable})
	case pod.Spec.NodeName == "":
		return s.after(shortGrace, symptom{name: "Unschedulable", since: since, explain: (*podRules).unschedulable})
	}
	if found := s.containerSymptom(pod, since); found.explain != nil {
		return found
	}
	if pod.Status.Phase == corev1.PodPending {
		return s.after(shortGrace, symptom{name: "Starting", since: since, explain: (*podRules).starting})
	}
	if s.awaitsMountAgain(pod) {
		since = instant.Latest(since, condition(pod, corev1.PodReady).LastTransitionTime.Time)
		return s.after(shortGrace, symptom{name: "Starting", since: since, explain: (*podRules).starting})
	}
	return s.readiness(pod)
}

// awaitsMountAgain reports whether a pod that has run before waits for a volume, as after a reboot or a restore.
func (s *podRules) awaitsMountAgain(pod *corev1.Pod) bool {
	all := pod.Status.ContainerStatuses
	if len(all) == 0 || slices.ContainsFunc(all, func(c corev1.ContainerStatus) bool { return c.State.Waiting == nil }) {
		return false
	}
	last := s.lastEvent(pods, pod, "FailedMount", "Started")
	return last != nil && last.Reason == "FailedMount"
}

// after returns a symptom once it has lasted for a grace period.
func (s *podRules) after(period time.Duration, found symptom) symptom {
	if s.past(found.since, period) {
		return found
	}
	return symptom{}
}

func condition(pod *corev1.Pod, name corev1.PodConditionType) corev1.PodCondition {
	if i := slices.IndexFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == name }); i >= 0 {
		return pod.Status.Conditions[i]
	}
	return corev1.PodCondition{}
}

// failedPod ignores the pods that a controller has replaced, unless nodes reject them, or they were evicted recently and
// their workload is unchanged.
func (s *podRules) failedPod(pod *corev1.Pod) symptom {
	if found := s.rejectedPod(pod); found.explain != nil {
		return found
	}
	since := instant.Latest(pod.CreationTimestamp.Time, condition(pod, corev1.PodReady).LastTransitionTime.Time, condition(pod, corev1.DisruptionTarget).LastTransitionTime.Time)
	if metav1.GetControllerOfNoCopy(pod) != nil && (pod.Status.Reason != "Evicted" || s.past(since, recently)) {
		return symptom{}
	}
	if w := lookUp(s.scan, s.workloadOf(pod)); pod.Status.Reason == "Evicted" && s.workloadOf(pod).kind != pods && w != nil && modified(w).After(since) {
		return symptom{} // If the change has not helped, another eviction follows.
	}
	return symptom{name: "Ended", since: since, over: true, explain: func(_ *podRules, p *podGroup) *problem {
		if pod.Status.Reason == "Evicted" {
			return &problem{cause: finding.Evicted, title: p.workload.name + " was evicted",
				explanation: fmt.Sprintf("Node %s evicted pod %s: %s", pod.Spec.NodeName, pod.Name, advice.Quote(pod.Status.Message)),
				next:        "Set requests and limits that match what the pod uses.", command: pods.of(pod).describe()}
		}
		return &problem{cause: finding.PodFailed, title: pod.Name + " failed", explanation: s.failure(pod), log: failureLog(pod),
			next: "Read the logs. Delete the pod when you no longer need it.", command: logs(pods.of(pod))}
	}}
}

func (s *podRules) terminatingPod(p *podGroup) *problem {
	running := slices.ContainsFunc(p.pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.State.Running != nil })
	if len(p.pod.Finalizers) > 0 && !running {
		return finalizing(pods, p.pod)
	}
	return &problem{cause: finding.StuckTerminating, title: p.pod.Name + " is stuck terminating",
		explanation: fmt.Sprintf("The grace period has ended, but node %s has not confirmed that the pod stopped.", p.pod.Spec.NodeName),
		next:        "Check the pod's events and the node. Force the deletion only if you know that the pod no longer runs.", command: pods.of(p.pod).describe()}
}

// lostNode reports what pods show of a node that the caller may not list.
func (s *podRules) lostNode(p *podGroup) *problem {
	if s.source.MayList(nodes.resource, "") {
		return nil // The node is within its grace period, or has returned.
	}
	return &problem{id: identify(finding.NodeNotReady, p.pod.Spec.NodeName), cause: finding.NodeNotReady, title: "Node " + p.pod.Spec.NodeName + " is not ready",
		explanation: fmt.Sprintf("The pods of %s on this node receive no traffic.", p.workload.name),
		next:        "Ask an administrator to check the node.", namesAdmin: true, command: pods.of(p.pod).describe()}
}
