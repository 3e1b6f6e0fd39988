package replicaset

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/completion"
)

// handOverFinished keeps new pods from repeating finished work. Only the replicas that were added since then run.
// The returned function takes each of count new pods with its position.
func handOverFinished(rs *appsv1.ReplicaSet, count int) func(i int, pod *corev1.Pod) {
	runs := completion.Of(rs).For(&rs.Spec.Template)
	return func(i int, pod *corev1.Pod) {
		for _, run := range runs {
			added := max(int(ptr.Deref(rs.Spec.Replicas, 1))-run.Replicas, 0)
			if i < count-added {
				run.HandOver(pod)
			}
		}
	}
}
