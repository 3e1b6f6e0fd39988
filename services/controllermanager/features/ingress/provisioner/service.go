package provisioner

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
)

// service returns the Service that forwards a frontend's public ports to the proxies' ports.
func service(frontend ingressconfig.Frontend, local map[Port]int32, nodePorts bool) *corev1.Service {
	s := &corev1.Service{
		APIVersion: "v1", Kind: "Service",
		Namespace: ingressconfig.Namespace, Name: frontend.Name, Labels: map[string]string{}, Annotations: map[string]string{},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: selector(),
			// This preserves client addresses.
			ExternalTrafficPolicy:         corev1.ServiceExternalTrafficPolicyLocal,
			IPFamilyPolicy:                ptr.To(corev1.IPFamilyPolicyPreferDualStack),
			AllocateLoadBalancerNodePorts: &nodePorts,
		},
	}
	maps.Copy(s.Labels, frontend.Labels)
	maps.Copy(s.Annotations, frontend.Annotations)
	s.Labels[configstore.ManagedBy], s.Labels[ingressconfig.FrontendLabel] = configstore.Manager, frontend.Name
	if frontend.Of != "" {
		s.Annotations[ingressconfig.FrontendOwnerAnnotation] = frontend.Of
	}
	if len(frontend.Addresses) == 1 {
		s.Spec.LoadBalancerIP = frontend.Addresses[0] // which all load balancers support
	} else if len(frontend.Addresses) > 1 {
		s.Annotations[lbpool.AskedAddresses] = strings.Join(frontend.Addresses, ",")
	}
	for _, port := range slices.Sorted(maps.Keys(local)) {
		protocol, number := port.split()
		s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{Name: string(port), Protocol: protocol, Port: number, TargetPort: intstr.FromInt32(local[port])})
	}
	return s
}
