package service

import (
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// families are the cluster's IP families for Services. The first is the default.
type families []corev1.IPFamily

func familyOf(a netip.Addr) corev1.IPFamily {
	if a.Is6() {
		return corev1.IPv6Protocol
	}
	return corev1.IPv4Protocol
}

func otherThan(f corev1.IPFamily) corev1.IPFamily {
	if f == corev1.IPv4Protocol {
		return corev1.IPv6Protocol
	}
	return corev1.IPv4Protocol
}

// headlessWithoutSelector reports whether a Service is headless and has no selector. Its endpoints are
// managed externally, and may be of IP families that the cluster lacks.
func headlessWithoutSelector(spec *corev1.ServiceSpec) bool {
	return spec.ClusterIP == corev1.ClusterIPNone && len(spec.Selector) == 0
}

// complete defaults ipFamilies and ipFamilyPolicy as Kubernetes does. When the cluster becomes dual-stack, a
// PreferDualStack Service keeps its single family until a client changes it.
func (c families) complete(obj, old *corev1.Service) {
	spec := &obj.Spec
	if spec.Type == corev1.ServiceTypeExternalName || (old != nil && unchanged(obj, old)) {
		return
	}
	if spec.IPFamilyPolicy == nil {
		spec.IPFamilyPolicy = c.policy(spec, old)
	}
	single := *spec.IPFamilyPolicy == corev1.IPFamilyPolicySingleStack
	if single && old != nil {
		// Switching to SingleStack releases the secondary IP.
		if len(spec.ClusterIPs) > 1 && slices.Equal(spec.ClusterIPs, old.Spec.ClusterIPs) {
			spec.ClusterIPs = spec.ClusterIPs[:1]
		}
		if len(spec.IPFamilies) > 1 && slices.Equal(spec.IPFamilies, old.Spec.IPFamilies) {
			spec.IPFamilies = spec.IPFamilies[:1]
		}
	}
	if old != nil && validateRelease(obj, old) != nil {
		return // The allocator rejects it.
	}
	for i, text := range spec.ClusterIPs {
		ip, err := netip.ParseAddr(text)
		if err != nil {
			break
		}
		f := familyOf(ip)
		if i < len(spec.IPFamilies) || !slices.Contains(c, f) {
			continue
		}
		if slices.Contains(spec.IPFamilies, f) {
			return // Validation rejects two addresses of one family.
		}
		spec.IPFamilies = append(slices.Clone(spec.IPFamilies), f)
	}
	if len(spec.IPFamilies) == 0 {
		spec.IPFamilies = []corev1.IPFamily{c[0]}
	}
	if !single && len(spec.IPFamilies) == 1 && (len(c) > 1 || headlessWithoutSelector(spec)) {
		spec.IPFamilies = []corev1.IPFamily{spec.IPFamilies[0], otherThan(spec.IPFamilies[0])}
	}
}

// policy returns the default ipFamilyPolicy.
func (c families) policy(spec *corev1.ServiceSpec, old *corev1.Service) *corev1.IPFamilyPolicy {
	switch {
	case old != nil && old.Spec.IPFamilyPolicy != nil:
		return old.Spec.IPFamilyPolicy
	case headlessWithoutSelector(spec) && max(len(c), len(spec.IPFamilies)) > 1:
		return ptr.To(corev1.IPFamilyPolicyRequireDualStack)
	}
	return ptr.To(corev1.IPFamilyPolicySingleStack)
}

// unchanged reports whether an update keeps the IPs and families of a PreferDualStack Service.
func unchanged(obj, old *corev1.Service) bool {
	prefers := func(p *corev1.IPFamilyPolicy) bool { return p != nil && *p == corev1.IPFamilyPolicyPreferDualStack }
	return obj.Spec.Type == old.Spec.Type && prefers(obj.Spec.IPFamilyPolicy) && prefers(old.Spec.IPFamilyPolicy) &&
		sameClusterIPs(obj, old) && slices.Equal(obj.Spec.IPFamilies, old.Spec.IPFamilies)
}

// validateRelease rejects removing the secondary IP or family from a dual-stack Service.
func validateRelease(obj, old *corev1.Service) *field.Error {
	if ptr.Deref(obj.Spec.IPFamilyPolicy, "") == corev1.IPFamilyPolicySingleStack {
		return nil
	}
	less := func(now, was int) bool { return now > 0 && now < was }
	path := field.NewPath("spec", "ipFamilyPolicy")
	switch {
	case less(len(obj.Spec.ClusterIPs), len(old.Spec.ClusterIPs)):
		return field.Invalid(path, obj.Spec.IPFamilyPolicy, "must be 'SingleStack' to release the secondary cluster IP")
	case less(len(obj.Spec.IPFamilies), len(old.Spec.IPFamilies)):
		return field.Invalid(path, obj.Spec.IPFamilyPolicy, "must be 'SingleStack' to release the secondary IP family")
	}
	return nil
}

// validate checks ipFamilies, ipFamilyPolicy and clusterIPs.
func (c families) validate(spec *corev1.ServiceSpec, path *field.Path) field.ErrorList {
	if spec.Type == corev1.ServiceTypeExternalName {
		return nil
	}
	errs := append(c.validateFamilies(spec, path.Child("ipFamilies")), c.validatePolicy(spec, path.Child("ipFamilyPolicy"))...)
	ips := path.Child("clusterIPs")
	switch {
	case spec.ClusterIP == "" && len(spec.ClusterIPs) == 0:
		// They will be allocated.
		return errs
	case spec.ClusterIP == "":
		return append(errs, field.Invalid(ips, spec.ClusterIPs, "must be empty when `clusterIP` is not specified"))
	case len(spec.ClusterIPs) == 0:
		return append(errs, field.Required(ips, ""))
	case spec.ClusterIP != spec.ClusterIPs[0]:
		errs = append(errs, field.Invalid(ips, spec.ClusterIPs, "first value must match `clusterIP`"))
	}
	return append(errs, c.validateIPs(spec, ips)...)
}

func (c families) validateFamilies(spec *corev1.ServiceSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	for i, f := range spec.IPFamilies {
		switch {
		case f != corev1.IPv4Protocol && f != corev1.IPv6Protocol:
			errs = append(errs, field.NotSupported(path.Index(i), f, []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}))
		case slices.Contains(spec.IPFamilies[:i], f):
			errs = append(errs, field.Duplicate(path.Index(i), f))
		case !slices.Contains(c, f) && !headlessWithoutSelector(spec):
			errs = append(errs, field.Invalid(path.Index(i), f, "not configured on this cluster"))
		}
	}
	return errs
}

