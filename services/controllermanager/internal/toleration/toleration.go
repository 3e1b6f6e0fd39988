// Package toleration recognizes the toleration of unreachable nodes that admission adds to pods.
package toleration

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// DefaultSeconds is the tolerationSeconds that admission adds unless a flag overrides it.
const DefaultSeconds = 300

// Unreachable returns the index of the first toleration that covers the NoExecute taint of an
// unreachable node, or -1. Admission adds a toleration only to pods without one.
func Unreachable(tolerations []corev1.Toleration) int {
	return slices.IndexFunc(tolerations, func(t corev1.Toleration) bool {
		return (t.Key == corev1.TaintNodeUnreachable || t.Key == "") && (t.Effect == corev1.TaintEffectNoExecute || t.Effect == "")
	})
}

// IsDefault reports whether t is exactly what admission adds unless a flag overrides it.
func IsDefault(t corev1.Toleration) bool {
	return t.Key == corev1.TaintNodeUnreachable && t.Operator == corev1.TolerationOpExists &&
		t.Effect == corev1.TaintEffectNoExecute && ptr.Deref(t.TolerationSeconds, 0) == DefaultSeconds
}
