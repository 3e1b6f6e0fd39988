package service

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// serviceSpecFields are the fields of a service that the proxies, the controllers and the DNS servers
// support.
var serviceSpecFields = supportedfields.Fields(slices.Concat(
	[]string{
		"type", "selector", "clusterIP", "clusterIPs", "externalName",
		"sessionAffinity", "sessionAffinityConfig.clientIP.timeoutSeconds",
		"allocateLoadBalancerNodePorts", "loadBalancerClass", "loadBalancerIP", "loadBalancerSourceRanges",
		"externalIPs", "externalTrafficPolicy", "healthCheckNodePort", "internalTrafficPolicy", "ipFamilies", "ipFamilyPolicy", "publishNotReadyAddresses",
		"trafficDistribution",
	},
	supportedfields.Below("ports", []string{"name", "protocol", "appProtocol", "port", "targetPort", "nodePort"}),
)...)

func validateService(stack families) func(obj *corev1.Service) field.ErrorList {
	return func(obj *corev1.Service) field.ErrorList {
		return append(validateSpec(obj), stack.validate(&obj.Spec, field.NewPath("spec"))...)
	}
}

// validateSpec checks everything except the cluster IPs and IP families.
func validateSpec(obj *corev1.Service) field.ErrorList {
	path, spec := field.NewPath("spec"), &obj.Spec
	errs := supportedfields.Check(spec, serviceSpecFields, path)
	if len(spec.Ports) == 0 && spec.ClusterIP != corev1.ClusterIPNone && spec.Type != corev1.ServiceTypeExternalName {
		errs = append(errs, field.Required(path.Child("ports"), ""))
	}
	errs = append(errs, validateServiceType(spec, path)...)
	errs = append(errs, validateServicePorts(spec, path.Child("ports"))...)
	errs = append(errs, metav1validation.ValidateLabels(spec.Selector, path.Child("selector"))...)
	errs = append(errs, validateAffinity(spec, path)...)
	errs = append(errs, validateExternalIPs(spec, path.Child("externalIPs"))...)
	errs = append(errs, validateTrafficPolicies(spec, path)...)
	errs = append(errs, validateHealthCheck(obj)...)
	errs = append(errs, validateLoadBalancer(spec, path)...)
	errs = append(errs, validateSourceRangesAnnotation(obj)...)
	if d := spec.TrafficDistribution; d != nil {
		errs = append(errs, validators.OneOf(path.Child("trafficDistribution"), *d, corev1.ServiceTrafficDistributionPreferClose,
			corev1.ServiceTrafficDistributionPreferSameNode, corev1.ServiceTrafficDistributionPreferSameZone)...)
	}
	return errs
}

func validateServiceType(spec *corev1.ServiceSpec, path *field.Path) field.ErrorList {
	switch spec.Type {
	case corev1.ServiceTypeLoadBalancer, corev1.ServiceTypeNodePort:
		if spec.ClusterIP == corev1.ClusterIPNone {
			return field.ErrorList{field.Invalid(path.Child("clusterIPs").Index(0), spec.ClusterIP, fmt.Sprintf("may not be set to 'None' for %s services", spec.Type))}
		}
	case corev1.ServiceTypeExternalName:
		return validateExternalName(spec, path)
	}
	return validators.OneOf(path.Child("type"), spec.Type, corev1.ServiceTypeClusterIP, corev1.ServiceTypeExternalName,
		corev1.ServiceTypeLoadBalancer, corev1.ServiceTypeNodePort)
}

func validateExternalName(spec *corev1.ServiceSpec, path *field.Path) field.ErrorList {
	const notSet = "may not be set for ExternalName services"
	var errs field.ErrorList
	if spec.ClusterIP != "" || len(spec.ClusterIPs) > 0 {
		errs = append(errs, field.Forbidden(path.Child("clusterIPs"), notSet))
	}
	if len(spec.IPFamilies) > 0 {
		errs = append(errs, field.Forbidden(path.Child("ipFamilies"), notSet))
	}
	if spec.IPFamilyPolicy != nil {
		errs = append(errs, field.Forbidden(path.Child("ipFamilyPolicy"), notSet))
	}
	// A trailing dot marks a fully qualified name.
	name := strings.TrimSuffix(spec.ExternalName, ".")
	if name == "" {
		return append(errs, field.Required(path.Child("externalName"), ""))
	}
	return append(errs, validators.Invalid(path.Child("externalName"), name, validation.IsDNS1123Subdomain(name))...)
}

func validateServicePorts(spec *corev1.ServiceSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	names, ports, nodePorts := map[string]bool{}, map[portKey]bool{}, map[portKey]bool{}
	for i := range spec.Ports {
		port, p := &spec.Ports[i], path.Index(i)
		errs = append(errs, validateServicePort(port, len(spec.Ports) > 1, names, p)...)
		key := portKey{port.Protocol, port.Port}
		if ports[key] {
			errs = append(errs, field.Duplicate(p, corev1.ServicePort{Protocol: port.Protocol, Port: port.Port}))
		}
		ports[key] = true
		if port.NodePort == 0 {
			continue
		}
		if spec.Type == corev1.ServiceTypeClusterIP {
			errs = append(errs, field.Forbidden(p.Child("nodePort"), "may not be used when `type` is 'ClusterIP'"))
		}
		key = portKey{port.Protocol, port.NodePort}
		if nodePorts[key] {
			errs = append(errs, field.Duplicate(p.Child("nodePort"), port.NodePort))
		}
		nodePorts[key] = true
	}
	return errs
}

