package apps

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// deploymentToLevel4 removes the record of finished work, and the condition that records a complete rollout during a pause.
func deploymentToLevel4(obj *appsv1.Deployment) {
	delete(obj.Annotations, completion.Annotation)
	isCompletion := func(c appsv1.DeploymentCondition) bool {
		return c.Type == rollout.Condition && c.Status == corev1.ConditionFalse
	}
	if slices.ContainsFunc(obj.Status.Conditions, isCompletion) {
		obj.Status.Conditions = slices.DeleteFunc(slices.Clone(obj.Status.Conditions), isCompletion)
	}
}

// rejectCheckedRollouts is the ValidateLevel2 of workloads. The controllers of release 324d21b would complete a
// rollout that has failed.
func rejectCheckedRollouts[T registry.Object](obj T) field.ErrorList {
	if _, ok := obj.GetAnnotations()[rollout.StrategyAnnotation]; ok {
		return field.ErrorList{field.Forbidden(rollout.Path(rollout.StrategyAnnotation), "")}
	}
	return nil
}
