package scheduler

import (
	"context"
	"encoding/json"
	"fmt"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/scheduler/cache"
	"github.com/musterhq/muster/services/scheduler/core"
)

// preempt evicts the selected victims. It reports for each pod whether an eviction failed, in which case the
// pod must be retried.
func (s *Scheduler) preempt(ctx context.Context, pods []*corev1.Pod, results []core.Result) []bool {
	failed := make([]bool, len(pods))
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(maxConcurrency)
	for i, pod := range pods {
		if results[i].Preemption == nil {
			continue
		}
		g.Go(func() error {
			s.metrics.victims.Observe(float64(len(results[i].Preemption.Victims)))
			for _, victim := range results[i].Preemption.Victims {
				if err := s.evict(ctx, victim.Object, pod, results[i].Nominated); err != nil {
					s.log.Warn("pod preemption failed", "namespace", victim.Object.Namespace, "pod", victim.Object.Name, "for", pod.Namespace+"/"+pod.Name, "error", err)
					failed[i] = true
				}
			}
			return nil
		})
	}
	_ = g.Wait() // none returns an error
	for i, pod := range pods {
		if group := cache.GroupOf(pod); failed[i] && group != "" {
			// The group's other nominations are useless without this pod's.
			for j := range pods {
				failed[j] = failed[j] || (results[j].Nominated != "" && cache.GroupOf(pods[j]) == group)
			}
		}
	}
	return failed
}

// preemptor identifies the pod or PodGroup that causes an eviction, as Kubernetes does.
func (s *Scheduler) preemptor(pod *corev1.Pod) (kind string, uid types.UID) {
	if g := pod.Spec.SchedulingGroup; g != nil {
		if group, ok := s.groups.Get(pod.Namespace, ptr.Deref(g.PodGroupName, "")); ok {
			return "podgroup", group.UID
		}
	}
	return "pod", pod.UID
}

// evict sets the DisruptionTarget condition of a pod and deletes the pod.
func (s *Scheduler) evict(ctx context.Context, victim, by *corev1.Pod, node string) (err error) {
	defer panics.Recover(s.log, "preempting a pod", &err)
	if victim.DeletionTimestamp != nil {
		return nil
	}
	if freed := s.cache.StopWaiting(victim.UID); freed != "" { // The pod has not started, so it only loses its place.
		s.wake(freed)
		s.queue.Wake(func(p *core.Pod) bool { return p.Object.UID == victim.UID })
		return nil
	}
	ctx, release := batch.Admit(ctx, victim.Size())
	defer release()
	kind, uid := s.preemptor(by)
	why, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"uid": victim.UID},
		"status": map[string]any{"conditions": []corev1.PodCondition{{
			Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now(), ObservedGeneration: victim.Generation,
			Reason: corev1.PodReasonPreemptionByScheduler, Message: name + ": preempting to accommodate a higher priority " + kind,
		}}},
	})
	if err != nil {
		return fmt.Errorf("encode pod condition: %w", err)
	}
	_, err = sdk.Patch[*corev1.Pod](ctx, s.client, victim.Namespace, victim.Name, "status", types.StrategicMergePatchType, why)
	if err == nil {
		err = sdk.Delete[*corev1.Pod](ctx, s.client, victim.Namespace, victim.Name, sdk.DeleteOptions{UID: victim.UID})
	}
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil // The pod is gone, or was replaced by one with the same name.
	}
	if err == nil {
		// As in Kubernetes, the event does not name a pod that the victim's owner may not see.
		s.recorder.Event(victim, corev1.EventTypeNormal, "Preempted", "Preempted by %s %s on node %s", kind, uid, node)
	}
	return err
}
