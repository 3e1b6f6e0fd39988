package service

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

func defaultService(obj *corev1.Service) {
	spec := &obj.Spec
	registry.OrValue(&spec.Type, corev1.ServiceTypeClusterIP)
	defaultAffinity(spec)
	for i := range spec.Ports {
		p := &spec.Ports[i]
		registry.OrValue(&p.Protocol, corev1.ProtocolTCP)
		if p.TargetPort == intstr.FromInt32(0) || p.TargetPort == intstr.FromString("") {
			p.TargetPort = intstr.FromInt32(p.Port)
		}
	}
	defaultLoadBalancer(obj)
	if spec.ExternalTrafficPolicy == "" && externallyAccessible(spec) {
		spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyCluster
	}
	if spec.Type == corev1.ServiceTypeExternalName {
		return
	}
	registry.OrDefault(&spec.InternalTrafficPolicy, corev1.ServiceInternalTrafficPolicyCluster)
}

func defaultAffinity(spec *corev1.ServiceSpec) {
	switch spec.SessionAffinity {
	case "":
		spec.SessionAffinity = corev1.ServiceAffinityNone
		spec.SessionAffinityConfig = nil
	case corev1.ServiceAffinityNone:
		spec.SessionAffinityConfig = nil
	case corev1.ServiceAffinityClientIP:
		if c := spec.SessionAffinityConfig; c == nil || c.ClientIP == nil || c.ClientIP.TimeoutSeconds == nil {
			spec.SessionAffinityConfig = &corev1.SessionAffinityConfig{
				ClientIP: &corev1.ClientIPConfig{TimeoutSeconds: ptr.To(corev1.DefaultClientIPServiceAffinitySeconds)},
			}
		}
	}
}

// externalType reports whether services of the type have node ports.
func externalType(t corev1.ServiceType) bool {
	return t == corev1.ServiceTypeNodePort || t == corev1.ServiceTypeLoadBalancer
}

// wantsClusterIP reports whether services of the type have a cluster IP.
func wantsClusterIP(t corev1.ServiceType) bool {
	return t == corev1.ServiceTypeClusterIP || externalType(t)
}

func prepareService(stack families) func(obj *corev1.Service) {
	return func(obj *corev1.Service) {
		normalizeClusterIPs(obj, nil)
		clearTrafficPolicy(&obj.Spec)
		if headlessWithoutSelector(&obj.Spec) && wantsClusterIP(obj.Spec.Type) {
			registry.OrDefault(&obj.Spec.IPFamilyPolicy, corev1.IPFamilyPolicyRequireDualStack)
		}
		stack.complete(obj, nil)
	}
}

// updateService keeps allocated values that the client omitted, and drops the fields that applied only to the
// Service's previous type.
func updateService(stack families) func(obj, old *corev1.Service) {
	return func(obj, old *corev1.Service) {
		normalizeClusterIPs(obj, old)
		keepAllocated(obj, old)
		dropTypeDependent(obj, old)
		clearTrafficPolicy(&obj.Spec)
		dropLoadBalancer(obj, old)
		keepHealthCheck(obj, old)
		stack.complete(obj, old)
	}
}

// clearTrafficPolicy removes the internalTrafficPolicy of an ExternalName Service, which has no
// endpoints. An invalid value stays, so that validation reports it.
func clearTrafficPolicy(spec *corev1.ServiceSpec) {
	p := ptr.Deref(spec.InternalTrafficPolicy, "")
	if spec.Type == corev1.ServiceTypeExternalName && (p == corev1.ServiceInternalTrafficPolicyCluster || p == corev1.ServiceInternalTrafficPolicyLocal) {
		spec.InternalTrafficPolicy = nil
	}
}

