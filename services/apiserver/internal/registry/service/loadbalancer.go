package service

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// As in Kubernetes, a controller implements the load balancer: it watches the Services of its class and
// writes their status. It may be built in or external.

const onlyLoadBalancer = "may only be used when `type` is 'LoadBalancer'"

func isLoadBalancer(obj *corev1.Service) bool { return obj.Spec.Type == corev1.ServiceTypeLoadBalancer }

func defaultLoadBalancer(obj *corev1.Service) {
	if !isLoadBalancer(obj) {
		return
	}
	registry.OrDefault(&obj.Spec.AllocateLoadBalancerNodePorts, true)
	for i := range obj.Status.LoadBalancer.Ingress {
		if in := &obj.Status.LoadBalancer.Ingress[i]; in.IP != "" && in.IPMode == nil {
			in.IPMode = ptr.To(corev1.LoadBalancerIPModeVIP)
		}
	}
}

// allocatesNodePorts reports whether ports without a node port are allocated one.
func allocatesNodePorts(obj *corev1.Service) bool {
	return externalType(obj.Spec.Type) && (!isLoadBalancer(obj) || ptr.Deref(obj.Spec.AllocateLoadBalancerNodePorts, true))
}

// dropLoadBalancer clears the load balancer fields of a Service that is no longer of that type.
func dropLoadBalancer(obj, old *corev1.Service) {
	if isLoadBalancer(obj) {
		return
	}
	obj.Status.LoadBalancer = corev1.LoadBalancerStatus{}
	if !isLoadBalancer(old) {
		return
	}
	if validators.Equal(obj.Spec.AllocateLoadBalancerNodePorts, old.Spec.AllocateLoadBalancerNodePorts) {
		obj.Spec.AllocateLoadBalancerNodePorts = nil
	}
	if validators.Equal(obj.Spec.LoadBalancerClass, old.Spec.LoadBalancerClass) {
		obj.Spec.LoadBalancerClass = nil
	}
}

func validateLoadBalancer(spec *corev1.ServiceSpec, path *field.Path) field.ErrorList {
	errs := validateSourceRanges(spec, path.Child("LoadBalancerSourceRanges")) // as Kubernetes spells it
	class, allocate := path.Child("loadBalancerClass"), path.Child("allocateLoadBalancerNodePorts")
	if spec.Type != corev1.ServiceTypeLoadBalancer {
		if spec.AllocateLoadBalancerNodePorts != nil {
			errs = append(errs, field.Forbidden(allocate, onlyLoadBalancer))
		}
		if spec.LoadBalancerClass != nil {
			errs = append(errs, field.Forbidden(class, onlyLoadBalancer))
		}
		return errs
	}
	if spec.LoadBalancerClass != nil {
		errs = append(errs, validators.Invalid(class, *spec.LoadBalancerClass, validation.IsQualifiedName(*spec.LoadBalancerClass))...)
	}
	return errs
}

// validateSourceRanges allows spaces around a CIDR, as Kubernetes does.
func validateSourceRanges(spec *corev1.ServiceSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if len(spec.LoadBalancerSourceRanges) > 0 && spec.Type != corev1.ServiceTypeLoadBalancer {
		errs = append(errs, field.Forbidden(path, onlyLoadBalancer))
	}
	for i, text := range spec.LoadBalancerSourceRanges {
		errs = append(errs, validation.IsValidCIDRForLegacyField(path.Index(i), strings.TrimSpace(text), true, nil)...)
	}
	return errs
}

// validateSourceRangesAnnotation checks the annotation where it applies. A node would skip an invalid CIDR.
func validateSourceRangesAnnotation(obj *corev1.Service) (errs field.ErrorList) {
	if !isLoadBalancer(obj) || len(obj.Spec.LoadBalancerSourceRanges) > 0 {
		return nil
	}
	path := field.NewPath("metadata", "annotations").Key(corev1.AnnotationLoadBalancerSourceRangesKey)
	for _, text := range lbpool.SourceRanges(obj) {
		errs = append(errs, validation.IsValidCIDRForLegacyField(path, text, true, nil)...)
	}
	return errs
}

// validateClassUpdate rejects a change of loadBalancerClass, because the new controller could not clean up
// after the old one.
func validateClassUpdate(obj, old *corev1.Service) field.ErrorList {
	if !isLoadBalancer(obj) || !isLoadBalancer(old) || validators.Equal(obj.Spec.LoadBalancerClass, old.Spec.LoadBalancerClass) {
		return nil
	}
	return field.ErrorList{field.Invalid(field.NewPath("spec", "loadBalancerClass"), obj.Spec.LoadBalancerClass, "may not change once set")}
}

func validateServiceStatus(obj, _ *corev1.Service) field.ErrorList {
	path := field.NewPath("status", "loadBalancer", "ingress")
	list := obj.Status.LoadBalancer.Ingress
	if !isLoadBalancer(obj) && len(list) > 0 {
		return field.ErrorList{field.Forbidden(path, "may only be used when `spec.type` is 'LoadBalancer'")}
	}
	var errs field.ErrorList
	for i := range list {
		errs = append(errs, validateIngressPoint(&list[i], path.Index(i))...)
	}
	return errs
}

func validateIngressPoint(in *corev1.LoadBalancerIngress, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if in.IP != "" {
		errs = append(errs, validation.IsValidIP(path.Child("ip"), in.IP)...)
	}
	switch mode := path.Child("ipMode"); {
	case in.IPMode == nil && in.IP != "":
		errs = append(errs, field.Required(mode, "must be specified when `ip` is set"))
	case in.IPMode == nil:
	case in.IP == "":
		errs = append(errs, field.Forbidden(mode, "may not be specified when `ip` is not set"))
	default:
		errs = append(errs, validators.OneOf(mode, *in.IPMode, corev1.LoadBalancerIPModeProxy, corev1.LoadBalancerIPModeVIP)...)
	}
	if in.Hostname == "" {
		return errs
	}
	host := path.Child("hostname")
	errs = append(errs, validators.Invalid(host, in.Hostname, validation.IsDNS1123Subdomain(in.Hostname))...)
	if len(validation.IsValidIP(host, in.Hostname)) == 0 {
		errs = append(errs, field.Invalid(host, in.Hostname, "must be a DNS name, not an IP address"))
	}
	return errs
}

// balancerAddresses formats the load balancer's addresses as kubectl get shows them.
func balancerAddresses(obj *corev1.Service) string {
	seen := map[string]bool{}
	for _, in := range obj.Status.LoadBalancer.Ingress {
		seen[cmp.Or(in.IP, in.Hostname)] = true
	}
	delete(seen, "")
	all := append(slices.Sorted(maps.Keys(seen)), obj.Spec.ExternalIPs...)
	return cmp.Or(strings.Join(all, ","), "<pending>")
}
