package deployment

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/completion"
)

// finishedWork returns the Deployment's record, updated with the pods of its template. After a restart, several
// ReplicaSets have such pods. The ReplicaSets get the record with the Deployment's other annotations.
func (c *Controller) finishedWork(d *appsv1.Deployment, sets []*appsv1.ReplicaSet) completion.Record {
	record := completion.Of(d)
	if !completion.Applies(&d.Spec.Template.ObjectMeta) {
		return record
	}
	hash := completion.Hash(&d.Spec.Template)
	var pods []*corev1.Pod
	for _, rs := range sets {
		if owned := c.pods.Of(rs.UID); len(owned) > 0 && completion.Hash(&rs.Spec.Template) == hash {
			pods = append(pods, owned...)
		}
	}
	return record.Observe(hash, "", int(desired(d)), pods)
}
