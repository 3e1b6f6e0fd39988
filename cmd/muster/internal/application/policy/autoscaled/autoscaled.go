// Package autoscaled decides whether a deployment or an autoscaler sets a workload's replicas.
package autoscaled

import (
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
)

// Scaler is an autoscaler.
type Scaler = *autoscalingv2.HorizontalPodAutoscaler

// Find returns the autoscaler of a workload, or nil. The autoscalers must be in the workload's namespace.
func Find(scalers []Scaler, kind schema.GroupKind, name string) Scaler {
	for _, scaler := range scalers {
		target := scaler.Spec.ScaleTargetRef
		if target.Name == name && schema.FromAPIVersionAndKind(target.APIVersion, target.Kind).GroupKind() == kind {
			return scaler
		}
	}
	return nil
}

// Decides reports whether a deployment must leave the current replicas to an autoscaler, which may be nil.
// Zero replicas turn an autoscaler off, so a deployment can still stop and start the workload.
func Decides(scaler Scaler, wanted, current int32) bool {
	if scaler == nil || wanted == 0 {
		return false
	}
	// KEDA owns its autoscalers, and scales to zero itself.
	scalesToZero := ptr.Deref(scaler.Spec.MinReplicas, 1) == 0 || len(scaler.OwnerReferences) > 0
	return current > 0 || scalesToZero
}
