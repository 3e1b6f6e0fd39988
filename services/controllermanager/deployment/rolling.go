package deployment

import (
	appsv1 "k8s.io/api/apps/v1"
)

// roll performs one step of a rolling update: it scales up the new set or, failing that, scales down the old.
func (r *rollout) roll() error {
	if err := r.ensureNew(); err != nil {
		return err
	}
	changed := r.grow() || r.plan.Create != nil
	if !changed {
		changed = r.shrinkOld()
	}
	if changed {
		r.rolloutStatus()
	} else {
		r.finish()
	}
	return nil
}

// grow moves the new set towards the desired size, within maxSurge.
func (r *rollout) grow() bool {
	addable := max(0, desired(r.d)+maxSurge(r.d)-total(r.all(), size))
	return r.resize(r.newSet, min(size(r.newSet)+addable, desired(r.d)))
}

// shrinkOld scales down the old sets within maxUnavailable, unhealthy pods first.
func (r *rollout) shrinkOld() bool {
	minAvailable := desired(r.d) - maxUnavailable(r.d)
	excess := total(r.old, size) + reliablyAvailable(r.newSet) - minAvailable
	if excess <= 0 || !current(r.all()...) {
		return false
	}
	unhealthy := r.remove(excess, func(rs *appsv1.ReplicaSet) int32 { return size(rs) - reliablyAvailable(rs) })
	healthy := r.remove(total(r.all(), reliablyAvailable)-minAvailable, size)
	return unhealthy+healthy > 0
}

// remove takes up to limit pods from the old sets, oldest first, and from each at most those that are removable.
func (r *rollout) remove(limit int32, removable func(*appsv1.ReplicaSet) int32) (removed int32) {
	for _, rs := range byAge(r.old) {
		if n := min(limit-removed, removable(rs)); n > 0 {
			r.resize(rs, size(rs)-n)
			removed += n
		}
	}
	return removed
}
