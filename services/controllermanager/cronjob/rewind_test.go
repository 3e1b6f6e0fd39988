package cronjob_test

import (
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/controllermanager/cronjob"
)

func TestScheduleResumesAfterAClockJump(t *testing.T) {
	now := time.Date(2026, 1, 5, 10, 0, 30, 0, time.UTC)
	for _, c := range []struct {
		ahead           time.Duration
		settled, starts bool
	}{{8760 * time.Hour, true, true}, {8760 * time.Hour, false, false}, {2 * time.Hour, true, false}} {
		cron := &batchv1.CronJob{Spec: batchv1.CronJobSpec{Schedule: "* * * * *"}}
		cron.Status.LastScheduleTime = new(metav1.NewTime(now.Add(c.ahead)))
		if plan := cronjob.Decide(cronjob.Observed{CronJob: cron, Now: now, ClockSettled: c.settled}); plan.Status != nil {
			cron.Status = *plan.Status
		}
		plan := cronjob.Decide(cronjob.Observed{CronJob: cron, Now: now.Add(time.Minute), ClockSettled: c.settled})
		if (plan.Start != nil) != c.starts {
			t.Errorf("%+v: %+v", c, plan)
		}
	}
}
