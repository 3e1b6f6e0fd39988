package expiredjob_test

import (
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/expiredjob"
)

func TestOnlyARecentFailureWithoutACronJobHasAnEvent(t *testing.T) {
	now := time.Unix(1e9, 0)
	ofCronJob := []metav1.OwnerReference{{Kind: "CronJob", Controller: new(true)}}
	for name, c := range map[string]struct {
		result batchv1.JobConditionType
		age    time.Duration
		owners []metav1.OwnerReference
		want   bool
	}{
		"failed":       {result: batchv1.JobFailed, want: true},
		"succeeded":    {result: batchv1.JobComplete},
		"long ago":     {result: batchv1.JobFailed, age: expiredjob.Retention},
		"of a CronJob": {result: batchv1.JobFailed, owners: ofCronJob},
	} {
		job := &batchv1.Job{Name: "migrate", OwnerReferences: c.owners}
		job.Status.Conditions = []batchv1.JobCondition{{Type: c.result, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(now.Add(-c.age))}}
		if got := expiredjob.Event(job, now); (got != nil) != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
