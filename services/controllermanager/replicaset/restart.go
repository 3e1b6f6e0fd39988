package replicaset

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/podstate"
)

// restarting separates the active pods that a restart on a configuration change has asked to replace, and plans
// their deletion. They do not count towards spec.replicas, so the set creates replacements.
func restarting(o Observed, active []*corev1.Pod, want int, plan *Plan) (staying []*corev1.Pod) {
	var surging []*corev1.Pod
	lacking := want
	staying = slices.DeleteFunc(active, func(pod *corev1.Pod) bool {
		switch configrestart.StateOf(pod) {
		case configrestart.Surge:
			surging = append(surging, pod)
		case configrestart.Recreate:
			plan.Delete = append(plan.Delete, pod)
		default:
			return false
		}
		return true
	})
	if len(surging) == 0 {
		return staying
	}
	for _, pod := range staying {
		if o.available(pod) {
			lacking--
		}
	}
	if spare := len(surging) - max(lacking, 0); spare > 0 {
		plan.Delete = append(plan.Delete, victims(o, surging, spare)...)
	}
	return staying
}

// recreating reports whether a pod must terminate before the set creates any.
func recreating(pods []*corev1.Pod) bool {
	return slices.ContainsFunc(pods, func(pod *corev1.Pod) bool {
		return configrestart.StateOf(pod) == configrestart.Recreate && !podstate.Terminal(pod)
	})
}
