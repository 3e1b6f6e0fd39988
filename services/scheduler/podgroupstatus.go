package scheduler

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/scheduler/cache"
	"github.com/musterhq/muster/services/scheduler/core"
)

// updateGroupStatus updates the PodGroupInitiallyScheduled condition of the pods' groups.
func (s *Scheduler) updateGroupStatus(ctx context.Context, pods []*corev1.Pod, failures []core.Result) {
	seen := map[string]bool{}
	for i, pod := range pods {
		name := cache.GroupOf(pod)
		if name == "" || seen[name] {
			continue
		}
		seen[name] = true
		namespace, group, _ := strings.Cut(name, "/")
		g, ok := s.groups.Get(namespace, group)
		if !ok || meta.IsStatusConditionTrue(g.Status.Conditions, schedulingv1beta1.PodGroupInitiallyScheduled) {
			continue
		}
		c := metav1.Condition{Type: schedulingv1beta1.PodGroupInitiallyScheduled, Status: metav1.ConditionTrue, Reason: "Scheduled", ObservedGeneration: g.Generation}
		if s.cache.ScheduledInGroup(name) < minCountOf(g) {
			if failures == nil {
				continue // The bindings failed.
			}
			c.Status, c.Reason, c.Message = metav1.ConditionFalse, schedulingv1beta1.PodGroupReasonUnschedulable, failures[i].Message()
		}
		conditions := slices.Clone(g.Status.Conditions)
		if !meta.SetStatusCondition(&conditions, c) {
			continue
		}
		about := map[string]any{"uid": g.UID}
		if c.Status == metav1.ConditionFalse { // The group may just have been scheduled.
			about["resourceVersion"] = g.ResourceVersion
		}
		patch := map[string]any{"metadata": about, "status": map[string]any{
			"conditions": []any{meta.FindStatusCondition(conditions, c.Type)},
		}}
		if err := s.patchGroup(ctx, g, patch); err != nil && ctx.Err() == nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			s.log.Warn("PodGroup status update failed", "namespace", namespace, "group", group, "error", err)
		}
	}
}

func (s *Scheduler) patchGroup(ctx context.Context, g *schedulingv1beta1.PodGroup, patch any) error {
	raw, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	_, err = sdk.Patch[*schedulingv1beta1.PodGroup](ctx, s.client, g.Namespace, g.Name, "status", types.StrategicMergePatchType, raw)
	return err
}
