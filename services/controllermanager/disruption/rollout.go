package disruption

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk/controller"
)

// budgetsOfRollout returns the budgets that select the pods of a ReplicaSet with a checked rollout.
func (c *Controller) budgetsOfRollout(rs *appsv1.ReplicaSet) []controller.Request {
	if rs.Annotations[rollout.StateAnnotation] == "" {
		return nil
	}
	return c.budgetsOfTemplate(rs.Namespace, &rs.Spec.Template)
}

// discountWithdrawn replaces the pods that a rollout has withdrawn from Services with unready copies. Otherwise the
// idle side of a blue-green rollout would satisfy a budget while every pod that has traffic is evicted.
func (c *Controller) discountWithdrawn(pods []*corev1.Pod) {
	withdrawn := map[types.UID]bool{}
	for i, pod := range pods {
		owner := metav1.GetControllerOfNoCopy(pod)
		if owner == nil {
			continue
		}
		if _, known := withdrawn[owner.UID]; !known {
			withdrawn[owner.UID] = c.withdrawn(pod.Namespace, owner)
		}
		if withdrawn[owner.UID] {
			pods[i] = &corev1.Pod{ObjectMeta: pod.ObjectMeta}
		}
	}
}

func (c *Controller) withdrawn(namespace string, set *metav1.OwnerReference) bool {
	rs, ok := c.sets.Get(namespace, set.Name)
	if !ok || rs.UID != set.UID {
		return false
	}
	owner := metav1.GetControllerOfNoCopy(rs)
	if owner == nil {
		return false
	}
	d, ok := c.deployments.Get(namespace, owner.Name)
	return ok && d.Annotations[rollout.StrategyAnnotation] != "" && podstate.RolesOf(c.sets.Of(owner.UID))[rs.UID].Withdrawn()
}
