package scheduling

import (
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/api/validation/path"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
)

var workloadFields = supportedfields.Fields(append([]string{
	"controllerRef.apiGroup", "controllerRef.kind", "controllerRef.name", "podGroupTemplates.name",
}, supportedfields.Below("podGroupTemplates", groupFields)...)...)

// Workload defines the Workload kind.
func Workload() *registry.Kind {
	return registry.Define(schedulingv1beta1.SchemeGroupVersion, &schedulingv1beta1.WorkloadList{}, registry.Definition[*schedulingv1beta1.Workload]{
		Namespaced: true, RequireResourceVersion: true,

		Validate: validateWorkload,
		ValidateUpdate: func(obj, old *schedulingv1beta1.Workload) field.ErrorList {
			at := field.NewPath("spec")
			errs := validateImmutable(at.Child("controllerRef"), obj.Spec.ControllerRef, old.Spec.ControllerRef)
			at = at.Child("podGroupTemplates")
			before := map[string]*schedulingv1beta1.PodGroupTemplate{}
			for i := range old.Spec.PodGroupTemplates {
				before[old.Spec.PodGroupTemplates[i].Name] = &old.Spec.PodGroupTemplates[i]
			}
			for i := range obj.Spec.PodGroupTemplates {
				t := &obj.Spec.PodGroupTemplates[i]
				was := before[t.Name]
				delete(before, t.Name)
				if was == nil {
					errs = append(errs, field.Forbidden(at.Index(i), "item may not be added"))
					continue
				}
				errs = append(errs, rulesOfTemplate(t).validateUpdate(rulesOfTemplate(was), at.Index(i))...)
			}
			for range before {
				errs = append(errs, field.Forbidden(at, "item may not be removed"))
			}
			return errs
		},

		Columns: []registry.Column{registry.Age()},
	})
}

func validateWorkload(obj *schedulingv1beta1.Workload) field.ErrorList {
	at := field.NewPath("spec")
	errs := supportedfields.Check(&obj.Spec, workloadFields, at)
	if ref := obj.Spec.ControllerRef; ref != nil {
		segment := func(name string) []string { return path.IsValidPathSegmentName(name) }
		errs = append(errs, validateName(ref.Kind, at.Child("controllerRef", "kind"), segment)...)
		errs = append(errs, validateName(ref.Name, at.Child("controllerRef", "name"), segment)...)
		if ref.APIGroup != "" {
			errs = append(errs, validateName(ref.APIGroup, at.Child("controllerRef", "apiGroup"), validation.IsDNS1123Subdomain)...)
		}
	}
	at = at.Child("podGroupTemplates")
	switch n := len(obj.Spec.PodGroupTemplates); {
	case n == 0 && len(errs) == 0:
		return append(errs, field.Required(at, "must have at least one template"))
	case n > schedulingv1beta1.WorkloadMaxPodGroupTemplates:
		return append(errs, field.TooMany(at, n, schedulingv1beta1.WorkloadMaxPodGroupTemplates))
	}
	seen, differ := map[string]bool{}, false
	for i := range obj.Spec.PodGroupTemplates {
		t := &obj.Spec.PodGroupTemplates[i]
		errs = append(errs, validateName(t.Name, at.Index(i).Child("name"), validation.IsDNS1123Label)...)
		if seen[t.Name] {
			errs = append(errs, field.Duplicate(at.Index(i).Child("name"), t.Name))
		}
		seen[t.Name] = true
		errs = append(errs, rulesOfTemplate(t).validate(at.Index(i))...)
		if first := &obj.Spec.PodGroupTemplates[0]; t.PriorityClassName != first.PriorityClassName || !ptr.Equal(t.Priority, first.Priority) {
			differ = true
		}
	}
	if differ {
		errs = append(errs, field.Invalid(field.NewPath("spec"), nil, "detected multiple priority configurations"))
	}
	return errs
}
