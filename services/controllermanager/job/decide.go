// Package job implements the Job controller, which runs pods to completion. Decide is pure; the Controller
// applies its plans.
//
// A pod has a finalizer until it is counted. One transaction counts pods in the Job's status, removes their
// finalizers, and deletes and creates pods, so a crash never leaves a partial update.
package job

import (
	"cmp"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/services/controllermanager/internal/requeue"
)

var kind = batchv1.SchemeGroupVersion.WithKind("Job")

// Observed is the input of Decide, which does not modify it.
type Observed struct {
	// Job is not finished.
	Job *batchv1.Job
	// Pods are all that the job owns.
	Pods []*corev1.Pod
	// Failures is the backoff state of earlier reconciles, or nil if unknown.
	Failures *Failures
	// BatchSize is how many pods one transaction can create, and how many it can release.
	BatchSize int
	// MaxCreate further limits the number of pods to create.
	MaxCreate int
	// Now is the current time.
	Now time.Time
}

// Event is an event to record on the job.
type Event struct{ Type, Reason, Message string }

// Wanted is a pod to create.
type Wanted struct {
	// Index that the pod is to complete; -1 for none.
	Index int
	// Failed and Ignored count the pods that failed at this index before.
	Failed, Ignored int
	// Number is that of the Job's numbering.Scheme, or 0.
	Number int
}

// Plan lists the changes to apply in one transaction.
type Plan struct {
	Create []Wanted
	// Release lists the pods that lose their finalizer.
	Release []*corev1.Pod
	// Delete lists the pods to delete. Each is also released, or has no finalizer.
	Delete []*corev1.Pod
	// Status is the desired status.
	Status batchv1.JobStatus
	// Events to record.
	Events []Event
	// Failures is the backoff state after the plan is applied.
	Failures Failures
	// RequeueAfter is the delay until the next reconcile, or 0 for none.
	RequeueAfter time.Duration
}

// decision is the working state of Decide.
type decision struct {
	Observed
	spec *batchv1.JobSpec
	now  metav1.Time
	plan Plan
	// active pods are neither terminated nor terminating.
	active []*corev1.Pod
	ending int
	// succeeded and failed count terminated pods, including those that the status does not count yet.
	succeeded, failed int
	// completed and lost are the indexes that succeeded and that failed permanently.
	completed, lost indexes
	// last is the most recent failed pod of each index that awaits a retry. The pod stays uncounted until
	// then, because it carries the failure count.
	last map[int]*corev1.Pod
	// deleted are the pods of plan.Delete; true for those that do not count as failed.
	deleted map[types.UID]bool
	// outcome is the condition that determines how the Job finishes, or nil while that is open.
	outcome *batchv1.JobCondition
}

// Decide returns the next step of a job.
func Decide(o Observed) Plan {
	d := &decision{Observed: o, spec: &o.Job.Spec, now: metav1.NewTime(o.Now.Truncate(time.Second)), deleted: map[types.UID]bool{}}
	d.plan.Status = *o.Job.Status.DeepCopy()
	status := &d.plan.Status
	if status.UncountedTerminatedPods == nil {
		status.UncountedTerminatedPods = &batchv1.UncountedTerminatedPods{}
	}
	if status.StartTime == nil && !d.suspended() {
		status.StartTime = &d.now
	}
	d.classifyPods()
	d.evaluate()
	if d.outcome != nil {
		d.delete(d.active, d.outcome.Type == batchv1.JobSuccessCriteriaMet)
	} else {
		d.manage()
		if d.reached() {
			d.outcome = d.condition(batchv1.JobSuccessCriteriaMet, batchv1.JobReasonCompletionsReached, "Reached expected number of succeeded pods")
		} else {
			d.suspend()
		}
	}
	left := d.count()
	d.sum()
	d.conclude(left)
	return d.plan
}

func (d *decision) suspended() bool { return ptr.Deref(d.spec.Suspend, false) }

func (d *decision) indexed() bool {
	return ptr.Deref(d.spec.CompletionMode, "") == batchv1.IndexedCompletion
}

func (d *decision) completions() int { return int(ptr.Deref(d.spec.Completions, 0)) }

// valid reports whether an index is one of the job's, which may have shrunk.
func (d *decision) valid(index int) bool { return index >= 0 && index < d.completions() }

// replaceOnlyFailed reports whether a terminating pod is replaced only after it has terminated.
func (d *decision) replaceOnlyFailed() bool {
	return ptr.Deref(d.spec.PodReplacementPolicy, "") == batchv1.Failed || d.spec.PodFailurePolicy != nil
}

