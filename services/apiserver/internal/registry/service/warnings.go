package service

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/lbpool"
)

// serviceWarnings returns Kubernetes' warnings, followed by Muster's.
func serviceWarnings(obj *corev1.Service) []string {
	spec, path := &obj.Spec, field.NewPath("spec")
	headless := spec.Type == corev1.ServiceTypeClusterIP && spec.ClusterIP == corev1.ClusterIPNone
	var out []string
	if headless {
		out = headlessWarnings(spec)
	}
	switch external := len(spec.ExternalIPs) > 0; {
	case !external || headless:
	case spec.Type == corev1.ServiceTypeExternalName:
		out = append(out, fmt.Sprintf("spec.externalIPs is ignored when spec.type is %q", corev1.ServiceTypeExternalName))
	default:
		out = append(out, "spec.externalIPs is deprecated and may no longer be implemented in some clusters")
	}
	if spec.Type != corev1.ServiceTypeExternalName && spec.ExternalName != "" {
		out = append(out, fmt.Sprintf("spec.externalName is ignored when spec.type is not %q", corev1.ServiceTypeExternalName))
	}
	if ptr.Deref(spec.TrafficDistribution, "") == corev1.ServiceTrafficDistributionPreferClose {
		out = append(out, fmt.Sprintf("spec.trafficDistribution: %q is deprecated; use %q",
			corev1.ServiceTrafficDistributionPreferClose, corev1.ServiceTrafficDistributionPreferSameZone))
	}
	out = append(out, addressWarnings(path.Child("clusterIPs"), spec.ClusterIPs)...)
	out = append(out, addressWarnings(path.Child("externalIPs"), spec.ExternalIPs)...)
	out = append(out, addressWarning(path.Child("loadBalancerIP"), spec.LoadBalancerIP)...)
	for i, text := range spec.LoadBalancerSourceRanges {
		out = append(out, validation.GetWarningsForCIDR(path.Child("loadBalancerSourceRanges").Index(i), strings.TrimSpace(text))...)
	}
	return slices.Concat(out, sourceRangeWarnings(obj), externalIPFamilyWarnings(obj))
}

// sourceRangeWarnings reports source restrictions that leave a load balancer open to all clients.
func sourceRangeWarnings(obj *corev1.Service) []string {
	ranges := lbpool.SourceRanges(obj)
	if !isLoadBalancer(obj) || len(ranges) == 0 {
		return nil
	}
	var out []string
	for _, family := range obj.Spec.IPFamilies {
		if !slices.ContainsFunc(ranges, func(text string) bool { return familyIn(text) == family }) {
			out = append(out, fmt.Sprintf("spec.loadBalancerSourceRanges: has no %s CIDR, so all %[1]s clients may connect", family))
		}
	}
	return out
}

// externalIPFamilyWarnings reports external IPs that no node will serve.
func externalIPFamilyWarnings(obj *corev1.Service) []string {
	var out []string
	for i, text := range obj.Spec.ExternalIPs {
		if family := familyIn(text); len(obj.Spec.IPFamilies) > 0 && !slices.Contains(obj.Spec.IPFamilies, family) {
			out = append(out, fmt.Sprintf("spec.externalIPs[%d]: is ignored because spec.ipFamilies does not include %s", i, family))
		}
	}
	return out
}

// familyIn returns the IP family of a valid address or CIDR.
func familyIn(text string) corev1.IPFamily {
	if strings.Contains(text, ":") {
		return corev1.IPv6Protocol
	}
	return corev1.IPv4Protocol
}

// headlessWarnings reports fields that are ignored for headless Services.
func headlessWarnings(spec *corev1.ServiceSpec) []string {
	var out []string
	if spec.LoadBalancerIP != "" {
		out = append(out, "spec.loadBalancerIP is ignored for headless services")
	}
	if len(spec.ExternalIPs) > 0 {
		out = append(out, "spec.externalIPs is ignored for headless services")
	}
	if spec.SessionAffinity != corev1.ServiceAffinityNone {
		out = append(out, "spec.SessionAffinity is ignored for headless services")
	}
	return out
}

func endpointsWarnings(obj *corev1.Endpoints) []string {
	var out []string
	for i := range obj.Subsets {
		path := field.NewPath("subsets").Index(i)
		for j, a := range obj.Subsets[i].Addresses {
			out = append(out, addressWarning(path.Child("addresses").Index(j).Child("ip"), a.IP)...)
		}
		for j, a := range obj.Subsets[i].NotReadyAddresses {
			out = append(out, addressWarning(path.Child("notReadyAddresses").Index(j).Child("ip"), a.IP)...)
		}
	}
	return out
}

func addressWarnings(path *field.Path, list []string) []string {
	var out []string
	for i, text := range list {
		out = append(out, addressWarning(path.Index(i), text)...)
	}
	return out
}

// addressWarning reports an address in non-canonical form. Ambiguous addresses are rejected where they
// matter.
func addressWarning(path *field.Path, text string) []string {
	if _, err := netip.ParseAddr(text); err != nil {
		return nil
	}
	return validation.GetWarningsForIP(path, text)
}
