package job

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/internal/model/podstate"
)

// manage brings the number of active pods to the desired one. A reconcile either deletes or creates pods.
func (d *decision) manage() {
	if d.Job.DeletionTimestamp != nil {
		return // The garbage collector deletes its pods.
	}
	if d.suspended() {
		d.delete(d.active, true)
		return
	}
	want := int(ptr.Deref(d.spec.Parallelism, 1))
	switch {
	case d.spec.Completions != nil:
		want = min(want, max(0, d.completions()-d.succeeded))
	case d.succeeded > 0:
		want = len(d.active) // Let running pods finish, but create no more.
	}
	if excess := d.excess(len(d.active) - want); len(excess) > 0 {
		d.delete(excess, true)
		return
	}
	missing := want - len(d.active)
	if d.replaceOnlyFailed() {
		missing -= d.ending
	}
	if missing <= 0 {
		return
	}
	if d.spec.BackoffLimitPerIndex == nil {
		if wait := d.plan.Failures.wait(d.Now); wait > 0 {
			d.requeueAfter(wait)
			return
		}
	}
	if d.indexed() {
		d.createIndexes(missing)
		return
	}
	for range min(missing, d.MaxCreate, d.BatchSize) {
		d.plan.Create = append(d.plan.Create, Wanted{Index: -1})
	}
	d.numberNewPods()
}

// createIndexes plans pods for the first indexes that have none. An index that is in backoff keeps its slot,
// so that later indexes do not overtake it.
func (d *decision) createIndexes(missing int) {
	taken := d.completed.union(d.lost).union(indexesOf(d.active))
	if d.replaceOnlyFailed() {
		taken = taken.union(indexesOf(slices.DeleteFunc(slices.Clone(d.Pods), func(pod *corev1.Pod) bool {
			return pod.DeletionTimestamp == nil || podstate.Terminal(pod)
		})))
	}
	for _, index := range taken.free(missing, d.completions()) {
		if len(d.plan.Create) >= min(d.MaxCreate, d.BatchSize) {
			return
		}
		next := Wanted{Index: index}
		if pod := d.last[index]; pod != nil {
			if wait := (Failures{Count: attempts(pod) + 1, Last: endOf(pod)}).wait(d.Now); wait > 0 {
				d.requeueAfter(wait)
				continue
			}
			next.Failed, next.Ignored = failuresBefore(pod), ignoredBefore(pod)
			if d.counts(pod) {
				next.Failed++
			} else {
				next.Ignored++
			}
		}
		d.plan.Create = append(d.plan.Create, next)
	}
}

// excess returns the pods to delete: those with an invalid or duplicate index, and then others up to tooMany.
func (d *decision) excess(tooMany int) []*corev1.Pod {
	byLoss := slices.SortedStableFunc(slices.Values(d.active), compareLoss)
	if !d.indexed() {
		return byLoss[:max(0, tooMany)]
	}
	var gone, stay []*corev1.Pod
	have := map[int]bool{}
	for _, pod := range slices.Backward(byLoss) {
		if index := indexOf(pod); d.valid(index) && !have[index] {
			have[index] = true
			stay = append(stay, pod)
		} else {
			gone = append(gone, pod)
		}
	}
	slices.Reverse(stay)
	return append(gone, stay[:max(0, tooMany-len(gone))]...)
}

// compareLoss sorts the pod with the higher number first, and otherwise that with less progress.
func compareLoss(a, b *corev1.Pod) int {
	if c := cmp.Compare(numbering.Number(b), numbering.Number(a)); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(progress(a), progress(b)), b.CreationTimestamp.Compare(a.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
}

func progress(pod *corev1.Pod) int {
	switch {
	case podstate.Ready(pod):
		return 3
	case pod.Status.Phase == corev1.PodRunning:
		return 2
	case pod.Spec.NodeName != "":
		return 1
	}
	return 0
}

// delete plans the deletion of up to BatchSize pods.
func (d *decision) delete(pods []*corev1.Pod, uncounted bool) {
	for _, pod := range pods[:min(len(pods), d.BatchSize)] {
		d.deleted[pod.UID] = uncounted
		d.plan.Delete = append(d.plan.Delete, pod)
	}
}

// deadline returns the time left of activeDeadlineSeconds, and whether that limit applies.
func (d *decision) deadline() (left time.Duration, limited bool) {
	start := d.plan.Status.StartTime
	if d.spec.ActiveDeadlineSeconds == nil || start == nil || d.suspended() {
		return 0, false
	}
	return start.Add(time.Duration(*d.spec.ActiveDeadlineSeconds) * time.Second).Sub(d.Now), true
}
