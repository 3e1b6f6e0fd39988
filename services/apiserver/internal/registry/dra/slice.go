package dra

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
)

// ResourceSlice defines the ResourceSlice kind.
func ResourceSlice() *registry.Kind {
	type slice = *resourcev1.ResourceSlice
	doc, path := resourcev1.ResourceSliceSpec{}.SwaggerDoc(), field.NewPath("spec")
	return registry.Define(resourcev1.SchemeGroupVersion, &resourcev1.ResourceSliceList{}, registry.Definition[slice]{
		Generation: true,

		Default: func(obj slice) {
			for _, device := range obj.Spec.Devices {
				for i := range device.Taints {
					defaultTaint(&device.Taints[i])
				}
			}
		},
		Validate: func(obj slice) field.ErrorList { return validateSlice(&obj.Spec, path) },
		ValidateUpdate: func(obj, old slice) field.ErrorList {
			return slices.Concat(
				apivalidation.ValidateImmutableField(obj.Spec.Pool.Name, old.Spec.Pool.Name, path.Child("pool", "name")),
				apivalidation.ValidateImmutableField(obj.Spec.Driver, old.Spec.Driver, path.Child("driver")),
				apivalidation.ValidateImmutableField(obj.Spec.NodeName, old.Spec.NodeName, path.Child("nodeName")))
		},
		Warnings: func(obj slice) []string {
			if obj.Spec.Driver == strings.ToLower(obj.Spec.Driver) {
				return nil
			}
			return []string{fmt.Sprintf("spec.driver: driver names should be lowercase; %q contains uppercase characters", obj.Spec.Driver)}
		},

		Fields: func(obj slice) fields.Set {
			return fields.Set{
				resourcev1.ResourceSliceSelectorNodeName: ptr.Deref(obj.Spec.NodeName, ""),
				resourcev1.ResourceSliceSelectorDriver:   obj.Spec.Driver,
				resourcev1.ResourceSliceSelectorPoolName: obj.Spec.Pool.Name,
			}
		},
		PlainFields: []string{resourcev1.ResourceSliceSelectorDriver, resourcev1.ResourceSliceSelectorPoolName},
		// A driver on each node watches that node's slices.
		Indexed: []string{resourcev1.ResourceSliceSelectorNodeName},

		Columns: []registry.Column{
			registry.ColumnOf("Node", "string", doc["nodeName"], func(obj slice) any { return ptr.Deref(obj.Spec.NodeName, "") }),
			registry.ColumnOf("Driver", "string", doc["driver"], func(obj slice) any { return obj.Spec.Driver }),
			registry.ColumnOf("Pool", "string", resourcev1.ResourcePool{}.SwaggerDoc()["name"], func(obj slice) any { return obj.Spec.Pool.Name }),
			registry.Age(),
		},
	})
}

func validateSlice(spec *resourcev1.ResourceSliceSpec, path *field.Path) field.ErrorList {
	errs := slices.Concat(
		supportedfields.Check(spec, sliceFields, path),
		validateDriver(spec.Driver, path.Child("driver")),
		validatePool(spec.Pool.Name, path.Child("pool", "name")))
	if n := spec.Pool.ResourceSliceCount; n <= 0 {
		errs = append(errs, field.Invalid(path.Child("pool", "resourceSliceCount"), n, "must be greater than zero"))
	}
	if n := spec.Pool.Generation; n < 0 {
		errs = append(errs, field.Invalid(path.Child("pool", "generation"), n, "must be greater than or equal to zero"))
	}
	const oneOf = "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required"
	errs = append(errs, nodeSelection{spec.NodeName, spec.NodeSelector, spec.AllNodes, spec.PerDeviceNodeSelection}.validate(oneOf, oneOf+", but multiple fields are set", path)...)
	if s := spec.NodeSelector; s != nil && len(s.NodeSelectorTerms) != 1 {
		errs = append(errs, field.Invalid(path.Child("nodeSelector", "nodeSelectorTerms"), s.NodeSelectorTerms, "must have exactly one node selector term"))
	}
	if len(spec.SharedCounters) > 0 && len(spec.Devices) > 0 {
		errs = append(errs, field.Invalid(path, "", "only one of `sharedCounters` or `devices` is allowed"))
	}
	limit := resourcev1.ResourceSliceMaxDevices
	if slices.ContainsFunc(spec.Devices, func(d resourcev1.Device) bool { return len(d.Taints) > 0 || len(d.ConsumesCounters) > 0 }) {
		limit = resourcev1.ResourceSliceMaxDevicesWithAdvancedFeatures
	}
	errs = append(errs, validateSet(spec.Devices, limit, path.Child("devices"), func(d resourcev1.Device) string { return d.Name },
		func(d resourcev1.Device, path *field.Path) field.ErrorList {
			return append(validateDevice(&d, path), validateDeviceNodes(&d, ptr.Deref(spec.PerDeviceNodeSelection, false), path)...)
		})...)
	return append(errs, validateSet(spec.SharedCounters, resourcev1.ResourceSliceMaxCounterSets, path.Child("sharedCounters"),
		func(s resourcev1.CounterSet) string { return s.Name },
		func(s resourcev1.CounterSet, path *field.Path) field.ErrorList {
			return validateCounters(s.Name, path.Child("name"), s.Counters, resourcev1.ResourceSliceMaxCountersPerCounterSet, path.Child("counters"))
		})...)
}

// nodeSelection holds the alternative ways in which a slice or a device names its nodes.
type nodeSelection struct {
	name           *string
	selector       *corev1.NodeSelector
	all, perDevice *bool
}

// validate requires exactly one alternative. none and several are the messages for the other cases.
func (s nodeSelection) validate(none, several string, path *field.Path) field.ErrorList {
	var set []string
	var errs field.ErrorList
	if s.name != nil && *s.name == "" {
		errs = append(errs, field.Invalid(path.Child("nodeName"), "", "must be either unset or set to a non-empty string"))
	} else if s.name != nil {
		set, errs = append(set, "`nodeName`"), validateSubdomain(*s.name, path.Child("nodeName"))
	}
	if s.selector != nil {
		set, errs = append(set, "`nodeSelector`"), append(errs, validateNodeSelector(s.selector, path.Child("nodeSelector"))...)
	}
	flag := func(name string, value *bool) {
		if value != nil && *value {
			set = append(set, "`"+name+"`")
		} else if value != nil {
			errs = append(errs, field.Invalid(path.Child(name), false, "must be either unset or set to true"))
		}
	}
	flag("allNodes", s.all)
	flag("perDeviceNodeSelection", s.perDevice)
	switch {
	case len(set) == 0:
		errs = append(errs, field.Required(path, none))
	case len(set) > 1:
		errs = append(errs, field.Invalid(path, "{"+strings.Join(set, ", ")+"}", several))
	}
	return errs
}

func validateDeviceNodes(d *resourcev1.Device, perDevice bool, path *field.Path) field.ErrorList {
	const (
		enabled = "`perDeviceNodeSelection` is set to true in the ResourceSlice spec"
		oneOf   = "exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when " + enabled
	)
	s := nodeSelection{name: d.NodeName, selector: d.NodeSelector, all: d.AllNodes}
	if perDevice {
		return s.validate(oneOf, oneOf, path)
	}
	if s != (nodeSelection{}) {
		return field.ErrorList{field.Invalid(path, nil, "`nodeName`, `nodeSelector` and `allNodes` can only be set if "+enabled)}
	}
	return nil
}
