package cronjob_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/utils/ptr"
	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/testing/randtest"
)

// TestEachTimeHasOneJob lets leaders with old caches and clocks that differ decide at
// random, while jobs end, are deleted, and the CronJob is suspended and resumed. No time has two jobs,
// no policy is broken, and in the end the status tells what runs.
func TestEachTimeHasOneJob(t *testing.T) {
	randtest.Check(t, func(rt *rapid.T) {
		s := newSim(t, time.Date(2026, 3, 28, 23, 0, 0, 0, time.UTC), batchv1.CronJobSpec{
			Schedule: rapid.SampledFrom([]string{"* * * * *", "*/5 * * * *", "0 * * * *", "@every 3m"}).Draw(rt, "schedule"),
			ConcurrencyPolicy: rapid.SampledFrom([]batchv1.ConcurrencyPolicy{
				batchv1.AllowConcurrent, batchv1.ForbidConcurrent, batchv1.ReplaceConcurrent}).Draw(rt, "policy"),
			SuccessfulJobsHistoryLimit: new(rapid.Int32Range(0, 3).Draw(rt, "successful")),
			FailedJobsHistoryLimit:     new(rapid.Int32Range(0, 3).Draw(rt, "failed")),
		})
		made := map[string]bool{}
		old := []view{s.view()}
		for i := range rapid.IntRange(1, 120).Draw(rt, "steps") {
			switch what := rapid.SampledFrom([]string{"decide", "decide", "decide", "wait", "wait", "end", "delete", "suspend"}).Draw(rt, fmt.Sprint("action", i)); what {
			case "decide":
				// A leader sees some state of before, of jobs and CronJob each.
				v := rapid.SampledFrom(old[max(0, len(old)-4):]).Draw(rt, "CronJob of")
				v.jobs = maps.Clone(rapid.SampledFrom(old[max(0, len(old)-4):]).Draw(rt, "jobs of").jobs)
				before := maps.Clone(s.jobs)
				s.decide(v, s.now.Add(time.Duration(rapid.IntRange(-90, 90).Draw(rt, "clock"))*time.Second))
				s.check(rt, before, made)
			case "wait":
				s.now = s.now.Add(time.Duration(rapid.IntRange(1, rapid.SampledFrom([]int{60, 600, 10000}).Draw(rt, "at most")).Draw(rt, "seconds")) * time.Second)
			default:
				s.happen(rt, what)
			}
			old = append(old, s.view())
		}
		s.edit(func(cron *batchv1.CronJob) { cron.Spec.Suspend = nil })
		s.now = s.now.Add(3 * time.Hour)
		s.settle()
		var active []string
		for _, ref := range s.cron.Status.Active {
			active = append(active, ref.Name)
			if ref.UID != s.jobs[ref.Name].UID {
				rt.Fatalf("%s is active with the UID %q", ref.Name, ref.UID)
			}
		}
		slices.Sort(active)
		if !slices.Equal(active, s.running()) {
			rt.Fatalf("active are %v, and %v run", active, s.running())
		}
		if s.cron.Spec.ConcurrencyPolicy != batchv1.ForbidConcurrent && s.now.Sub(s.cron.Status.LastScheduleTime.Time) > time.Hour {
			rt.Fatalf("the last job is of %v, now is %v", s.cron.Status.LastScheduleTime, s.now)
		}
	})
}

// check looks at what a decision made.
func (s *sim) check(rt *rapid.T, before map[string]*batchv1.Job, made map[string]bool) {
	for name := range s.jobs {
		if before[name] != nil {
			continue
		}
		if made[name] {
			rt.Fatalf("%s was made again", name)
		}
		made[name] = true
		if running := s.running(); s.cron.Spec.ConcurrencyPolicy != batchv1.AllowConcurrent && len(running) > 1 {
			rt.Fatalf("%v run with the policy %s", running, s.cron.Spec.ConcurrencyPolicy)
		}
	}
}

// happen changes something that the controller has no say in.
func (s *sim) happen(rt *rapid.T, what string) {
	switch what {
	case "policy":
		s.edit(func(cron *batchv1.CronJob) {
			cron.Spec.ConcurrencyPolicy = rapid.SampledFrom([]batchv1.ConcurrencyPolicy{
				batchv1.AllowConcurrent, batchv1.ForbidConcurrent, batchv1.ReplaceConcurrent}).Draw(rt, "policy")
		})
	case "suspend":
		s.edit(func(cron *batchv1.CronJob) { cron.Spec.Suspend = new(!ptr.Deref(cron.Spec.Suspend, false)) })
	default:
		running := s.running()
		if len(running) == 0 {
			return
		}
		name := rapid.SampledFrom(running).Draw(rt, "job")
		if what == "delete" {
			delete(s.jobs, name)
		} else {
			s.end(name, rapid.SampledFrom([]batchv1.JobConditionType{batchv1.JobComplete, batchv1.JobFailed}).Draw(rt, "outcome"))
		}
	}
}
