// Package apps defines Deployment, ReplicaSet, StatefulSet, DaemonSet, ControllerRevision and
// ReplicationController.
package apps

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/podspec"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
	"github.com/musterhq/muster/services/apiserver/internal/registry/workload"
)

// Deployment defines the Deployment kind.
func Deployment() *registry.Kind {
	return registry.Define(appsv1.SchemeGroupVersion, &appsv1.DeploymentList{}, registry.Definition[*appsv1.Deployment]{
		ShortNames: []string{"deploy"}, Categories: []string{"all"}, Namespaced: true,
		Status: true,
		// Annotations are copied to the replica sets, so they count as desired state.
		SpecChanged: func(obj, old *appsv1.Deployment) bool {
			return !validators.Equal(obj.Spec, old.Spec) || !validators.Equal(obj.Annotations, old.Annotations)
		},

		Template: func(obj *appsv1.Deployment) *corev1.PodTemplateSpec { return &obj.Spec.Template },

		Default: defaultDeployment,
		// The rolling update defaults would prevent a configuration from choosing Recreate. Other values
		// belong to another manager and must not be dropped silently.
		AfterApply: func(obj *appsv1.Deployment, names func(...string) bool) {
			s, quarter := &obj.Spec.Strategy, intstr.FromString("25%")
			if r := s.RollingUpdate; r != nil && s.Type == appsv1.RecreateDeploymentStrategyType && !names("spec", "strategy", "rollingUpdate") &&
				ptr.Deref(r.MaxSurge, quarter) == quarter && ptr.Deref(r.MaxUnavailable, quarter) == quarter {
				s.RollingUpdate = nil
			}
		},
		PrepareStatusUpdate: func(obj, old *appsv1.Deployment) { obj.Labels = old.Labels },
		StatusResetFields:   []string{"spec", "metadata.labels"},

		Validate:             validateDeployment,
		ValidateUpdate:       validateDeploymentUpdate,
		ValidateStatusUpdate: validateDeploymentStatusUpdate,
		RatchetedStatus: func(obj *appsv1.Deployment) field.ErrorList {
			return validators.NonNegative(field.NewPath("status", "terminatingReplicas"), obj.Status.TerminatingReplicas)
		},
		Warnings: func(obj *appsv1.Deployment) []string {
			return workload.Warnings(obj.Name, &obj.Spec.Template)
		},

		Columns: deploymentColumns(),
		Subresources: []registry.Subresource{registry.ScaleOf(func(obj *appsv1.Deployment) registry.Scaled {
			return registry.Scaled{Spec: &obj.Spec.Replicas, Status: obj.Status.Replicas, Selector: obj.Spec.Selector}
		})},
	})
}

func defaultDeployment(obj *appsv1.Deployment) {
	podspec.Default(&obj.Spec.Template.Spec)
	registry.OrDefault(&obj.Spec.Replicas, int32(1))
	s := &obj.Spec.Strategy
	registry.OrValue(&s.Type, appsv1.RollingUpdateDeploymentStrategyType)
	if s.Type == appsv1.RollingUpdateDeploymentStrategyType {
		registry.OrDefault(&s.RollingUpdate, appsv1.RollingUpdateDeployment{})
		registry.OrDefault(&s.RollingUpdate.MaxUnavailable, intstr.FromString("25%"))
		registry.OrDefault(&s.RollingUpdate.MaxSurge, intstr.FromString("25%"))
	}
	registry.OrDefault(&obj.Spec.RevisionHistoryLimit, int32(10))
	registry.OrDefault(&obj.Spec.ProgressDeadlineSeconds, int32(600))
}

func deploymentColumns() []registry.Column {
	status := appsv1.DeploymentStatus{}.SwaggerDoc()
	columns := []registry.Column{
		registry.ColumnOf("Ready", "string", "Number of the pod with ready state", func(obj *appsv1.Deployment) any {
			return fmt.Sprintf("%d/%d", obj.Status.ReadyReplicas, ptr.Deref(obj.Spec.Replicas, 0))
		}),
		registry.ColumnOf("Up-to-date", "string", status["updatedReplicas"], func(obj *appsv1.Deployment) any { return int64(obj.Status.UpdatedReplicas) }),
		registry.ColumnOf("Available", "string", status["availableReplicas"], func(obj *appsv1.Deployment) any { return int64(obj.Status.AvailableReplicas) }),
		registry.Age(),
	}
	return append(columns, workload.ContainerColumns(appsv1.DeploymentSpec{}.SwaggerDoc(),
		func(obj *appsv1.Deployment) []corev1.Container { return obj.Spec.Template.Spec.Containers },
		func(obj *appsv1.Deployment) *metav1.LabelSelector { return obj.Spec.Selector },
	)...)
}
