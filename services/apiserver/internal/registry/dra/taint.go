package dra

import (
	"time"

	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

var taintEffects = []resourcev1.DeviceTaintEffect{
	resourcev1.DeviceTaintEffectNoExecute, resourcev1.DeviceTaintEffectNoSchedule, resourcev1.DeviceTaintEffectNone,
}

// DeviceTaintRule defines the DeviceTaintRule kind.
func DeviceTaintRule() *registry.Kind {
	type rule = *resourcev1.DeviceTaintRule
	doc := resourcev1.DeviceTaint{}.SwaggerDoc()
	return registry.Define(resourcev1.SchemeGroupVersion, &resourcev1.DeviceTaintRuleList{}, registry.Definition[rule]{
		Status: true, StatusResetFields: []string{"metadata", "spec"}, Generation: true, RequireResourceVersion: true,

		Default: func(obj rule) { defaultTaint(&obj.Spec.Taint) },
		PrepareUpdate: func(obj, old rule) {
			// Tolerations count their seconds from timeAdded, so a new effect restarts the time.
			if taint, was := &obj.Spec.Taint, &old.Spec.Taint; taint.Effect != was.Effect && taint.TimeAdded.Equal(was.TimeAdded) {
				taint.TimeAdded = nil
				defaultTaint(taint)
			}
		},
		PrepareStatusUpdate: keepMetadata[rule],

		Validate: func(obj rule) field.ErrorList { return validateTaintRule(&obj.Spec, field.NewPath("spec")) },
		ValidateStatusUpdate: func(obj, _ rule) field.ErrorList {
			return validateConditions(obj.Status.Conditions, resourcev1.DeviceTaintRuleStatusMaxConditions, field.NewPath("status", "conditions"))
		},

		Columns: []registry.Column{
			registry.ColumnOf("Key", "string", doc["key"], func(obj rule) any { return obj.Spec.Taint.Key }),
			registry.ColumnOf("Value", "string", doc["value"], func(obj rule) any { return obj.Spec.Taint.Value }),
			registry.ColumnOf("Effect", "string", doc["effect"], func(obj rule) any { return string(obj.Spec.Taint.Effect) }),
			{Name: "TimeAdded", Type: "string", Description: doc["timeAdded"], Value: func(obj registry.Object, now time.Time) any {
				if added := obj.(rule).Spec.Taint.TimeAdded; added != nil {
					return registry.Since(added.Time, now)
				}
				return ""
			}},
			registry.Age(),
		},
	})
}

func validateTaintRule(spec *resourcev1.DeviceTaintRuleSpec, path *field.Path) field.ErrorList {
	errs := supportedfields.Check(spec, taintRuleFields, path)
	if s, path := spec.DeviceSelector, path.Child("deviceSelector"); s != nil {
		if s.Driver != nil {
			errs = append(errs, validateDriver(*s.Driver, path.Child("driver"))...)
		}
		if s.Pool != nil {
			errs = append(errs, validatePool(*s.Pool, path.Child("pool"))...)
		}
		if s.Device != nil {
			errs = append(errs, validateLabel(*s.Device, path.Child("device"))...)
		}
	}
	return append(errs, validateTaint(spec.Taint, path.Child("taint"))...)
}

func defaultTaint(taint *resourcev1.DeviceTaint) {
	registry.OrDefault(&taint.TimeAdded, metav1.NewTime(time.Now().Truncate(time.Second)))
}

func validateTaint(taint resourcev1.DeviceTaint, path *field.Path) field.ErrorList {
	errs := metav1validation.ValidateLabelName(taint.Key, path.Child("key"))
	errs = append(errs, validators.Invalid(path.Child("value"), taint.Value, content.IsLabelValue(taint.Value))...)
	return append(errs, validators.OneOf(path.Child("effect"), taint.Effect, taintEffects...)...)
}

func defaultTolerations(list []resourcev1.DeviceToleration) {
	for i := range list {
		registry.OrValue(&list[i].Operator, resourcev1.DeviceTolerationOpEqual)
	}
}

func validateToleration(t resourcev1.DeviceToleration, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if t.Key != "" {
		errs = metav1validation.ValidateLabelName(t.Key, path.Child("key"))
	}
	errs = append(errs, validators.OneOf(path.Child("operator"), t.Operator, resourcev1.DeviceTolerationOpEqual, resourcev1.DeviceTolerationOpExists)...)
	if t.Operator == resourcev1.DeviceTolerationOpExists && t.Value != "" {
		errs = append(errs, field.Invalid(path.Child("value"), t.Value, "must be empty for operator `Exists`"))
	} else {
		errs = append(errs, validators.Invalid(path.Child("value"), t.Value, content.IsLabelValue(t.Value))...)
	}
	if t.Effect != "" {
		errs = append(errs, validators.Among(path.Child("effect"), t.Effect, taintEffects...)...)
	}
	return errs
}
