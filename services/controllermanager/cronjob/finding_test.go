package cronjob_test

import (
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/services/controllermanager/cronjob"
)

func TestOnlyAFailedJobHasAFinding(t *testing.T) {
	for outcome, want := range map[batchv1.JobConditionType]finding.Finding{
		batchv1.JobComplete: {},
		batchv1.JobFailed:   {Code: finding.JobFailed},
	} {
		job := &batchv1.Job{}
		job.Name = "tick"
		job.Status.Conditions = []batchv1.JobCondition{{Type: outcome, Status: corev1.ConditionTrue}}
		cron := &batchv1.CronJob{Spec: batchv1.CronJobSpec{Suspend: new(true)}}
		cron.Status.Active = []corev1.ObjectReference{{Name: job.Name}}
		e := cronjob.Decide(cronjob.Observed{CronJob: cron, Jobs: []*batchv1.Job{job}}).Changes[0]
		parsed := cause.OfEvent(&corev1.Event{InvolvedObject: corev1.ObjectReference{Kind: "CronJob"}, Reason: e.Reason, Message: e.Err().Error()})
		if got := finding.First(finding.In(e.Err())); got != want || parsed != want {
			t.Errorf("%s: attached %+v, parsed %+v, want %+v", outcome, got, parsed, want)
		}
	}
}
