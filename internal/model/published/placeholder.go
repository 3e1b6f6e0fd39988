package published

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Placeholder returns the port of a Compose service that declares none, because a Service with a cluster IP needs a port.
// Such a Service forwards all ports, so tables show the port's name instead of its number.
func Placeholder() corev1.ServicePort {
	return corev1.ServicePort{Name: "all", Protocol: corev1.ProtocolTCP, Port: 1, TargetPort: intstr.FromInt32(1)}
}

// IsPlaceholder reports whether a port of a Service or of its endpoints is the Placeholder.
func IsPlaceholder(name string, number int32) bool {
	placeholder := Placeholder()
	return name == placeholder.Name && number == placeholder.Port
}
