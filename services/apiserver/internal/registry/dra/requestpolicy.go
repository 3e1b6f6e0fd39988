package dra

import (
	"fmt"
	"math"
	"slices"

	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// validValuesMax limits the values that a request policy can list.
const validValuesMax = 10

// validateRequestPolicy checks the amounts in which a capacity can be consumed.
func validateRequestPolicy(c resourcev1.DeviceCapacity, shared bool, path *field.Path) field.ErrorList {
	switch p := c.RequestPolicy; {
	case p == nil:
	case !shared:
		return field.ErrorList{field.Forbidden(path, "allowMultipleAllocations must be true")}
	case len(p.ValidValues) > 0 && p.ValidRange != nil:
		return field.ErrorList{field.Forbidden(path, `exactly one policy can be specified, cannot specify "validValues" and "validRange" at the same time`)}
	case len(p.ValidValues) > 0 && p.Default == nil:
		return field.ErrorList{field.Required(path.Child("default"), "required when validValues is defined")}
	case len(p.ValidValues) > 0:
		return validateValidValues(p, c.Value, path.Child("validValues"))
	case p.ValidRange == nil:
	case p.Default == nil:
		return field.ErrorList{field.Required(path.Child("default"), "required when validRange is defined")}
	case p.ValidRange.Min == nil:
		return field.ErrorList{field.Required(path.Child("validRange", "min"), "required when validRange is defined")}
	default:
		path = path.Child("validRange")
		return append(validateBounds(p, c.Value, path), validateStep(p, c.Value, path)...)
	}
	return nil
}

func validateValidValues(p *resourcev1.CapacityRequestPolicy, capacity resource.Quantity, path *field.Path) field.ErrorList {
	values := p.ValidValues
	if len(values) > validValuesMax {
		return field.ErrorList{field.TooMany(path, len(values), validValuesMax)}
	}
	var errs field.ErrorList
	for i, v := range values {
		if i > 0 && v.Cmp(values[i-1]) < 0 {
			errs = append(errs, field.Invalid(path.Index(i), v.String(), "values must be sorted in ascending order"))
		}
		if i > 0 && v.Equal(values[i-1]) {
			errs = append(errs, field.Duplicate(path.Index(i), v.String()))
		}
		if v.Cmp(capacity) > 0 {
			errs = append(errs, field.Invalid(path.Index(i), v.String(), "option is larger than capacity value: "+capacity.String()))
		}
	}
	if !slices.ContainsFunc(values, p.Default.Equal) {
		errs = append(errs, field.Invalid(path, p.Default.String(), "default value is not valid according to the requestPolicy"))
	}
	return errs
}

func validateBounds(p *resourcev1.CapacityRequestPolicy, capacity resource.Quantity, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	// reject reports value if it is on the given side (-1 or 1) of bound. Either may be nil.
	reject := func(name string, value *resource.Quantity, side int, bound *resource.Quantity, text string) {
		if value != nil && bound != nil && value.Cmp(*bound) == side {
			errs = append(errs, field.Invalid(path.Child(name), value.String(), text+": "+bound.String()))
		}
	}
	r := p.ValidRange
	reject("min", r.Min, 1, &capacity, "min is larger than capacity value")
	reject("default", p.Default, -1, r.Min, "default is less than min")
	reject("max", r.Min, 1, r.Max, "min is larger than max")
	reject("max", r.Max, 1, &capacity, "max is larger than capacity value")
	reject("default", p.Default, 1, r.Max, "default is more than max")
	return errs
}

// validateStep checks that the default and the maximum are a whole number of steps above the minimum.
func validateStep(p *resourcev1.CapacityRequestPolicy, capacity resource.Quantity, path *field.Path) field.ErrorList {
	r, at := p.ValidRange, path.Child("step")
	if r.Step != nil && r.Step.Sign() <= 0 {
		return field.ErrorList{field.Invalid(at, r.Step.String(), "must be greater than zero")}
	}
	scale, errs := scaleOf(p, path)
	if len(errs) > 0 || r.Step == nil {
		return errs
	}
	first := r.Min.DeepCopy()
	first.Add(*r.Step)
	if first.Cmp(capacity) > 0 {
		errs = append(errs, field.Invalid(at, r.Step.String(), fmt.Sprintf("one step %s is larger than capacity value: %s", &first, &capacity)))
	}
	for _, q := range []*resource.Quantity{p.Default, r.Max} {
		if q != nil && (q.ScaledValue(scale)-r.Min.ScaledValue(scale))%r.Step.ScaledValue(scale) != 0 {
			errs = append(errs, field.Invalid(at, q.String(), fmt.Sprintf("value is not a multiple of a given step (%s) from (%s)", r.Step, r.Min)))
		}
	}
	return errs
}

// scaleOf returns the unit in which the allocator computes with a range: thousandths if any value has a
// fraction, and otherwise ones. Each value must be an int64 in that unit.
func scaleOf(p *resourcev1.CapacityRequestPolicy, path *field.Path) (resource.Scale, field.ErrorList) {
	names, values := []string{"default", "min", "max", "step"}, []*resource.Quantity{p.Default, p.ValidRange.Min, p.ValidRange.Max, p.ValidRange.Step}
	var scale resource.Scale
	if slices.ContainsFunc(values, func(q *resource.Quantity) bool { return q != nil && !new(q.DeepCopy()).RoundUp(0) }) {
		scale = resource.Milli
	}
	var errs field.ErrorList
	for i, q := range values {
		switch at := path.Child(names[i]); {
		case q == nil:
		case scale == resource.Milli:
			if q.Cmp(*resource.NewMilliQuantity(q.MilliValue(), q.Format)) != 0 {
				errs = append(errs, field.Invalid(at, q.String(), "value cannot be represented as a milli value"))
			}
		case p.ValidRange.Step == nil:
		case q.Sign() < 0:
			errs = append(errs, field.Invalid(at, q.String(), apivalidation.IsNegativeErrorMsg))
		case q.CmpInt64(math.MaxInt64) > 0:
			errs = append(errs, field.Invalid(at, q.String(), "must not be larger than 9223372036854775807"))
		}
	}
	return scale, errs
}
