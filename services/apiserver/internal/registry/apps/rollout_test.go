package apps_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/apps"
)

func TestFieldsOfTheStateNeedLevel5(t *testing.T) {
	state := rollout.State{Hold: &rollout.Hold{Reason: "r"}, RejectionCause: rollout.Denied}
	for _, k := range []*registry.Kind{apps.ReplicaSet(), apps.ControllerRevision()} {
		obj := k.New()
		obj.SetAnnotations(map[string]string{rollout.StateAnnotation: state.String()})
		k.Level4(obj)
		if got := obj.GetAnnotations()[rollout.StateAnnotation]; got != new(rollout.State).String() {
			t.Errorf("%s at level 4: %s", k.Resource, got)
		}
	}
}

func TestCompletionConditionNeedsLevel5(t *testing.T) {
	for status, want := range map[corev1.ConditionStatus]int{corev1.ConditionTrue: 1, corev1.ConditionFalse: 0} {
		d := &appsv1.Deployment{}
		d.Status.Conditions = []appsv1.DeploymentCondition{{Type: rollout.Condition, Status: status}}
		apps.Deployment().Level4(d)
		if len(d.Status.Conditions) != want {
			t.Errorf("status %s at level 4: %v", status, d.Status.Conditions)
		}
	}
}

func TestCheckedRolloutsNeedLevel3(t *testing.T) {
	for _, k := range []*registry.Kind{apps.Deployment(), apps.DaemonSet(), apps.StatefulSet()} {
		obj := k.New()
		before := len(k.ValidateLevel(obj, 2))
		obj.SetAnnotations(map[string]string{rollout.StrategyAnnotation: "rolling"})
		if at2, at3 := k.ValidateLevel(obj, 2), k.ValidateLevel(obj, 3); len(at2) != before+1 || len(at3) > 0 {
			t.Errorf("%s: at level 2: %v; at level 3: %v", k.Resource, at2, at3)
		}
	}
}
