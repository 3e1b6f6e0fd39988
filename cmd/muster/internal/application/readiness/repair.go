package readiness

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/rollback"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// abandonedTimeout is how long a pod may run without being ready, if its revision was replaced before it ever worked.
const abandonedTimeout = 30 * time.Second

// repair deletes the broken pod that blocks a StatefulSet's update. As in Kubernetes, the controller would wait for it forever.
func (w *Waiter) repair(ctx context.Context, a *awaited, set *appsv1.StatefulSet, pods []*corev1.Pod) {
	pod := blockingPod(set, pods, time.Now())
	// The controller can recreate a pod with an earlier revision, so each pod gets one attempt.
	if pod == nil || slices.Contains(a.repaired, pod.Name) {
		return
	}
	err := w.checkClaims(ctx, pod)
	if err == nil {
		unchanged := sdk.DeleteOptions{UID: pod.UID, ResourceVersion: pod.ResourceVersion} // The pod may have recovered.
		err = sdk.Delete[*corev1.Pod](ctx, w.Client, pod.Namespace, pod.Name, unchanged)
	}
	switch {
	case ctx.Err() != nil, sdk.IsRetryable(err), apierrors.IsNotFound(err), apierrors.IsConflict(err):
		return
	case err != nil:
		_, _ = fmt.Fprintf(w.Err, "Pod %s blocks the update of %s, but was not deleted: %v\n", pod.Name, a.Title, err)
	default:
		_, _ = fmt.Fprintf(w.Out, "pod/%s deleted, because it fails with an earlier template of %s\n", pod.Name, a.Title)
	}
	a.repaired = append(a.repaired, pod.Name)
}

// checkClaims returns an error if only the pod keeps a deleted PVC from disappearing.
func (w *Waiter) checkClaims(ctx context.Context, pod *corev1.Pod) error {
	for _, name := range volumebinding.ClaimNames(pod) {
		claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, w.Client, pod.Namespace, name)
		switch {
		case apierrors.IsNotFound(err):
		case err != nil:
			return fmt.Errorf("read PVC %s: %w", name, err)
		case volumebinding.Holds(pod, claim):
			return fmt.Errorf("the deleted PVC %s would disappear with the pod", name)
		}
	}
	return nil
}

// blockingPod returns the first unready pod if it is broken and the update must replace it, or nil. It returns nil while the
// controller replaces another pod, and while an updated pod is not ready, so that a broken update does not spread.
func blockingPod(set *appsv1.StatefulSet, pods []*corev1.Pod, now time.Time) *corev1.Pod {
	progress := rollout.ProgressOf(set)
	isParallel := set.Spec.PodManagementPolicy == appsv1.ParallelPodManagement // The controller replaces its unready pods.
	if !progress.Observed || progress.OnDelete || isParallel || set.Status.UpdateRevision == "" {
		return nil
	}
	members := map[string]*corev1.Pod{}
	for _, pod := range pods {
		if !metav1.IsControlledBy(pod, set) {
			continue
		}
		if revisionOf(pod) == set.Status.UpdateRevision && !podstate.Ready(pod) {
			return nil
		}
		members[pod.Name] = pod
	}
	var first int32
	if set.Spec.Ordinals != nil {
		first = set.Spec.Ordinals.Start
	}
	partition := progress.Desired - progress.ToUpdate
	for i := range progress.Desired {
		pod := members[fmt.Sprintf("%s-%d", set.Name, first+i)]
		if pod == nil || !podstate.Active(pod) {
			return nil
		}
		if podstate.Ready(pod) {
			continue
		}
		if i < partition || !isBroken(set, pod, now) { // The controller would not recreate a later pod either.
			return nil
		}
		return pod
	}
	return nil
}

func revisionOf(pod *corev1.Pod) string { return pod.Labels[appsv1.ControllerRevisionHashLabelKey] }

// isBroken reports whether an unready pod is at fault itself. A pod that is starting may be recovering its data.
func isBroken(set *appsv1.StatefulSet, pod *corev1.Pod, now time.Time) bool {
	if podstate.NodeLost(pod) {
		return false
	}
	if podstate.FailureOf(pod).Cause != "" {
		return true
	}
	timeout := abandonedTimeout
	if revisionOf(pod) == set.Status.CurrentRevision {
		timeout = rollback.ReadyTimeout
	}
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		hasStarted := c.State.Running != nil && c.Started != nil && *c.Started
		if !hasStarted || c.Ready {
			return false
		}
		return min(now.Sub(c.State.Running.StartedAt.Time), now.Sub(podstate.Changed(pod, corev1.PodReady))) >= timeout
	})
}
