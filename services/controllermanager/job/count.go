package job

import (
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/podstate"
)

// count adds terminated pods to the status and removes their finalizers. It reports whether any are left for
// another reconcile.
func (d *decision) count() (left bool) {
	status := &d.plan.Status
	listed := status.UncountedTerminatedPods
	released := map[types.UID]bool{}
	for _, pod := range d.Pods {
		if !tracked(pod) || !d.mayRelease(pod) {
			continue
		}
		// Deleted pods are always released; the transaction has space for both.
		if _, deleted := d.deleted[pod.UID]; !deleted && len(d.plan.Release) >= d.BatchSize {
			left = true
			continue
		}
		released[pod.UID] = true
		d.plan.Release = append(d.plan.Release, pod)
		if slices.Contains(listed.Succeeded, pod.UID) || slices.Contains(listed.Failed, pod.UID) || (d.indexed() && !d.valid(indexOf(pod))) {
			continue
		}
		switch failing := d.outcome != nil && d.outcome.Type == batchv1.JobFailureTarget; {
		case pod.Status.Phase == corev1.PodSucceeded:
			status.Succeeded++
		case d.deleted[pod.UID]:
		case (failing || d.hasFailed(pod)) && d.counts(pod):
			status.Failed++
		}
	}
	// Kubernetes lists pods before it releases them, and counts them afterwards.
	waiting := map[types.UID]bool{}
	for _, pod := range d.Pods {
		waiting[pod.UID] = tracked(pod) && !released[pod.UID]
	}
	settle := func(list []types.UID, counter *int32) []types.UID {
		kept := slices.DeleteFunc(slices.Clone(list), func(uid types.UID) bool { return !waiting[uid] })
		*counter += int32(len(list) - len(kept))
		if len(kept) == 0 {
			return nil
		}
		return kept
	}
	listed.Succeeded, listed.Failed = settle(listed.Succeeded, &status.Succeeded), settle(listed.Failed, &status.Failed)
	if d.indexed() {
		status.Succeeded = int32(d.completed.count())
	}
	return left
}

// mayRelease reports whether a pod needs its finalizer no longer.
func (d *decision) mayRelease(pod *corev1.Pod) bool {
	if _, deleted := d.deleted[pod.UID]; deleted {
		return true
	}
	switch {
	case pod.Status.Phase == corev1.PodSucceeded, d.Job.DeletionTimestamp != nil:
		return true
	case d.outcome != nil:
		return !podstate.Active(pod) // The next reconcile deletes the remaining pods.
	case !d.hasFailed(pod):
		return false
	}
	index := indexOf(pod)
	return d.last[index] != pod || slices.ContainsFunc(d.plan.Create, func(w Wanted) bool { return w.Index == index })
}

// sum counts the pods as they will be after the plan is applied.
func (d *decision) sum() {
	active, ready, ending := int32(len(d.plan.Create)), int32(0), int32(d.ending)
	for _, pod := range d.active {
		_, deleted := d.deleted[pod.UID]
		switch {
		case !deleted:
			active++
			if podstate.Ready(pod) {
				ready++
			}
		case pod.Spec.NodeName != "" || len(pod.Finalizers) > 1:
			ending++ // Other pods disappear immediately.
		}
	}
	d.plan.Status.Active, d.plan.Status.Ready, d.plan.Status.Terminating = active, &ready, &ending
}
