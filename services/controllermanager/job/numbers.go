package job

import (
	"maps"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/numbering"
)

// numbersOf returns the numbers of the pods that run or have succeeded, so a retry gets the number of a pod that has
// failed. It returns nil for a Job without a numbering.Scheme.
func numbersOf(job *batchv1.Job, pods []*corev1.Pod) numbering.Numbers {
	scheme := schemeOf(job)
	if scheme == nil {
		return nil
	}
	return scheme.Numbers(slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool {
		return pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodFailed
	}))
}

// schemeOf returns nil for an indexed Job, whose pods have stable hostnames already.
func schemeOf(job *batchv1.Job) *numbering.Scheme {
	if mode := job.Spec.CompletionMode; mode != nil && *mode == batchv1.IndexedCompletion {
		return nil
	}
	return numbering.Of(job, job.Spec.Selector)
}

// numberNewPods gives the planned pods the lowest free numbers.
func (d *decision) numberNewPods() {
	taken := numbersOf(d.Job, d.Pods)
	if taken == nil {
		return
	}
	for i, number := range numbering.Free(slices.Collect(maps.Values(taken)), len(d.plan.Create)) {
		d.plan.Create[i].Number = number
	}
}
