// Package stopfirst says which workloads stop a pod before they start its replacement. Their authors rely on one
// process writing to the workload's data at a time. Kubernetes orders only their updates, whereas Muster also orders
// the replacement of a pod that was deleted or evicted.
package stopfirst

import (
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
)

// Deployment reports whether a Deployment stops first. Several replicas with rolling updates share their data anyway.
func Deployment(d *appsv1.Deployment) bool {
	if d.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType {
		return true
	}
	rolling := d.Spec.Strategy.RollingUpdate
	return rolling != nil && isZero(rolling.MaxSurge) && ptr.Deref(d.Spec.Replicas, 1) <= 1
}

// ReplicaSet reports whether a ReplicaSet without a Deployment runs one pod at a time.
func ReplicaSet(rs *appsv1.ReplicaSet) bool { return ptr.Deref(rs.Spec.Replicas, 1) <= 1 }

// DaemonSet reports whether a DaemonSet stops first on each node.
func DaemonSet(d *appsv1.DaemonSet) bool {
	rolling := d.Spec.UpdateStrategy.RollingUpdate
	return d.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType || rolling == nil || isZero(rolling.MaxSurge)
}

// Job reports whether a Job runs one pod at a time.
func Job(j *batchv1.Job) bool { return ptr.Deref(j.Spec.Parallelism, 1) <= 1 }

func isZero(surge *intstr.IntOrString) bool {
	if surge == nil {
		return true
	}
	pods, err := intstr.GetScaledValueFromIntOrPercent(surge, 1, true)
	return err == nil && pods == 0
}
