package node

import (
	"math"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
)

// maxSeconds is the largest number of seconds that fits in a time.Duration.
const maxSeconds = int64(math.MaxInt64 / time.Second)

// EvictAt returns when the pod must be evicted from a node with these taints, or never if it may stay. An
// untolerated taint evicts immediately; otherwise the first toleration to expire does. A toleration starts at
// since(taint), or when the pod was bound if that was later.
func EvictAt(pod *corev1.Pod, taints []corev1.Taint, now time.Time, since func(*corev1.Taint) time.Time) (at time.Time, never bool) {
	never = true
	arrived := arrival(pod)
	if arrived.After(now.Add(time.Second)) {
		arrived = time.Time{} // The timestamp came from a wrong clock.
	}
	for i := range taints {
		t := &taints[i]
		if t.Effect != corev1.TaintEffectNoExecute {
			continue
		}
		i := slices.IndexFunc(pod.Spec.Tolerations, func(tol corev1.Toleration) bool { return tol.ToleratesTaint(klog.Logger{}, t, false) })
		if i < 0 {
			return now, false
		}
		// Of several tolerations of one taint the first counts, as in Kubernetes.
		seconds := pod.Spec.Tolerations[i].TolerationSeconds
		if seconds == nil {
			continue
		}
		begun := since(t)
		if begun.Before(arrived) {
			begun = arrived
		}
		if due := begun.Add(time.Duration(min(max(0, *seconds), maxSeconds)) * time.Second); never || due.Before(at) {
			at = due
		}
		never = false
	}
	return at, never
}

// arrival returns when the pod was bound to its node, rounded up to a second.
func arrival(pod *corev1.Pod) time.Time {
	bound := pod.CreationTimestamp
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionTrue && bound.Before(&c.LastTransitionTime) {
			bound = c.LastTransitionTime
		}
	}
	if bound.IsZero() {
		return time.Time{}
	}
	return bound.Add(time.Second) // the API's times have whole seconds
}
