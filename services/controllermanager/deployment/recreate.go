package deployment

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/podstate"
)

// recreate performs one step of the Recreate strategy.
func (r *rollout) recreate() error {
	r.keepRevision()
	shrunk := false
	for _, rs := range active(r.old) {
		changed := r.resize(rs, 0)
		shrunk = shrunk || changed
	}
	if shrunk || r.otherPodsRun(r.newSet) {
		r.rolloutStatus()
		return nil
	}
	if err := r.ensureNew(); err != nil {
		return err
	}
	r.resize(r.newSet, desired(r.d))
	r.finish()
	return nil
}

// otherPodsRun reports whether any pod outside one set, which may be nil, has not terminated yet.
func (r *rollout) otherPodsRun(except *appsv1.ReplicaSet) bool {
	counted := slices.ContainsFunc(r.all(), func(rs *appsv1.ReplicaSet) bool { return rs != except && rs.Status.Replicas > 0 })
	return counted || slices.ContainsFunc(r.observed.Pods, func(pod *corev1.Pod) bool {
		return !podstate.Terminal(pod) && (except == nil || !metav1.IsControlledBy(pod, except))
	})
}
