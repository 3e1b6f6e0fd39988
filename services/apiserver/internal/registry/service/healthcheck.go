package service

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// needsHealthCheck reports whether the Service needs a health check node port. There each node reports
// whether it has local endpoints, so that a load balancer avoids nodes that would drop the traffic.
func needsHealthCheck(obj *corev1.Service) bool {
	return isLoadBalancer(obj) && obj.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal
}

func healthCheckPath() *field.Path { return field.NewPath("spec", "healthCheckNodePort") }

// keepHealthCheck keeps the port if the client omitted it, and clears it when it is no longer needed.
func keepHealthCheck(obj, old *corev1.Service) {
	had := old.Spec.HealthCheckNodePort
	switch {
	case !needsHealthCheck(old):
	case needsHealthCheck(obj):
		registry.OrValue(&obj.Spec.HealthCheckNodePort, had)
	case obj.Spec.HealthCheckNodePort == had:
		obj.Spec.HealthCheckNodePort = 0
	}
}

// allocateHealthCheck allocates the health check node port, or checks the requested one.
func (a *serviceAllocator) allocateHealthCheck(obj, old *corev1.Service, taken func(registry.Claim) bool, pick func(int) int) *field.Error {
	port := obj.Spec.HealthCheckNodePort
	switch {
	case !needsHealthCheck(obj):
		return nil
	case port != 0 && (hasNodePort(obj, port) || portInUse(taken, port)):
		return healthCheckPortError(port, portTaken)
	case port != 0 && (old == nil || !needsHealthCheck(old)) && !a.ports.Contains(port):
		return healthCheckPortError(port, a.outOfRange())
	case port != 0:
		return nil
	}
	n, ok := a.pickPort(func(port int32) bool { return !hasNodePort(obj, port) && !portInUse(taken, port) }, pick)
	if !ok {
		return field.InternalError(healthCheckPath(), fmt.Errorf("failed to allocate a HealthCheck NodePort: range is full"))
	}
	obj.Spec.HealthCheckNodePort = n
	return nil
}

func healthCheckPortError(port int32, why string) *field.Error {
	return field.Invalid(healthCheckPath(), port, fmt.Sprintf("failed to allocate requested HealthCheck NodePort %d: %s", port, why))
}

func validateHealthCheck(obj *corev1.Service) field.ErrorList {
	port := obj.Spec.HealthCheckNodePort
	switch {
	case !needsHealthCheck(obj) && port != 0:
		return field.ErrorList{field.Invalid(healthCheckPath(), port,
			"may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'")}
	case !needsHealthCheck(obj):
		return nil
	case port == 0:
		return field.ErrorList{field.Required(healthCheckPath(), "")}
	}
	return validators.Invalid(healthCheckPath(), port, validation.IsValidPortNum(int(port)))
}

// validateHealthCheckUpdate rejects a change of the port, because a load balancer is configured with it.
func validateHealthCheckUpdate(obj, old *corev1.Service) field.ErrorList {
	if needsHealthCheck(obj) && needsHealthCheck(old) && obj.Spec.HealthCheckNodePort != old.Spec.HealthCheckNodePort {
		return field.ErrorList{field.Forbidden(healthCheckPath(), "field is immutable")}
	}
	return nil
}