// hasFailed reports whether a pod counts as failed. A terminating pod does, unless replaceOnlyFailed is true.
func (d *decision) hasFailed(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodFailed ||
		(pod.DeletionTimestamp != nil && pod.Status.Phase != corev1.PodSucceeded && !d.replaceOnlyFailed())
}

// tracked reports whether a pod has the finalizer, and so was not counted yet.
func tracked(pod *corev1.Pod) bool {
	return slices.Contains(pod.Finalizers, batchv1.JobTrackingFinalizer)
}

// classifyPods classifies the pods and counts the terminated ones.
func (d *decision) classifyPods() {
	var succeeded, failed, counted, lost []*corev1.Pod
	listed := d.Job.Status.UncountedTerminatedPods
	if listed == nil {
		listed = &batchv1.UncountedTerminatedPods{}
	}
	for _, pod := range d.Pods {
		switch {
		case podstate.Active(pod):
			d.active = append(d.active, pod)
		case !podstate.Terminal(pod):
			d.ending++
		}
		ok := pod.Status.Phase == corev1.PodSucceeded
		switch known := !tracked(pod) || slices.Contains(listed.Succeeded, pod.UID) || slices.Contains(listed.Failed, pod.UID); {
		case known && ok:
			counted = append(counted, pod)
		case known && pod.Status.Phase == corev1.PodFailed:
			lost = append(lost, pod)
		case known || (d.indexed() && !d.valid(indexOf(pod))):
		case ok:
			succeeded = append(succeeded, pod)
		case d.hasFailed(pod):
			failed = append(failed, pod)
		}
	}
	before := d.Failures
	if before == nil {
		before = new(Failures{}.after(counted, lost))
	}
	d.plan.Failures = before.after(succeeded, failed)
	d.succeeded = int(d.Job.Status.Succeeded) + len(listed.Succeeded) + len(succeeded)
	d.failed = int(d.Job.Status.Failed) + len(listed.Failed)
	for _, pod := range failed {
		if d.counts(pod) {
			d.failed++
		}
	}
	if d.indexed() {
		d.classifyIndexes(succeeded, failed)
	}
}

// counts reports whether the failure of a pod counts against the limits.
func (d *decision) counts(pod *corev1.Pod) bool {
	action, _ := failureAction(d.spec.PodFailurePolicy, pod)
	return action != batchv1.PodFailurePolicyActionIgnore
}

// classifyIndexes determines the completed and failed indexes, given the pods that are not counted yet.
func (d *decision) classifyIndexes(succeeded, failed []*corev1.Pod) {
	status := &d.plan.Status
	d.completed = parseIndexes(status.CompletedIndexes, d.completions()).union(indexesOf(succeeded))
	d.succeeded = d.completed.count()
	status.CompletedIndexes = d.completed.String()
	if d.spec.BackoffLimitPerIndex == nil {
		return
	}
	d.lost = parseIndexes(ptr.Deref(status.FailedIndexes, ""), d.completions())
	var lost []int
	for _, pod := range failed {
		if index := indexOf(pod); d.isLast(pod) && !d.completed.has(index) {
			lost = append(lost, index)
		}
	}
	d.lost = d.lost.with(lost...)
	status.FailedIndexes = new(d.lost.String())

	d.last = map[int]*corev1.Pod{}
	busy := indexesOf(d.active)
	for _, pod := range failed {
		index := indexOf(pod)
		if d.completed.has(index) || d.lost.has(index) || busy.has(index) {
			continue
		}
		if have := d.last[index]; have == nil || cmp.Or(cmp.Compare(attempts(have), attempts(pod)), endOf(have).Compare(endOf(pod))) <= 0 {
			d.last[index] = pod
		}
	}
}

func indexesOf(pods []*corev1.Pod) indexes {
	var all []int
	for _, pod := range pods {
		if index := indexOf(pod); index >= 0 {
			all = append(all, index)
		}
	}
	return indexes(nil).with(all...)
}

// isLast reports whether a failed pod was the last attempt for its index.
func (d *decision) isLast(pod *corev1.Pod) bool {
	switch action, _ := failureAction(d.spec.PodFailurePolicy, pod); action {
	case batchv1.PodFailurePolicyActionFailIndex:
		return true
	case batchv1.PodFailurePolicyActionIgnore:
		return false
	}
	return failuresBefore(pod) >= int(*d.spec.BackoffLimitPerIndex)
}

func (d *decision) event(kind, reason, message string) {
	d.plan.Events = append(d.plan.Events, Event{kind, reason, message})
}

// requeueAfter requests another reconcile after a delay, unless one is due sooner.
func (d *decision) requeueAfter(after time.Duration) {
	d.plan.RequeueAfter = requeue.Sooner(d.plan.RequeueAfter, after)
}