// normalizeClusterIPs keeps clusterIP and clusterIPs consistent. A client may change either.
func normalizeClusterIPs(obj, old *corev1.Service) {
	spec := &obj.Spec
	if old == nil {
		if spec.ClusterIP != "" && len(spec.ClusterIPs) == 0 {
			spec.ClusterIPs = []string{spec.ClusterIP}
		}
		return
	}
	same := slices.Equal(spec.ClusterIPs, old.Spec.ClusterIPs)
	switch {
	case spec.ClusterIP == old.Spec.ClusterIP:
		// The client changed clusterIPs, or nothing. An old client omits the field.
		if len(spec.ClusterIPs) == 0 {
			spec.ClusterIPs = slices.Clone(old.Spec.ClusterIPs)
		}
	case old.Spec.ClusterIP != "" && spec.ClusterIP == "" && same:
		spec.ClusterIPs = nil
	case spec.ClusterIP != "" && (len(spec.ClusterIPs) == 0 || same):
		spec.ClusterIPs = []string{spec.ClusterIP}
	}
}

func keepAllocated(obj, old *corev1.Service) {
	if wantsClusterIP(old.Spec.Type) && wantsClusterIP(obj.Spec.Type) {
		registry.OrValue(&obj.Spec.ClusterIP, old.Spec.ClusterIP)
		if len(obj.Spec.ClusterIPs) == 0 && obj.Spec.ClusterIP == old.Spec.ClusterIP {
			obj.Spec.ClusterIPs = slices.Clone(old.Spec.ClusterIPs)
		}
	}
	if !externalType(old.Spec.Type) || !externalType(obj.Spec.Type) {
		return
	}
	had := map[portKey]int32{}
	used := map[portKey]bool{}
	for _, p := range old.Spec.Ports {
		had[portKey{p.Protocol, p.Port}] = p.NodePort
	}
	for _, p := range obj.Spec.Ports {
		used[portKey{p.Protocol, p.NodePort}] = true
	}
	for i := range obj.Spec.Ports {
		p := &obj.Spec.Ports[i]
		n := had[portKey{p.Protocol, p.Port}]
		if p.NodePort == 0 && n != 0 && !used[portKey{p.Protocol, n}] {
			p.NodePort = n
		}
	}
}

type portKey struct {
	protocol corev1.Protocol
	port     int32
}

func dropTypeDependent(obj, old *corev1.Service) {
	spec := &obj.Spec
	if wantsClusterIP(old.Spec.Type) && !wantsClusterIP(spec.Type) && sameClusterIPs(obj, old) {
		spec.ClusterIP, spec.ClusterIPs = "", nil
	}
	if wantsClusterIP(old.Spec.Type) && !wantsClusterIP(spec.Type) {
		if validators.Equal(spec.IPFamilies, old.Spec.IPFamilies) {
			spec.IPFamilies = nil
		}
		if validators.Equal(spec.IPFamilyPolicy, old.Spec.IPFamilyPolicy) {
			spec.IPFamilyPolicy = nil
		}
		if validators.Equal(spec.InternalTrafficPolicy, old.Spec.InternalTrafficPolicy) {
			spec.InternalTrafficPolicy = nil
		}
	}
	if old.Spec.Type == corev1.ServiceTypeExternalName && wantsClusterIP(spec.Type) && spec.ExternalName == old.Spec.ExternalName {
		spec.ExternalName = ""
	}
	if externalType(old.Spec.Type) && !externalType(spec.Type) && sameNodePorts(obj, old) {
		for i := range spec.Ports {
			spec.Ports[i].NodePort = 0
		}
	}
	if externallyAccessible(&old.Spec) && !externallyAccessible(spec) && spec.ExternalTrafficPolicy == old.Spec.ExternalTrafficPolicy {
		spec.ExternalTrafficPolicy = ""
	}
}

func sameClusterIPs(obj, old *corev1.Service) bool {
	return obj.Spec.ClusterIP == old.Spec.ClusterIP && slices.Equal(obj.Spec.ClusterIPs, old.Spec.ClusterIPs)
}

// sameNodePorts reports whether the update adds no node port.
func sameNodePorts(obj, old *corev1.Service) bool {
	had := map[int32]bool{0: true}
	for _, p := range old.Spec.Ports {
		had[p.NodePort] = true
	}
	return !slices.ContainsFunc(obj.Spec.Ports, func(p corev1.ServicePort) bool { return !had[p.NodePort] })
}
