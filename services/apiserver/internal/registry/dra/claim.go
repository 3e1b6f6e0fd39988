package dra

import (
	"slices"
	"strings"

	resourcev1 "k8s.io/api/resource/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// adminAccess is the admission plugin that restricts admin access to labelled namespaces.
const adminAccess = "DRAAdminAccess"

// ResourceClaim defines the ResourceClaim kind. Package auth checks the permissions for each part of the status.
func ResourceClaim() *registry.Kind {
	type claim = *resourcev1.ResourceClaim
	path := field.NewPath("spec")
	k := registry.Define(resourcev1.SchemeGroupVersion, &resourcev1.ResourceClaimList{}, registry.Definition[claim]{
		Namespaced: true, Status: true, StatusResetFields: []string{"metadata", "spec"}, Admission: []string{adminAccess},

		Default: func(obj claim) {
			defaultClaim(&obj.Spec)
			if a := obj.Status.Allocation; a != nil {
				for _, result := range a.Devices.Results {
					defaultTolerations(result.Tolerations)
				}
			}
		},
		PrepareStatusUpdate: func(obj, old claim) {
			keepMetadata(obj, old)
			dropDeallocated(&obj.Status, &old.Status)
		},

		ValidateCreate: func(obj claim) field.ErrorList { return validateClaim(&obj.Spec, path) },
		ValidateUpdate: func(obj, old claim) field.ErrorList {
			return apivalidation.ValidateImmutableField(obj.Spec, old.Spec, path)
		},
		ValidateStatusUpdate: validateClaimStatus,

		Columns: []registry.Column{
			registry.ColumnOf("State", "string", "Whether the claim is pending, allocated, reserved or deleted.", claimState),
			registry.Age(),
		},
	})
	status, _ := k.Subresource("status")
	status.Admission = k.Admission
	return k
}

func claimState(obj *resourcev1.ResourceClaim) any {
	var states []string
	if obj.DeletionTimestamp != nil {
		states = append(states, "deleted")
	}
	if obj.Status.Allocation != nil {
		states = append(states, "allocated")
		if len(obj.Status.ReservedFor) > 0 {
			states = append(states, "reserved")
		}
	}
	if len(states) == 0 {
		return "pending"
	}
	return strings.Join(states, ",")
}

// ResourceClaimTemplate defines the ResourceClaimTemplate kind.
func ResourceClaimTemplate() *registry.Kind {
	type template = *resourcev1.ResourceClaimTemplate
	path := field.NewPath("spec")
	return registry.Define(resourcev1.SchemeGroupVersion, &resourcev1.ResourceClaimTemplateList{}, registry.Definition[template]{
		Namespaced: true, Admission: []string{adminAccess},

		Default: func(obj template) { defaultClaim(&obj.Spec.Spec) },
		ValidateCreate: func(obj template) field.ErrorList {
			return append(validateTemplateMetadata(obj.Spec.ObjectMeta, path.Child("metadata")), validateClaim(&obj.Spec.Spec, path.Child("spec"))...)
		},
		ValidateUpdate: func(obj, old template) field.ErrorList {
			return apivalidation.ValidateImmutableField(obj.Spec, old.Spec, path)
		},
	})
}

func validateTemplateMetadata(meta metav1.ObjectMeta, path *field.Path) field.ErrorList {
	errs := slices.Concat(
		apivalidation.ValidateAnnotations(meta.Annotations, path.Child("annotations")),
		metav1validation.ValidateLabels(meta.Labels, path.Child("labels")))
	meta.Labels, meta.Annotations = nil, nil
	if !validators.Equal(meta, metav1.ObjectMeta{}) {
		errs = append(errs, field.Forbidden(path, "only labels and annotations can be set"))
	}
	return errs
}

func defaultClaim(spec *resourcev1.ResourceClaimSpec) {
	for _, request := range spec.Devices.Requests {
		if r := request.Exactly; r != nil {
			defaultRequest(&r.AllocationMode, &r.Count, r.Tolerations)
		}
		for i := range request.FirstAvailable {
			r := &request.FirstAvailable[i]
			defaultRequest(&r.AllocationMode, &r.Count, r.Tolerations)
		}
	}
}

func defaultRequest(mode *resourcev1.DeviceAllocationMode, count *int64, tolerations []resourcev1.DeviceToleration) {
	registry.OrValue(mode, resourcev1.DeviceAllocationModeExactCount)
	if *mode == resourcev1.DeviceAllocationModeExactCount {
		registry.OrValue(count, 1)
	}
	defaultTolerations(tolerations)
}
