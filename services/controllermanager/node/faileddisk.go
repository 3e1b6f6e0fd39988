package node

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	helpers "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"

	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/services/controllermanager/internal/requeue"
)

// strandedGrace lets a disk recover, and a pod start that does not need the disk.
const strandedGrace = 30 * time.Second

// evictStranded deletes the pods that cannot start on a node with a failed disk, so that they are replaced elsewhere.
// Running pods stay, because they may still serve. It returns the time until the next pod is due.
func (c *Controller) evictStranded(ctx context.Context, node *corev1.Node, now time.Time) (next time.Duration, _ error) {
	failed := nodestate.Condition(node, nodefault.DiskFailed)
	if failed == nil || failed.Status != corev1.ConditionTrue {
		return 0, nil
	}
	var due []*corev1.Pod
	for _, pod := range c.pods.On(node.Name) {
		at, ok := StrandedAt(pod, failed.LastTransitionTime.Time)
		if ok && at.After(now) {
			next = requeue.Sooner(next, at.Sub(now))
		} else if ok {
			due = append(due, pod)
		}
	}
	return next, each(ctx, due, func(pod *corev1.Pod) error {
		err := c.evictOne(ctx, pod, false, now)
		if err == nil {
			c.events.Event(pod, corev1.EventTypeWarning, string(nodefault.DiskFailed), "Replacing the pod, because a disk of node %s has failed", node.Name)
		}
		if apierrors.IsConflict(err) {
			return nil // The pod was replaced by one with the same name.
		}
		return err
	})
}

// StrandedAt returns when to evict a pod from a node whose disk failed at a time. ok is false if the pod runs, or if
// no replacement could run on another node.
func StrandedAt(pod *corev1.Pod, failed time.Time) (at time.Time, ok bool) {
	at = failed.Add(strandedGrace)
	waits := pod.Status.Phase == corev1.PodPending || slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.State.Running == nil
	})
	if !waits || podstate.Ready(pod) || podstate.Terminal(pod) || pod.DeletionTimestamp != nil {
		return at, false
	}
	owner := metav1.GetControllerOfNoCopy(pod)
	replaced := owner != nil && (owner.Kind == "ReplicaSet" || (owner.Kind == "Job" && pod.Status.Phase == corev1.PodPending))
	hasData := slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil || v.HostPath != nil })
	// A pod that arrives in spite of the taint names its node, and so would its replacement.
	taint := corev1.Taint{Key: corev1.TaintNodeDiskPressure, Effect: corev1.TaintEffectNoSchedule}
	returns := arrival(pod).After(at) || helpers.TolerationsTolerateTaint(klog.Logger{}, pod.Spec.Tolerations, &taint, false)
	return at, replaced && !hasData && !returns
}
