package cronjob

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// instantiate is the annotation that kubectl create job --from=cronjob sets.
const instantiate = "cronjob.kubernetes.io/instantiate"

// newJob builds the Job for a scheduled time. Its name derives from that time, which prevents duplicates.
func newJob(cron *batchv1.CronJob, at time.Time) (*batchv1.Job, error) {
	zone, err := time.LoadLocation(ptr.Deref(cron.Spec.TimeZone, ""))
	if err != nil {
		return nil, err
	}
	template := cron.Spec.JobTemplate.DeepCopy()
	annotations := maps.Clone(template.Annotations)
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[batchv1.CronJobScheduledTimestampAnnotation] = at.In(zone).Format(time.RFC3339)
	return &batchv1.Job{
		Namespace: cron.Namespace, Name: fmt.Sprintf("%s-%d", cron.Name, at.Unix()/60),
		Labels: template.Labels, Annotations: annotations,
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(cron, kind)},
		Spec:            template.Spec,
	}, nil
}

// reference returns a Job's entry in status.active. A Job that is not stored yet has no UID.
func reference(job *batchv1.Job) corev1.ObjectReference {
	return corev1.ObjectReference{
		APIVersion: batchv1.SchemeGroupVersion.String(), Kind: "Job",
		Namespace: job.Namespace, Name: job.Name, UID: job.UID, ResourceVersion: job.ResourceVersion,
	}
}

// isOf reports whether the reference is to the job.
func isOf(ref corev1.ObjectReference, job *batchv1.Job) bool {
	return ref.Name == job.Name && (ref.UID == "" || ref.UID == job.UID)
}

// outcome returns Complete or Failed for a finished Job, and otherwise "".
func outcome(job *batchv1.Job) batchv1.JobConditionType {
	for _, c := range job.Status.Conditions {
		if (c.Type == batchv1.JobComplete || c.Type == batchv1.JobFailed) && c.Status == corev1.ConditionTrue {
			return c.Type
		}
	}
	return ""
}

// oldest returns the Jobs with that outcome that exceed the history limit. A nil limit keeps all.
func oldest(jobs []*batchv1.Job, of batchv1.JobConditionType, limit *int32) []*batchv1.Job {
	if limit == nil {
		return nil
	}
	var ended []*batchv1.Job
	for _, job := range jobs {
		if outcome(job) == of && job.DeletionTimestamp == nil {
			ended = append(ended, job)
		}
	}
	slices.SortFunc(ended, func(a, b *batchv1.Job) int {
		return cmp.Or(compareStart(a.Status.StartTime, b.Status.StartTime), cmp.Compare(a.Name, b.Name))
	})
	return ended[:max(0, len(ended)-int(*limit))]
}

// compareStart puts jobs that never started last, as Kubernetes does.
func compareStart(a, b *metav1.Time) int {
	switch {
	case a == nil && b == nil:
		return 0
	case a == nil:
		return 1
	case b == nil:
		return -1
	}
	return a.Compare(b.Time)
}
