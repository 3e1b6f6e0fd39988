// Package expiredjob defines the event that outlasts a failed Job which ttlSecondsAfterFinished deletes.
package expiredjob

import (
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/warning"
)

const (
	// Prefix begins the event's name, so that a reader finds the event without knowing the Job's name.
	Prefix = "failed-job."
	// Reason is the event's reason.
	Reason = "FailedJobExpired"
	// Retention is for how long after its failure a deleted Job is reported.
	Retention = time.Hour
)

// Event returns the event for a Job that is about to be deleted. Its first timestamp is the time of the failure. Event
// returns nil if the Job has not failed, has failed long ago, or has a CronJob, whose status records the failure.
func Event(job *batchv1.Job, now time.Time) *corev1.Event {
	if owner := metav1.GetControllerOfNoCopy(job); owner != nil && owner.Kind == "CronJob" {
		return nil
	}
	if composemeta.OneOff(job) { // The user has seen the exit code.
		return nil
	}
	for _, c := range job.Status.Conditions {
		if c.Type != batchv1.JobFailed || c.Status != corev1.ConditionTrue || now.Sub(c.LastTransitionTime.Time) >= Retention {
			continue
		}
		return &corev1.Event{
			Namespace: job.Namespace, Name: Prefix + job.Name + "." + string(job.UID),
			InvolvedObject: corev1.ObjectReference{
				APIVersion: batchv1.SchemeGroupVersion.String(), Kind: "Job", Namespace: job.Namespace, Name: job.Name, UID: job.UID,
			},
			Type:           corev1.EventTypeWarning,
			Reason:         Reason,
			Message:        warning.Truncate(c.Message),
			Source:         corev1.EventSource{Component: "ttl-after-finished-controller"},
			FirstTimestamp: c.LastTransitionTime,
			LastTimestamp:  metav1.NewTime(now),
			Count:          1,
		}
	}
	return nil
}
