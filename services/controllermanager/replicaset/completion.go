package replicaset

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/completion"
)

// handOverFinished keeps new pods from repeating finished work. Only the replicas that were added since then run.
func handOverFinished(rs *appsv1.ReplicaSet, pods []*corev1.Pod) {
	if len(pods) == 0 {
		return
	}
	for _, run := range completion.Of(rs).For(&rs.Spec.Template) {
		added := max(int(ptr.Deref(rs.Spec.Replicas, 1))-run.Replicas, 0)
		for _, pod := range pods[:max(len(pods)-added, 0)] {
			run.HandOver(pod)
		}
	}
}
