package admission

import (
	corev1 "k8s.io/api/core/v1"
	psaapi "k8s.io/pod-security-admission/api"
)

// EnforcedLevel returns the Pod Security level that a namespace enforces. Invalid labels mean the strictest.
func EnforcedLevel(namespace *corev1.Namespace) string {
	policy, _ := psaapi.PolicyToEvaluate(namespace.Labels, privileged)
	return string(policy.Enforce.Level)
}
