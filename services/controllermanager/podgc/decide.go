// Package podgc implements the pod garbage collector. It deletes the pods of deleted or out-of-service nodes,
// terminating pods that were never scheduled, old pods that nodes have rejected, and terminated pods beyond a threshold.
package podgc

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/podstate"
)

// Cause is why no agent will report a pod's termination.
type Cause string

// The causes.
const (
	// NodeGone means that the pod's node was deleted.
	NodeGone Cause = "node no longer exists"
	// NodeOutOfService means that the pod is terminating on a node with the taint node.kubernetes.io/out-of-service.
	NodeOutOfService Cause = "node is out of service"
	// NeverScheduled means that the pod is terminating and has no node.
	NeverScheduled Cause = "never scheduled"
)

// Abandoned returns why no agent will terminate the pod, or "". node is the pod's node, or nil.
func Abandoned(pod *corev1.Pod, node *corev1.Node) Cause {
	ending := pod.DeletionTimestamp != nil
	switch {
	case ending && podstate.Terminal(pod) && pod.DeletionGracePeriodSeconds != nil && *pod.DeletionGracePeriodSeconds == 0:
		return "" // Only finalizers keep the pod.
	case pod.Spec.NodeName != "" && node == nil:
		return NodeGone
	case ending && pod.Spec.NodeName == "":
		return NeverScheduled
	case ending && OutOfService(node):
		return NodeOutOfService
	}
	return ""
}

// OutOfService reports whether a node has the out-of-service taint and is not Ready.
func OutOfService(node *corev1.Node) bool {
	return node != nil &&
		slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeOutOfService }) &&
		!nodestate.Ready(node)
}

// RejectionExpiry returns when to delete a pod that its node has rejected, or the zero Time for other pods. A ReplicaSet would
// otherwise leave one such pod for each attempt.
func RejectionExpiry(pod *corev1.Pod) time.Time {
	owner := metav1.GetControllerOfNoCopy(pod)
	if owner == nil || owner.Kind != "ReplicaSet" || pod.DeletionTimestamp != nil || !podstate.Rejected(pod) {
		return time.Time{}
	}
	return pod.CreationTimestamp.Add(podstate.RejectionWindow)
}

// Excess returns the terminated pods beyond the threshold: evicted pods first, then the oldest. A threshold
// of 0 or less keeps all.
func Excess(ended []*corev1.Pod, threshold int) []*corev1.Pod {
	if threshold <= 0 || len(ended) <= threshold {
		return nil
	}
	ended = slices.Clone(ended)
	slices.SortFunc(ended, func(a, b *corev1.Pod) int {
		return cmp.Or(compareEvicted(a, b), a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	return ended[:len(ended)-threshold]
}

func compareEvicted(a, b *corev1.Pod) int {
	switch x, y := evicted(a), evicted(b); {
	case x == y:
		return 0
	case x:
		return -1
	}
	return 1
}

// evicted reports whether a pod was evicted under node pressure.
func evicted(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodFailed && pod.Status.Reason == "Evicted"
}
