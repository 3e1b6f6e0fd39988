package controllermanager_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
)

// nightly is a CronJob whose jobs are left to the test.
func nightly(schedule string, policy batchv1.ConcurrencyPolicy) *batchv1.CronJob {
	template := web(0, "v1").Spec.Template
	template.Spec.RestartPolicy = corev1.RestartPolicyNever
	return &batchv1.CronJob{
		Namespace: "default", Name: "nightly",
		Spec: batchv1.CronJobSpec{
			Schedule: schedule, ConcurrencyPolicy: policy, SuccessfulJobsHistoryLimit: new(int32(100)), FailedJobsHistoryLimit: new(int32(1)),
			JobTemplate: batchv1.JobTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": "nightly"}},
				Spec:       batchv1.JobSpec{ManagedBy: new("example.com/test"), Template: template},
			},
		},
	}
}

// finish has a job succeed.
func finish(w *world, name string) {
	w.t.Helper()
	job := get[*batchv1.Job](w, name)
	job.Status.StartTime, job.Status.CompletionTime = &job.CreationTimestamp, new(metav1.Now())
	job.Status.Conditions = []batchv1.JobCondition{{Type: batchv1.JobComplete, Status: corev1.ConditionTrue}}
	if _, err := sdk.UpdateStatus(w.ctx, w.client, job); err != nil {
		w.t.Fatal(err)
	}
}

func reasons(w *world) map[string]int {
	out := map[string]int{}
	for _, e := range list[*corev1.Event](w) {
		if e.InvolvedObject.Kind == "CronJob" {
			out[e.Reason] += int(e.Count)
		}
	}
	return out
}

// Leaders are lost, also just as they make a job, and some writes fail. Each minute has its
// job all the same, and none has two.
func TestCronJobOutlivesItsLeaders(t *testing.T) {
	inWorld(t, func(w *world) {
		create(w, nightly("* * * * *", batchv1.AllowConcurrent))
		begin := time.Now()
		calls := 0
		w.cluster.Fail(func(_ string, req any) error {
			if tx, ok := req.(*apiv1.TransactRequest); ok && len(tx.GetOperations()) == 2 {
				calls++
				if calls%3 == 0 {
					return errors.New("the network is gone")
				}
			}
			return nil
		})
		leaders := randtest.Iterations(4, 12)
		for i := range leaders {
			leader, stop := w.manage(fmt.Sprint("leader", i))
			w.within(time.Minute, "a leader", leader.Leading)
			// Some end at the full minute, when the next job is due.
			time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(4*time.Minute + time.Duration(i%4)*5*time.Millisecond)))
			stop()
		}
		_, stop := w.manage("last")
		defer stop()
		last := time.Now().Truncate(time.Minute)
		w.within(time.Minute, "the last job", func() bool {
			at := get[*batchv1.CronJob](w, "nightly").Status.LastScheduleTime
			return at != nil && !at.Time.Before(last)
		})
		jobs := list[*batchv1.Job](w)
		if want := int(last.Sub(begin.Truncate(time.Minute)) / time.Minute); len(jobs) < want-leaders || len(jobs) > want+1 {
			t.Errorf("%d jobs in %d minutes", len(jobs), want)
		}
		for _, job := range jobs {
			at, err := time.Parse(time.RFC3339, job.Annotations[batchv1.CronJobScheduledTimestampAnnotation])
			if err != nil || job.Name != fmt.Sprintf("nightly-%d", at.Unix()/60) || job.Labels["app"] != "nightly" || !metav1.IsControlledBy(job, get[*batchv1.CronJob](w, "nightly")) {
				t.Errorf("a job is %+v", job.ObjectMeta)
			}
		}
		w.within(time.Minute, "all are active", func() bool {
			active := get[*batchv1.CronJob](w, "nightly").Status.Active
			for _, ref := range active {
				if ref.UID == "" {
					return false
				}
			}
			return len(active) >= len(jobs)
		})
		if seen := reasons(w); seen["UnexpectedJob"]+seen["MissingJob"] > 0 {
			t.Errorf("events: %v", seen)
		}
	})
}

func TestCronJobReplacesAndCleansUp(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		cron := nightly("* * * * *", batchv1.ReplaceConcurrent)
		cron.Spec.SuccessfulJobsHistoryLimit = new(int32(1))
		create(w, cron)
		// At the full minute, the test would race with the creation of the next Job.
		time.Sleep(10 * time.Second)
		for range 3 { // each one takes the place of the one before
			time.Sleep(time.Minute)
			w.within(5*time.Second, "one job", func() bool {
				jobs, st := list[*batchv1.Job](w), get[*batchv1.CronJob](w, "nightly").Status
				return len(jobs) == 1 && len(st.Active) == 1 && st.Active[0].UID == jobs[0].UID
			})
		}
		for range 2 {
			finish(w, get[*batchv1.CronJob](w, "nightly").Status.Active[0].Name)
			time.Sleep(time.Minute)
		}
		w.within(5*time.Second, "one ended job and one active", func() bool { return len(list[*batchv1.Job](w)) == 2 })
		if get[*batchv1.CronJob](w, "nightly").Status.LastSuccessfulTime == nil {
			t.Error("no time of the last success")
		}
		// kubectl create job --from=cronjob/nightly makes such a job; people know of it.
		byHand := list[*batchv1.Job](w)[0]
		byHand.ObjectMeta = metav1.ObjectMeta{Namespace: "default", Name: "by-hand", Annotations: map[string]string{"cronjob.kubernetes.io/instantiate": "manual"}, OwnerReferences: byHand.OwnerReferences}
		byHand.Status = batchv1.JobStatus{}
		create(w, byHand)
		time.Sleep(3 * time.Minute)
		get[*batchv1.Job](w, "by-hand")
		seen := reasons(w)
		if seen["SawCompletedJob"] != 2 || seen["UnexpectedJob"]+seen["MissingJob"]+seen["FailedDelete"]+seen["FailedCreate"] > 0 || seen["SuccessfulDelete"] == 0 {
			t.Errorf("events: %v", seen)
		}
	})
}

// A quota that is used up by ended jobs must not keep the controller from tidying up.
func TestCronJobReportsFailedCreation(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		full := true
		w.cluster.Fail(func(_ string, req any) error {
			if tx, ok := req.(*apiv1.TransactRequest); ok && len(tx.GetOperations()) == 2 && full {
				return apierrors.NewForbidden(batchv1.Resource("jobs"), "nightly", errors.New("exceeded quota"))
			}
			return nil
		})
		create(w, nightly("* * * * *", batchv1.ForbidConcurrent))
		w.within(3*time.Minute, "an event", func() bool {
			for _, e := range list[*corev1.Event](w) {
				if e.Reason == "FailedCreate" && strings.HasPrefix(e.Message, "Error creating job: ") && strings.Contains(e.Message, "exceeded quota") {
					return true
				}
			}
			return false
		})
		full = false
		w.within(2*time.Minute, "a job", func() bool { return len(list[*batchv1.Job](w)) == 1 })
	})
}
