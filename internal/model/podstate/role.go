package podstate

import (
	"cmp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/rollout"
)

// Role is what the pods of a ReplicaSet count as in a checked rollout. The zero value is an ordinary replica.
type Role struct {
	// Side is set while the rollout divides the traffic. The new side is the canary. A stable side without a share is
	// only retained for a rollback.
	Side rollout.SliceSide
	// Replaced is set for a revision that was superseded with a weight of 0. Its pods failed or were never approved.
	Replaced bool
}

// Withdrawn reports whether the rollout gives the pods no share of the traffic.
func (r Role) Withdrawn() bool { return r.Replaced || (r.Side.Revision != "" && r.Side.Share() == 0) }

// Roles has the roles of a Deployment's ReplicaSets, by their UIDs.
type Roles map[types.UID]Role

// RolesOf takes all ReplicaSets of a Deployment, and follows the Traffic of the newest.
func RolesOf(sets []*appsv1.ReplicaSet) Roles {
	if len(sets) == 0 {
		return nil
	}
	newest := slices.MaxFunc(sets, func(a, b *appsv1.ReplicaSet) int {
		return cmp.Or(cmp.Compare(rollout.NumberOf(a), rollout.NumberOf(b)), cmp.Compare(a.Name, b.Name))
	})
	state := cmp.Or(rollout.StateOf(newest), &rollout.State{})
	roles := make(Roles, len(sets))
	for _, rs := range sets {
		var r Role
		if rs != newest && (rs.Name != state.Stable || state.Proven()) && rollout.StateOf(rs).Weight() == 0 {
			r.Replaced = true
		} else if state.Traffic != nil {
			r.Side = rollout.SliceSide{Revision: newest.Name, New: rs == newest, Traffic: *state.Traffic}
		}
		roles[rs.UID] = r
	}
	return roles
}

// Of returns a pod's role, and whether the pod belongs to the Deployment.
func (r Roles) Of(pod *corev1.Pod) (role Role, ok bool) {
	if owner := metav1.GetControllerOfNoCopy(pod); owner != nil {
		role, ok = r[owner.UID]
	}
	return role, ok
}

// Carries reports whether a pod serves a share of the Deployment's traffic. While no pod does, Services fall back to
// the withdrawn pods, and the autoscaler measures them. A disruption budget never counts them.
func (r Roles) Carries(pod *corev1.Pod) bool {
	role, ok := r.Of(pod)
	return ok && !role.Withdrawn() && Serving(pod)
}
