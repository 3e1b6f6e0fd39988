package backend

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
)

// divides reports whether a ReplicaSet divides the traffic of its Deployment.
func divides(rs *appsv1.ReplicaSet) bool {
	state := rollout.StateOf(rs)
	return state != nil && state.Traffic != nil
}

// Divide applies the rollout of one Deployment, given all its ReplicaSets, to the backends of a Service.
//
// Pods without a share of the traffic are withdrawn: they are serving, but not ready. They stay ready if the
// Service selects no available pod of the Deployment that has a share.
func Divide(svc *corev1.Service, backends []Backend, sets []*appsv1.ReplicaSet) {
	roles := podstate.RolesOf(sets)
	var idle []*Backend
	served := false
	for i := range backends {
		b := &backends[i]
		role, ok := roles.Of(b.Pod)
		if !ok {
			continue
		}
		b.Side = role.Side
		if role.Withdrawn() {
			idle = append(idle, b)
		}
		served = served || (b.Serving && roles.Carries(b.Pod)) // Serving also requires a ready node.
	}
	// Peers find each other through such a Service, and may need to before they can become ready.
	discovery := svc.Spec.PublishNotReadyAddresses && svc.Spec.ClusterIP == corev1.ClusterIPNone
	if served && !discovery {
		for _, b := range idle {
			b.Ready = false
		}
	}
}
