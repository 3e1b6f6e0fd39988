package deployment

import (
	"cmp"
	"math"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
)

// desired returns the Deployment's spec.replicas.
func desired(d *appsv1.Deployment) int32 { return ptr.Deref(d.Spec.Replicas, 1) }

// size returns the set's spec.replicas.
func size(rs *appsv1.ReplicaSet) int32 { return ptr.Deref(rs.Spec.Replicas, 0) }

// reliablyAvailable returns the set's available pods, capped at spec.replicas because a stale status still
// counts pods that are about to be deleted.
func reliablyAvailable(rs *appsv1.ReplicaSet) int32 {
	return min(rs.Status.AvailableReplicas, size(rs))
}

// current reports whether each set's status reflects its spec. Stale counts include pods that are about to be deleted.
func current(sets ...*appsv1.ReplicaSet) bool {
	return !slices.ContainsFunc(sets, func(rs *appsv1.ReplicaSet) bool { return rs.Status.ObservedGeneration < rs.Generation })
}

// drained reports whether the set has only terminating pods.
func drained(rs *appsv1.ReplicaSet) bool {
	return size(rs) == 0 && rs.Status.Replicas == 0 && current(rs)
}

func total(sets []*appsv1.ReplicaSet, of func(*appsv1.ReplicaSet) int32) (sum int32) {
	for _, rs := range sets {
		sum += of(rs)
	}
	return sum
}

func active(sets []*appsv1.ReplicaSet) []*appsv1.ReplicaSet {
	return slices.DeleteFunc(slices.Clone(sets), func(rs *appsv1.ReplicaSet) bool { return size(rs) == 0 })
}

func rolling(d *appsv1.Deployment) bool {
	return d.Spec.Strategy.Type != appsv1.RecreateDeploymentStrategyType
}

// Limits resolves maxSurge and maxUnavailable, which are 0 for the Recreate strategy. Surge rounds up and unavailable
// rounds down. If both are zero, one pod may be unavailable. Validation has rejected malformed limits.
func Limits(d *appsv1.Deployment) (surge, unavailable int32) {
	if !rolling(d) {
		return 0, 0
	}
	update := ptr.Deref(d.Spec.Strategy.RollingUpdate, appsv1.RollingUpdateDeployment{})
	quarter := intstr.FromString("25%")
	up, _ := intstr.GetScaledValueFromIntOrPercent(cmp.Or(update.MaxSurge, &quarter), int(desired(d)), true)
	down, _ := intstr.GetScaledValueFromIntOrPercent(cmp.Or(update.MaxUnavailable, &quarter), int(desired(d)), false)
	if up == 0 && down == 0 {
		down = 1
	}
	return int32(up), int32(down)
}

func maxSurge(d *appsv1.Deployment) int32 {
	surge, _ := Limits(d)
	return surge
}

// maxUnavailable is never more than the Deployment has.
func maxUnavailable(d *appsv1.Deployment) int32 {
	_, unavailable := Limits(d)
	return min(unavailable, desired(d))
}

// proportion returns one set's share of a size change, so that scaling during a rollout keeps the ratio of
// old to new pods.
func proportion(d *appsv1.Deployment, rs *appsv1.ReplicaSet, change, given int32) int32 {
	if change == 0 || change == given {
		return 0
	}
	part := fraction(d, rs)
	left := change - given
	if change > 0 {
		return min(part, left)
	}
	return max(part, left)
}

func fraction(d *appsv1.Deployment, rs *appsv1.ReplicaSet) int32 {
	if desired(d) == 0 {
		return -size(rs)
	}
	before, ok := number(rs, maxAnnotation)
	if !ok || before <= 0 {
		before = int64(d.Status.Replicas)
	}
	if before <= 0 {
		return 0
	}
	scaled := float64(size(rs)) * float64(desired(d)+maxSurge(d)) / float64(before)
	return int32(math.Round(scaled)) - size(rs)
}
