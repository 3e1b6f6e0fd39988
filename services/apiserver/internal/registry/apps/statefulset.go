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
	"github.com/musterhq/muster/services/apiserver/internal/registry/pvcspec"
	"github.com/musterhq/muster/services/apiserver/internal/registry/storage"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
	"github.com/musterhq/muster/services/apiserver/internal/registry/workload"
)

// StatefulSet defines the StatefulSet kind.
func StatefulSet() *registry.Kind {
	return registry.Define(appsv1.SchemeGroupVersion, &appsv1.StatefulSetList{}, registry.Definition[*appsv1.StatefulSet]{
		ShortNames: []string{"sts"}, Categories: []string{"all"}, Namespaced: true,
		Status: true, Generation: true,

		Template: func(obj *appsv1.StatefulSet) *corev1.PodTemplateSpec { return &obj.Spec.Template },

		Default: defaultStatefulSet,
		AfterApply: func(obj *appsv1.StatefulSet, names func(...string) bool) { // as with Deployments
			s, one := &obj.Spec.UpdateStrategy, intstr.FromInt32(1)
			if r := s.RollingUpdate; r != nil && s.Type == appsv1.OnDeleteStatefulSetStrategyType && !names("spec", "updateStrategy", "rollingUpdate") &&
				ptr.Deref(r.Partition, 0) == 0 && ptr.Deref(r.MaxUnavailable, one) == one {
				s.RollingUpdate = nil
			}
		},
		PrepareCreate: prepareClaimTemplates,
		PrepareUpdate: keepClaimTemplates,

		Validate:             validateStatefulSet,
		ValidateCreate:       validateStatefulSetCreate,
		ValidateUpdate:       validateStatefulSetUpdate,
		ValidateStatusUpdate: validateStatefulSetStatus,
		Warnings:             statefulSetWarnings,

		Columns: append([]registry.Column{
			registry.ColumnOf("Ready", "string", "Number of the pod with ready state", func(obj *appsv1.StatefulSet) any {
				return fmt.Sprintf("%d/%d", obj.Status.ReadyReplicas, ptr.Deref(obj.Spec.Replicas, 0))
			}),
			registry.Age(),
		}, workload.ImageColumns(func(obj *appsv1.StatefulSet) []corev1.Container { return obj.Spec.Template.Spec.Containers })...),
		Subresources: []registry.Subresource{registry.ScaleOf(func(obj *appsv1.StatefulSet) registry.Scaled {
			return registry.Scaled{Spec: &obj.Spec.Replicas, Status: obj.Status.Replicas, Selector: obj.Spec.Selector}
		})},
	})
}

func defaultStatefulSet(obj *appsv1.StatefulSet) {
	spec := &obj.Spec
	podspec.Default(&spec.Template.Spec)
	registry.OrValue(&spec.PodManagementPolicy, appsv1.OrderedReadyPodManagement)
	if spec.UpdateStrategy.Type == "" {
		spec.UpdateStrategy.Type = appsv1.RollingUpdateStatefulSetStrategyType
		registry.OrDefault(&spec.UpdateStrategy.RollingUpdate, appsv1.RollingUpdateStatefulSetStrategy{})
	}
	if r := spec.UpdateStrategy.RollingUpdate; r != nil && spec.UpdateStrategy.Type == appsv1.RollingUpdateStatefulSetStrategyType {
		registry.OrDefault(&r.Partition, 0)
		registry.OrDefault(&r.MaxUnavailable, intstr.FromInt32(1))
	}
	registry.OrDefault(&spec.PersistentVolumeClaimRetentionPolicy, appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{})
	registry.OrValue(&spec.PersistentVolumeClaimRetentionPolicy.WhenDeleted, appsv1.RetainPersistentVolumeClaimRetentionPolicyType)
	registry.OrValue(&spec.PersistentVolumeClaimRetentionPolicy.WhenScaled, appsv1.RetainPersistentVolumeClaimRetentionPolicyType)
	registry.OrDefault(&spec.Replicas, 1)
	registry.OrDefault(&spec.RevisionHistoryLimit, 10)
	registry.SetNestedTypes(obj)
}

// claimPath returns the path of a PVC template's spec.
func claimPath(i int) *field.Path {
	return field.NewPath("spec", "volumeClaimTemplates").Index(i).Child("spec")
}

func statefulSetWarnings(obj *appsv1.StatefulSet) []string {
	spec := &obj.Spec
	list := workload.Warnings(obj.Name, &spec.Template)
	if spec.Template.Spec.Hostname != "" || spec.Template.Spec.Subdomain != "" {
		list = append(list, "spec.template.spec: hostname and subdomain are ignored; each pod's hostname is its name, and its subdomain is spec.serviceName")
	}
	for i := range spec.VolumeClaimTemplates {
		list = append(list, pvcspec.Warnings(&spec.VolumeClaimTemplates[i].Spec, field.NewPath("spec", "volumeClaimTemplates").Index(i))...)
	}
	if ptr.Deref(spec.RevisionHistoryLimit, 0) < 0 {
		list = append(list, "spec.revisionHistoryLimit: a negative value retains all historical revisions; a value >= 0 is recommended")
	}
	return list
}

// prepareClaimTemplates defaults the claim templates of a new StatefulSet. It is not part of Default,
// which would make an update the manager of templates that were stored without defaults.
// Client-side kubectl apply compares the list as a whole and would report a change on every run,
// so its templates stay as written. PersistentVolumeClaims get the defaults in any case.
func prepareClaimTemplates(obj *appsv1.StatefulSet) {
	if !metav1.HasAnnotation(obj.ObjectMeta, corev1.LastAppliedConfigAnnotation) {
		defaultClaimTemplates(obj)
	}
}

// defaultClaimTemplates sets the defaults of the PVC templates.
func defaultClaimTemplates(obj *appsv1.StatefulSet) {
	for i := range obj.Spec.VolumeClaimTemplates {
		storage.DefaultClaim(&obj.Spec.VolumeClaimTemplates[i])
	}
}

// keepClaimTemplates keeps the stored PVC templates, which are immutable, if the update differs only in
// defaults.
func keepClaimTemplates(obj, old *appsv1.StatefulSet) {
	if validators.Equal(obj.Spec.VolumeClaimTemplates, old.Spec.VolumeClaimTemplates) {
		return
	}
	now, before := obj.DeepCopy(), old.DeepCopy()
	defaultClaimTemplates(now)
	defaultClaimTemplates(before)
	if validators.Equal(now.Spec.VolumeClaimTemplates, before.Spec.VolumeClaimTemplates) {
		obj.Spec.VolumeClaimTemplates = old.Spec.VolumeClaimTemplates
	}
}
