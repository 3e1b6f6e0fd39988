package scheduling

import (
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// groupFields are the fields of a PodGroup or its template that the scheduler supports.
var groupFields = []string{
	"schedulingPolicy.basic", "schedulingPolicy.gang.minCount", "disruptionMode.single", "disruptionMode.all", "priorityClassName", "priority",
}

var podGroupFields = supportedfields.Fields(append([]string{"workloadRef.workloadName", "workloadRef.templateName"}, groupFields...)...)

// PodGroup defines the PodGroup kind.
func PodGroup() *registry.Kind {
	return registry.Define(schedulingv1beta1.SchemeGroupVersion, &schedulingv1beta1.PodGroupList{}, registry.Definition[*schedulingv1beta1.PodGroup]{
		Namespaced: true, RequireResourceVersion: true, Status: true, StatusResetFields: []string{"metadata", "spec"}, Admission: []string{"Priority"},
		PrepareStatusUpdate: func(obj, old *schedulingv1beta1.PodGroup) {
			obj.Labels, obj.Annotations, obj.Finalizers, obj.OwnerReferences = old.Labels, old.Annotations, old.Finalizers, old.OwnerReferences
		},

		Default: func(obj *schedulingv1beta1.PodGroup) {
			if obj.Spec.DisruptionMode == nil {
				obj.Spec.DisruptionMode = &schedulingv1beta1.DisruptionMode{Single: &schedulingv1beta1.SingleDisruptionMode{}}
			}
		},
		Validate: func(obj *schedulingv1beta1.PodGroup) field.ErrorList {
			path := field.NewPath("spec")
			errs := append(supportedfields.Check(&obj.Spec, podGroupFields, path), rulesOfGroup(&obj.Spec).validate(path)...)
			if ref := obj.Spec.WorkloadRef; ref != nil {
				at := path.Child("workloadRef")
				errs = append(errs, validateName(ref.WorkloadName, at.Child("workloadName"), validation.IsDNS1123Subdomain)...)
				errs = append(errs, validateName(ref.TemplateName, at.Child("templateName"), validation.IsDNS1123Label)...)
			}
			return errs
		},
		ValidateUpdate: func(obj, old *schedulingv1beta1.PodGroup) field.ErrorList {
			path := field.NewPath("spec")
			return append(validateImmutable(path.Child("workloadRef"), obj.Spec.WorkloadRef, old.Spec.WorkloadRef), rulesOfGroup(&obj.Spec).validateUpdate(rulesOfGroup(&old.Spec), path)...)
		},
		ValidateStatusUpdate: func(obj, _ *schedulingv1beta1.PodGroup) field.ErrorList {
			path := field.NewPath("status")
			errs := metav1validation.ValidateConditions(obj.Status.Conditions, path.Child("conditions"))
			return append(errs, supportedfields.Check(&obj.Status, supportedfields.Fields("conditions"), path)...)
		},

		Columns: []registry.Column{
			registry.ColumnOf("Policy", "string", schedulingv1beta1.PodGroupSpec{}.SwaggerDoc()["schedulingPolicy"], func(obj *schedulingv1beta1.PodGroup) any {
				if obj.Spec.SchedulingPolicy.Gang != nil {
					return "Gang"
				}
				return "Basic"
			}),
			registry.ColumnOf("Workload", "string", "Name of the referenced Workload object", func(obj *schedulingv1beta1.PodGroup) any {
				if ref := obj.Spec.WorkloadRef; ref != nil {
					return ref.WorkloadName
				}
				return "<none>"
			}),
			registry.ColumnOf("Status", "string", "Status of the PodGroup", func(obj *schedulingv1beta1.PodGroup) any {
				switch c := meta.FindStatusCondition(obj.Status.Conditions, schedulingv1beta1.PodGroupInitiallyScheduled); {
				case c == nil:
					return "Pending"
				case c.Status == metav1.ConditionTrue:
					return "Scheduled"
				}
				return "Unschedulable"
			}),
			registry.Age(),
		},
	})
}

func validateName(name string, path *field.Path, rule func(string) []string) field.ErrorList {
	if name == "" {
		return field.ErrorList{field.Required(path, "")}
	}
	return validators.Invalid(path, name, rule(name))
}
