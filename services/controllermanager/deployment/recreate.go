package deployment

import (
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/podstate"
)

// recreate performs one step of the Recreate strategy.
func (r *rollout) recreate() error {
	r.keepRevision()
	shrunk := false
	for _, rs := range active(r.old) {
		shrunk = r.resize(rs, 0) || shrunk
	}
	if shrunk || r.otherPodsRun(r.newSet) {
		r.rolloutStatus()
		return nil
	}
	if err := r.ensureNew(); err != nil {
		return err
	}
	if r.plan.Create == nil {
		r.resize(r.newSet, desired(r.d))
	}
	r.finish()
	return nil
}

// otherPodsRun reports whether any pod outside one set, which may be nil, has not terminated yet.
func (r *rollout) otherPodsRun(except *appsv1.ReplicaSet) bool {
	for _, rs := range r.all() {
		if rs != except && rs.Status.Replicas > 0 {
			return true
		}
	}
	for _, pod := range r.pods {
		ref := metav1.GetControllerOfNoCopy(pod)
		if ref == nil || podstate.Terminal(pod) || (except != nil && ref.UID == except.UID) {
			continue
		}
		return true
	}
	return false
}
