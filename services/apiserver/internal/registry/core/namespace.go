// Package core defines Namespace, ConfigMap, Secret, ServiceAccount and ComponentStatus.
package core

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// Namespace defines the Namespace kind.
func Namespace(o registry.Options) *registry.Kind {
	return registry.Define(corev1.SchemeGroupVersion, &corev1.NamespaceList{}, registry.Definition[*corev1.Namespace]{
		ShortNames: []string{"ns"}, Status: true,
		// As in Kubernetes, there is no deletecollection.
		Verbs: []string{"create", "delete", "get", "list", "patch", "update", "watch"},

		Companions: func(obj *corev1.Namespace) []registry.Companion { return defaultObjects(obj.Name, o) },
		Admission:  []string{"PodSecurity", "NamespaceBoundary"},

		Default:         defaultNamespace,
		PrepareCreate:   prepareNamespace,
		PrepareUpdate:   updateNamespace,
		PrepareDelete:   func(obj *corev1.Namespace) { obj.Status.Phase = corev1.NamespaceTerminating },
		DeletionPending: func(obj *corev1.Namespace) bool { return len(obj.Spec.Finalizers) > 0 },
		Undeletable:     protectedNamespace,

		// A generated name is not known before allocation.
		Allocate: func(obj, _ *corev1.Namespace, _ registry.AllocationSource) *field.Error {
			defaultNamespace(obj)
			return nil
		},

		Validate:             validateNamespace,
		Ratcheted:            validateNamespaceFinalizers,
		ValidateStatusUpdate: validateNamespaceStatus,
		ValidateName:         apivalidation.ValidateNamespaceName,

		Fields: func(obj *corev1.Namespace) fields.Set {
			return fields.Set{"status.phase": string(obj.Status.Phase)}
		},
		Columns: []registry.Column{
			registry.ColumnOf("Status", "string", "The status of the namespace", func(obj *corev1.Namespace) any { return string(obj.Status.Phase) }),
			registry.Age(),
		},
		Subresources: []registry.Subresource{{
			Name: "finalize", Verbs: []string{"update"}, Direct: true,
			NewObject: func() registry.Object { return &corev1.Namespace{} },
			Get:       func(obj registry.Object) (registry.Object, error) { return obj, nil },
			Apply: func(obj, sub registry.Object) error {
				obj.(*corev1.Namespace).Spec.Finalizers = slices.Clone(sub.(*corev1.Namespace).Spec.Finalizers)
				return nil
			},
		}},
	})
}

// protectedNamespace prevents the deletion of the system namespaces.
func protectedNamespace(name string) string {
	if slices.Contains([]string{metav1.NamespaceDefault, metav1.NamespaceSystem, metav1.NamespacePublic}, name) {
		return "this namespace may not be deleted"
	}
	return ""
}

func defaultNamespace(obj *corev1.Namespace) {
	registry.OrValue(&obj.Status.Phase, corev1.NamespaceActive)
	if obj.Name == "" {
		return
	}
	metav1.SetMetaDataLabel(&obj.ObjectMeta, corev1.LabelMetadataName, obj.Name)
}

func prepareNamespace(obj *corev1.Namespace) {
	obj.Status = corev1.NamespaceStatus{Phase: corev1.NamespaceActive}
	if !slices.Contains(obj.Spec.Finalizers, corev1.FinalizerKubernetes) {
		obj.Spec.Finalizers = append(obj.Spec.Finalizers, corev1.FinalizerKubernetes)
	}
}

func updateNamespace(obj, old *corev1.Namespace) {
	obj.Spec.Finalizers = old.Spec.Finalizers
}

func validateNamespace(obj *corev1.Namespace) field.ErrorList {
	var errs field.ErrorList
	path := field.NewPath("spec", "finalizers")
	for i, f := range obj.Spec.Finalizers {
		errs = append(errs, apivalidation.ValidateFinalizerName(string(f), path.Index(i))...)
	}
	return errs
}

func validateNamespaceFinalizers(obj *corev1.Namespace) field.ErrorList {
	var errs field.ErrorList
	for _, f := range obj.Spec.Finalizers {
		errs = append(errs, validators.QualifiedFinalizer(field.NewPath("spec", "finalizers"), string(f))...)
	}
	return errs
}

func validateNamespaceStatus(obj, old *corev1.Namespace) field.ErrorList {
	path := field.NewPath("status", "phase")
	switch {
	case obj.DeletionTimestamp.IsZero() && obj.Status.Phase != corev1.NamespaceActive:
		return field.ErrorList{field.Invalid(path, obj.Status.Phase, "may only be 'Active' if `deletionTimestamp` is empty")}
	case !obj.DeletionTimestamp.IsZero() && obj.Status.Phase != corev1.NamespaceTerminating:
		return field.ErrorList{field.Invalid(path, obj.Status.Phase, "may only be 'Terminating' if `deletionTimestamp` is not empty")}
	}
	return nil
}
