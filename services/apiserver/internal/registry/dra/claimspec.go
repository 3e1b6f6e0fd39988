package dra

import (
	"fmt"
	"slices"
	"strings"

	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// maxSelectorBytes limits the CEL expressions of one claim. Compiling a long one can take a quarter of a
// second, here and in the scheduler, and an object has space for more than a hundred.
const maxSelectorBytes = 64 << 10

func selectorBytes(spec *resourcev1.ResourceClaimSpec) (n int) {
	count := func(selectors []resourcev1.DeviceSelector) {
		for _, s := range selectors {
			if s.CEL != nil {
				n += len(s.CEL.Expression)
			}
		}
	}
	for _, r := range spec.Devices.Requests {
		if r.Exactly != nil {
			count(r.Exactly.Selectors)
		}
		for i := range r.FirstAvailable {
			count(r.FirstAvailable[i].Selectors)
		}
	}
	return n
}

func validateClaim(spec *resourcev1.ResourceClaimSpec, path *field.Path) field.ErrorList {
	if n := selectorBytes(spec); n > maxSelectorBytes {
		return field.ErrorList{field.Forbidden(path.Child("devices", "requests"),
			fmt.Sprintf("the CEL selectors have %d bytes in total, and the limit is %d: move shared selectors to the DeviceClass",
				n, maxSelectorBytes))}
	}
	devices, at, names := &spec.Devices, path.Child("devices"), requestNamesOf(spec)
	return slices.Concat(
		supportedfields.Check(spec, claimFields, path),
		validateSet(devices.Requests, resourcev1.DeviceRequestsMaxSize, at.Child("requests"), func(r resourcev1.DeviceRequest) string { return r.Name }, validateRequest),
		validateList(devices.Constraints, resourcev1.DeviceConstraintsMaxSize, at.Child("constraints"), names.validateConstraint),
		validateList(devices.Config, resourcev1.DeviceConfigMaxSize, at.Child("config"), func(c resourcev1.DeviceClaimConfiguration, path *field.Path) field.ErrorList {
			return append(names.validateReferences(c.Requests, path), validateConfiguration(c.DeviceConfiguration, path)...)
		}),
	)
}

func validateRequest(r resourcev1.DeviceRequest, path *field.Path) field.ErrorList {
	const oneOf = "exactly one of `exactly` or `firstAvailable` is required"
	errs := validateLabel(r.Name, path.Child("name"))
	switch e := r.Exactly; {
	case e == nil && len(r.FirstAvailable) == 0:
		return append(errs, field.Required(path, oneOf))
	case e != nil && len(r.FirstAvailable) > 0:
		return append(errs, field.Invalid(path, nil, oneOf+", but multiple fields are set"))
	case e != nil:
		return append(errs, validateWanted(resourcev1.DeviceSubRequest{
			DeviceClassName: e.DeviceClassName, Selectors: e.Selectors, AllocationMode: e.AllocationMode, Count: e.Count, Tolerations: e.Tolerations,
		}, path.Child("exactly"))...)
	}
	return append(errs, validateSet(r.FirstAvailable, resourcev1.FirstAvailableDeviceRequestMaxSize, path.Child("firstAvailable"),
		func(sub resourcev1.DeviceSubRequest) string { return sub.Name },
		func(sub resourcev1.DeviceSubRequest, path *field.Path) field.ErrorList {
			return append(validateLabel(sub.Name, path.Child("name")), validateWanted(sub, path)...)
		})...)
}

// validateWanted checks the fields that exact requests and subrequests share.
func validateWanted(r resourcev1.DeviceSubRequest, path *field.Path) field.ErrorList {
	errs := validateSubdomain(r.DeviceClassName, path.Child("deviceClassName"))
	if r.DeviceClassName == "" {
		errs = field.ErrorList{field.Required(path.Child("deviceClassName"), "")}
	}
	errs = append(errs, validateSelectors(r.Selectors, path)...)
	errs = append(errs, validators.Among(path.Child("allocationMode"), r.AllocationMode, resourcev1.DeviceAllocationModeAll, resourcev1.DeviceAllocationModeExactCount)...)
	switch {
	case r.AllocationMode == resourcev1.DeviceAllocationModeAll && r.Count != 0:
		errs = append(errs, field.Invalid(path.Child("count"), r.Count, "must not be specified when allocationMode is 'All'"))
	case r.AllocationMode == resourcev1.DeviceAllocationModeExactCount && r.Count <= 0:
		errs = append(errs, field.Invalid(path.Child("count"), r.Count, "must be greater than zero"))
	}
	return append(errs, validateList(r.Tolerations, unlimited, path.Child("tolerations"), validateToleration)...)
}

// requestNames holds the names by which a claim's requests can be referenced: REQUEST and REQUEST/SUBREQUEST.
type requestNames map[string]bool

func requestNamesOf(spec *resourcev1.ResourceClaimSpec) requestNames {
	names := requestNames{}
	for _, r := range spec.Devices.Requests {
		names[r.Name] = true
		for _, sub := range r.FirstAvailable {
			names[r.Name+"/"+sub.Name] = true
		}
	}
	return names
}

func (n requestNames) validateReference(name string, path *field.Path) field.ErrorList {
	if n[name] {
		return nil
	}
	return field.ErrorList{field.Invalid(path, name, "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'")}
}

// validateReferences checks the requests of the constraint or configuration at path.
func (n requestNames) validateReferences(names []string, path *field.Path) field.ErrorList {
	return validateSet(names, resourcev1.DeviceRequestsMaxSize, path.Child("requests"), itself, n.validateReference)
}

func (n requestNames) validateConstraint(c resourcev1.DeviceConstraint, path *field.Path) field.ErrorList {
	errs := n.validateReferences(c.Requests, path)
	if c.MatchAttribute == nil && c.DistinctAttribute == nil {
		return append(errs, field.Required(path, `exactly one of "matchAttribute" or "distinctAttribute" is required`))
	}
	return slices.Concat(errs,
		validateFullyQualifiedName(c.MatchAttribute, path.Child("matchAttribute")),
		validateFullyQualifiedName(c.DistinctAttribute, path.Child("distinctAttribute")))
}

// validateFullyQualifiedName checks an attribute's name, which may be nil.
func validateFullyQualifiedName(name *resourcev1.FullyQualifiedName, path *field.Path) field.ErrorList {
	if name == nil {
		return nil
	}
	errs := validateQualifiedName(string(*name), path)
	if !strings.Contains(string(*name), "/") {
		errs = append(errs, field.Invalid(path, *name, "a fully qualified name must be a domain and a name separated by a slash"))
	}
	return errs
}