func validateServicePort(port *corev1.ServicePort, needsName bool, names map[string]bool, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if needsName || port.Name != "" {
		errs = append(errs, validators.UniqueLabel(port.Name, names, path.Child("name"))...)
	}
	errs = append(errs, validators.Invalid(path.Child("port"), port.Port, validation.IsValidPortNum(int(port.Port)))...)
	if port.Protocol == corev1.ProtocolSCTP {
		errs = append(errs, field.Forbidden(path.Child("protocol"), supportedfields.NotSupported))
	} else {
		errs = append(errs, validators.OneOf(path.Child("protocol"), port.Protocol, corev1.ProtocolSCTP, corev1.ProtocolTCP, corev1.ProtocolUDP)...)
	}
	if port.TargetPort.Type == intstr.Int {
		errs = append(errs, validators.Invalid(path.Child("targetPort"), port.TargetPort, validation.IsValidPortNum(port.TargetPort.IntValue()))...)
	} else {
		errs = append(errs, validators.Invalid(path.Child("targetPort"), port.TargetPort, validation.IsValidPortName(port.TargetPort.StrVal))...)
	}
	if port.AppProtocol != nil {
		errs = append(errs, validators.Invalid(path.Child("appProtocol"), *port.AppProtocol, validation.IsQualifiedName(*port.AppProtocol))...)
	}
	return errs
}

func validateAffinity(spec *corev1.ServiceSpec, path *field.Path) field.ErrorList {
	errs := validators.OneOf(path.Child("sessionAffinity"), spec.SessionAffinity, corev1.ServiceAffinityClientIP, corev1.ServiceAffinityNone)
	config := path.Child("sessionAffinityConfig")
	if spec.SessionAffinity == corev1.ServiceAffinityNone && spec.SessionAffinityConfig != nil {
		return append(errs, field.Forbidden(config, fmt.Sprintf("must not be set when session affinity is %s", corev1.ServiceAffinityNone)))
	}
	if c := spec.SessionAffinityConfig; c != nil && c.ClientIP != nil && c.ClientIP.TimeoutSeconds != nil {
		if t := *c.ClientIP.TimeoutSeconds; t <= 0 || t > maxAffinitySeconds {
			errs = append(errs, field.Invalid(config.Child("clientIP", "timeoutSeconds"), t,
				fmt.Sprintf("must be greater than 0 and less than %d", maxAffinitySeconds)))
		}
	}
	return errs
}

const maxAffinitySeconds = int32(86400)

func validateTrafficPolicies(spec *corev1.ServiceSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	external := path.Child("externalTrafficPolicy")
	if p := spec.ExternalTrafficPolicy; externallyAccessible(spec) {
		errs = append(errs, validators.OneOf(external, p, corev1.ServiceExternalTrafficPolicyCluster, corev1.ServiceExternalTrafficPolicyLocal)...)
	} else if p != "" {
		errs = append(errs, field.Invalid(external, p, "may only be set for externally-accessible services"))
	}
	internal := path.Child("internalTrafficPolicy")
	if p := spec.InternalTrafficPolicy; p != nil {
		errs = append(errs, validators.OneOf(internal, *p, corev1.ServiceInternalTrafficPolicyCluster, corev1.ServiceInternalTrafficPolicyLocal)...)
	} else if wantsClusterIP(spec.Type) {
		errs = append(errs, field.Required(internal, ""))
	}
	return errs
}

func validateServiceUpdate(obj, old *corev1.Service) field.ErrorList {
	return slices.Concat(validateClusterIPUpdate(obj, old), validateClassUpdate(obj, old), validateHealthCheckUpdate(obj, old))
}

// validateClusterIPUpdate rejects changes to cluster IPs. The secondary IP can be added or removed through
// ipFamilyPolicy.
func validateClusterIPUpdate(obj, old *corev1.Service) field.ErrorList {
	now, was := obj.Spec.ClusterIPs, old.Spec.ClusterIPs
	if !wantsClusterIP(obj.Spec.Type) || !wantsClusterIP(old.Spec.Type) || len(was) == 0 {
		return nil
	}
	path := field.NewPath("spec", "clusterIPs")
	if len(now) == 0 {
		return field.ErrorList{field.Invalid(path.Index(0), now, "primary clusterIP can not be unset")}
	}
	var errs field.ErrorList
	for i := range min(len(now), len(was)) {
		if now[i] != was[i] {
			errs = append(errs, field.Invalid(path.Index(i), now, "may not change once set"))
		}
	}
	return errs
}
