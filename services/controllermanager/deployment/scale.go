package deployment

import (
	"cmp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
)

// scaled reports whether the deployment was scaled since its sets were sized.
func (r *rollout) scaled() bool {
	for _, rs := range active(r.all()) {
		if n, ok := number(rs, desiredAnnotation); ok && int32(n) != desired(r.d) {
			return true
		}
	}
	return false
}

// scale resizes the sets without advancing the rollout.
func (r *rollout) scale() {
	if only := r.activeOrLatest(); only != nil {
		r.resize(only, desired(r.d))
		return
	}
	if r.saturated() {
		for _, rs := range active(r.old) {
			r.resize(rs, 0)
		}
		return
	}
	if rolling(r.d) {
		r.scaleProportionally()
		return
	}
	// recreate handles multiple active sets. Record the new size, or recreate would never be called.
	for _, rs := range active(r.all()) {
		annotateScale(r.d, rs)
	}
}

// activeOrLatest returns the only set with replicas or, if there is none, the new or most recent set. It
// returns nil if several sets have replicas.
func (r *rollout) activeOrLatest() *appsv1.ReplicaSet {
	running := active(r.all())
	switch {
	case len(running) > 1:
		return nil
	case len(running) == 1:
		return running[0]
	case r.newSet == nil && len(r.old) > 0:
		return slices.MaxFunc(r.old, compareAge)
	}
	return r.newSet
}

// saturated reports whether the new set has all desired replicas available.
func (r *rollout) saturated() bool {
	if r.newSet == nil {
		return false
	}
	n, ok := number(r.newSet, desiredAnnotation)
	return ok && int32(n) == desired(r.d) && size(r.newSet) == desired(r.d) &&
		r.newSet.Status.AvailableReplicas == desired(r.d)
}

// scaleProportionally spreads the change over the active sets by their sizes;
// what rounding leaves over goes to the biggest.
func (r *rollout) scaleProportionally() {
	sets := active(r.all())
	if len(sets) == 0 {
		return
	}
	var allowed int32
	if desired(r.d) > 0 {
		allowed = desired(r.d) + maxSurge(r.d)
	}
	change := allowed - total(sets, size)
	slices.SortFunc(sets, func(a, b *appsv1.ReplicaSet) int { // Among equals, the newest grows and the oldest shrinks.
		if change > 0 {
			return cmp.Or(cmp.Compare(size(b), size(a)), compareAge(b, a))
		}
		return cmp.Or(cmp.Compare(size(b), size(a)), compareAge(a, b))
	})
	var given int32
	sizes := make([]int32, len(sets))
	for i, rs := range sets {
		part := proportion(r.d, rs, change, given)
		sizes[i] = size(rs) + part
		given += part
	}
	sizes[0] = max(0, sizes[0]+change-given)
	for i, rs := range sets {
		r.resize(rs, sizes[i])
	}
}
