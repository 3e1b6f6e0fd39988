package job

import (
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

func (d *decision) condition(t batchv1.JobConditionType, reason, message string) *batchv1.JobCondition {
	return &batchv1.JobCondition{Type: t, Status: corev1.ConditionTrue, LastProbeTime: d.now, LastTransitionTime: d.now, Reason: reason, Message: message}
}

// Condition returns the condition of a type if it is True, and otherwise nil.
func Condition(status *batchv1.JobStatus, t batchv1.JobConditionType) *batchv1.JobCondition {
	i := slices.IndexFunc(status.Conditions, func(c batchv1.JobCondition) bool { return c.Type == t && c.Status == corev1.ConditionTrue })
	if i < 0 {
		return nil
	}
	return &status.Conditions[i]
}

// Finished returns a Job's Complete or Failed condition, or nil.
func Finished(job *batchv1.Job) *batchv1.JobCondition {
	if c := Condition(&job.Status, batchv1.JobComplete); c != nil {
		return c
	}
	return Condition(&job.Status, batchv1.JobFailed)
}

// evaluate determines whether the Job finishes early. An existing outcome is final; otherwise failure takes
// precedence over success.
func (d *decision) evaluate() {
	for _, t := range []batchv1.JobConditionType{batchv1.JobSuccessCriteriaMet, batchv1.JobFailureTarget} {
		d.outcome = Condition(&d.plan.Status, t)
		if d.outcome != nil {
			return
		}
	}
	if reason, message := d.failure(); reason != "" {
		d.outcome = d.condition(batchv1.JobFailureTarget, reason, message)
		return
	}
	if rule, met := successRule(d.spec.SuccessPolicy, d.completed, d.completions()); met {
		d.outcome = d.condition(batchv1.JobSuccessCriteriaMet, batchv1.JobReasonSuccessPolicy, fmt.Sprintf("Matched rules at index %d", rule))
	}
}

// failure returns Kubernetes' reason and message if the Job fails, and otherwise "".
func (d *decision) failure() (reason, message string) {
	for _, pod := range d.Pods {
		if d.spec.PodFailurePolicy != nil && d.hasFailed(pod) {
			if action, why := failureAction(d.spec.PodFailurePolicy, pod); action == batchv1.PodFailurePolicyActionFailJob {
				return batchv1.JobReasonPodFailurePolicy, why
			}
		}
	}
	if limit := int(ptr.Deref(d.spec.BackoffLimit, 6)); d.failed > limit || d.restartedTooOften(limit) {
		return batchv1.JobReasonBackoffLimitExceeded, "Job has reached the specified backoff limit"
	}
	if left, limited := d.deadline(); limited {
		if left <= 0 {
			return batchv1.JobReasonDeadlineExceeded, "Job was active longer than specified deadline"
		}
		d.requeueAfter(left)
	}
	switch lost := d.lost.count(); {
	case d.spec.MaxFailedIndexes != nil && lost > int(*d.spec.MaxFailedIndexes):
		return batchv1.JobReasonMaxFailedIndexesExceeded, "Job has exceeded the specified maximal number of failed indexes"
	case lost > 0 && lost+d.completed.count() >= d.completions():
		return batchv1.JobReasonFailedIndexes, "Job has failed indexes"
	}
	return "", ""
}

// restartedTooOften applies backoffLimit to container restarts with restartPolicy OnFailure.
func (d *decision) restartedTooOften(limit int) bool {
	if d.spec.Template.Spec.RestartPolicy != corev1.RestartPolicyOnFailure {
		return false
	}
	restarts := 0
	for _, pod := range d.Pods {
		if pod.Status.Phase != corev1.PodRunning && pod.Status.Phase != corev1.PodPending {
			continue
		}
		for _, s := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
			restarts += int(s.RestartCount)
		}
	}
	return restarts > 0 && restarts >= limit
}

// reached reports whether enough pods succeeded and none runs any more.
func (d *decision) reached() bool {
	enough := d.succeeded > 0
	if d.spec.Completions != nil {
		enough = d.succeeded >= d.completions()
	}
	return enough && len(d.active)+len(d.plan.Create) == len(d.deleted)
}

// suspend updates the Suspended condition.
func (d *decision) suspend() {
	status := &d.plan.Status
	i := slices.IndexFunc(status.Conditions, func(c batchv1.JobCondition) bool { return c.Type == batchv1.JobSuspended })
	is := i >= 0 && status.Conditions[i].Status == corev1.ConditionTrue
	if is == d.suspended() || d.Job.DeletionTimestamp != nil {
		return
	}
	next := d.condition(batchv1.JobSuspended, "JobSuspended", "Job suspended")
	if is {
		next = d.condition(batchv1.JobSuspended, "JobResumed", "Job resumed")
		next.Status = corev1.ConditionFalse
		d.event(corev1.EventTypeNormal, "Resumed", next.Message)
	} else {
		// Suspended time does not count towards the deadline.
		status.StartTime = nil
		d.event(corev1.EventTypeNormal, "Suspended", next.Message)
	}
	if i < 0 {
		status.Conditions = append(status.Conditions, *next)
	} else {
		status.Conditions[i] = *next
	}
}

// conclude adds the outcome's interim condition, and the final one when no pods remain.
func (d *decision) conclude(left bool) {
	if d.outcome == nil {
		return
	}
	status := &d.plan.Status
	if Condition(status, d.outcome.Type) == nil {
		status.Conditions = append(status.Conditions, *d.outcome)
	}
	uncounted := status.UncountedTerminatedPods
	if left || status.Active > 0 || *status.Terminating > 0 || len(uncounted.Succeeded)+len(uncounted.Failed) > 0 {
		return
	}
	d.plan.RequeueAfter = 0
	if status.StartTime == nil && !(d.suspended() && d.spec.Completions != nil && d.completions() == 0) {
		status.StartTime = &d.now // The Job finished while suspended.
	}
	if d.outcome.Type == batchv1.JobFailureTarget {
		status.Conditions = append(status.Conditions, *d.condition(batchv1.JobFailed, d.outcome.Reason, d.outcome.Message))
		d.event(corev1.EventTypeWarning, d.outcome.Reason, d.outcome.Message)
		return
	}
	status.Conditions = append(status.Conditions, *d.condition(batchv1.JobComplete, d.outcome.Reason, d.outcome.Message))
	status.CompletionTime = &d.now
	if d.spec.Completions != nil && d.succeeded > d.completions() {
		d.event(corev1.EventTypeWarning, "TooManySucceededPods", "Too many succeeded pods running after completion count reached")
	}
	d.event(corev1.EventTypeNormal, "Completed", "Job completed")
}
