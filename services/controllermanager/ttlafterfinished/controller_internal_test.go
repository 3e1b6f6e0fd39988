package ttlafterfinished

import (
	"testing"
	"testing/synctest"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

func TestWrongClockDoesNotShortenTheTTL(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for name, tc := range map[string]struct{ atStart, later time.Duration }{
		"the clock is right":            {0, 0},
		"the clock jumps ahead":         {0, year},
		"the clock is ahead at a start": {year, year},
	} {
		synctest.Test(t, func(t *testing.T) {
			finished := batchv1.JobCondition{Type: batchv1.JobComplete, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()}
			job := &batchv1.Job{
				Namespace: "default", Name: "job",
				Spec:   batchv1.JobSpec{TTLSecondsAfterFinished: ptr.To[int32](3600)},
				Status: batchv1.JobStatus{Conditions: []batchv1.JobCondition{finished}},
			}
			skew := tc.atStart
			wall := func() time.Time { return time.Now().Add(skew) }
			c := &Controller{jobs: informer.New[*batchv1.Job](nil, informer.Options{}), clock: retention.New(wall)}
			c.jobs.Preload([]*batchv1.Job{job})

			time.Sleep(10 * time.Minute)
			skew = tc.later
			result, err := c.Reconcile(t.Context(), controller.Request{Namespace: job.Namespace, Name: job.Name})
			if err != nil || result.RequeueAfter != 50*time.Minute {
				t.Errorf("%s: the Job has %v left: %v", name, result.RequeueAfter, err)
			}
		})
	}
}
