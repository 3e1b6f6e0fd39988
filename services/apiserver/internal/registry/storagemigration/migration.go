// Package storagemigration defines StorageVersionMigration, which requests that stored objects be rewritten.
package storagemigration

import (
	storagemigrationv1 "k8s.io/api/storagemigration/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// StorageVersionMigration defines the StorageVersionMigration kind.
func StorageVersionMigration() *registry.Kind {
	return registry.Define(storagemigrationv1.SchemeGroupVersion, &storagemigrationv1.StorageVersionMigrationList{}, registry.Definition[*storagemigrationv1.StorageVersionMigration]{
		RequireResourceVersion: true,
		Status:                 true, StatusResetFields: []string{"metadata", "spec"},
		PrepareStatusUpdate: func(obj, old *storagemigrationv1.StorageVersionMigration) {
			obj.Labels, obj.Annotations, obj.Finalizers, obj.OwnerReferences = old.Labels, old.Annotations, old.Finalizers, old.OwnerReferences
		},

		Validate: validate,
		ValidateUpdate: func(obj, old *storagemigrationv1.StorageVersionMigration) field.ErrorList {
			return apivalidation.ValidateImmutableField(obj.Spec, old.Spec, field.NewPath("spec"))
		},
		ValidateStatusUpdate: validateStatus,

		Columns: []registry.Column{
			registry.ColumnOf("Resource", "string", "GroupResource to migrate", func(obj *storagemigrationv1.StorageVersionMigration) any {
				return obj.Spec.Resource.String()
			}),
			registry.ColumnOf("Status", "string", "Status of the migration", func(obj *storagemigrationv1.StorageVersionMigration) any { return state(obj) }),
		},
	})
}

// state returns the most advanced condition that is True.
func state(obj *storagemigrationv1.StorageVersionMigration) string {
	out := "Unknown"
	for _, t := range []storagemigrationv1.MigrationConditionType{
		storagemigrationv1.MigrationRunning, storagemigrationv1.MigrationFailed, storagemigrationv1.MigrationSucceeded,
	} {
		if hasCondition(obj, t) {
			out = string(t)
		}
	}
	return out
}

func hasCondition(obj *storagemigrationv1.StorageVersionMigration, t storagemigrationv1.MigrationConditionType) bool {
	return meta.IsStatusConditionTrue(obj.Status.Conditions, string(t))
}

func validate(obj *storagemigrationv1.StorageVersionMigration) field.ErrorList {
	of, path := obj.Spec.Resource, field.NewPath("spec", "resource")
	var errs field.ErrorList
	if of.Resource == "" {
		errs = append(errs, field.Required(path.Child("resource"), "resource is required to be set"))
	} else {
		errs = append(errs, validators.Invalid(path.Child("resource"), of.Resource, validation.IsDNS1035Label(of.Resource))...)
	}
	if of.Group != "" {
		errs = append(errs, validators.Invalid(path.Child("group"), of.Group, validation.IsDNS1123Subdomain(of.Group))...)
	}
	return errs
}

func validateStatus(obj, old *storagemigrationv1.StorageVersionMigration) field.ErrorList {
	path, now := field.NewPath("status"), obj.Status
	at, conditions := path.Child("resourceVersion"), path.Child("conditions")
	var errs field.ErrorList
	if now.ResourceVersion != "" {
		if _, err := resourceversion.CompareResourceVersion(now.ResourceVersion, now.ResourceVersion); err != nil {
			errs = append(errs, field.Invalid(at, now.ResourceVersion, err.Error()))
		}
	}
	errs = append(errs, metav1validation.ValidateConditions(now.Conditions, conditions)...)
	if was := old.Status.ResourceVersion; was != "" && was != now.ResourceVersion {
		errs = append(errs, field.Invalid(at, now.ResourceVersion, "field is immutable"))
	}
	succeeded, failed := hasCondition(obj, storagemigrationv1.MigrationSucceeded), hasCondition(obj, storagemigrationv1.MigrationFailed)
	if succeeded && failed {
		errs = append(errs, field.Invalid(conditions, now.Conditions, "Both success and failed conditions cannot be true at the same time"))
	}
	if !succeeded && hasCondition(old, storagemigrationv1.MigrationSucceeded) {
		errs = append(errs, field.Invalid(conditions, now.Conditions, "Success condition cannot be set to false once it is true"))
	}
	if !failed && hasCondition(old, storagemigrationv1.MigrationFailed) {
		errs = append(errs, field.Invalid(conditions, now.Conditions, "Failed condition cannot be set to false once it is true"))
	}
	return errs
}