func (c families) validatePolicy(spec *corev1.ServiceSpec, path *field.Path) field.ErrorList {
	const both = "must be 'RequireDualStack' or 'PreferDualStack' when multiple "
	p := spec.IPFamilyPolicy
	if p == nil {
		return nil
	}
	errs := validators.OneOf(path, *p, corev1.IPFamilyPolicyPreferDualStack, corev1.IPFamilyPolicyRequireDualStack, corev1.IPFamilyPolicySingleStack)
	switch single := *p == corev1.IPFamilyPolicySingleStack; {
	case single && len(spec.ClusterIPs) > 1:
		errs = append(errs, field.Invalid(path, *p, both+"cluster IPs are specified"))
	case single && len(spec.IPFamilies) > 1:
		errs = append(errs, field.Invalid(path, *p, both+"IP families are specified"))
	case *p == corev1.IPFamilyPolicyRequireDualStack && len(c) < 2 && !headlessWithoutSelector(spec):
		errs = append(errs, field.Invalid(path, *p, "this cluster is not configured for dual-stack services"))
	}
	return errs
}

func (c families) validateIPs(spec *corev1.ServiceSpec, path *field.Path) field.ErrorList {
	list := spec.ClusterIPs
	if list[0] == corev1.ClusterIPNone {
		if len(list) > 1 {
			return field.ErrorList{field.Invalid(path, list, "'None' must be the first and only value")}
		}
		return nil
	}
	var errs field.ErrorList
	for i, text := range list {
		errs = append(errs, validation.IsValidIP(path.Index(i), text)...)
	}
	if len(list) > 2 {
		errs = append(errs, field.Invalid(path, list, "may only hold up to 2 values"))
	}
	if len(errs) > 0 {
		return errs
	}
	found := make([]corev1.IPFamily, len(list))
	for i, text := range list {
		ip, _ := netip.ParseAddr(text)
		found[i] = familyOf(ip)
		switch {
		case i < len(spec.IPFamilies) && spec.IPFamilies[i] != found[i]:
			errs = append(errs, field.Invalid(path.Index(i), text, fmt.Sprintf("expected an %s value as indicated by `ipFamilies[%d]`", spec.IPFamilies[i], i)))
		case i >= len(spec.IPFamilies) && !slices.Contains(c, found[i]):
			errs = append(errs, field.Invalid(path.Index(i), list, fmt.Sprintf("%s is not configured on this cluster", found[i])))
		}
	}
	if len(found) == 2 && found[0] == found[1] {
		errs = append(errs, field.Invalid(path, list, "may specify no more than one IP for each IP family"))
	}
	return errs
}
