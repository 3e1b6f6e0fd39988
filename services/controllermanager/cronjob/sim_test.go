package cronjob_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/controllermanager/cronjob"
)

// sim is a cluster of one CronJob: it carries out plans as the server would, and has a
// clock of its own.
type sim struct {
	t           testing.TB
	now         time.Time
	cron        *batchv1.CronJob // replaced, never changed
	version     int
	jobs        map[string]*batchv1.Job // the same holds for each
	rescheduled time.Time
	notes       []cronjob.Event
	sequence    int
	log         []string
}

func newSim(t testing.TB, now time.Time, spec batchv1.CronJobSpec) *sim {
	return &sim{t: t, now: now, jobs: map[string]*batchv1.Job{}, cron: &batchv1.CronJob{
		Namespace: "default", Name: "tick", UID: "cron", CreationTimestamp: metav1.NewTime(now), Spec: spec,
	}}
}

// view is what a leader knows: it may be old.
type view struct {
	cron    *batchv1.CronJob
	version int
	jobs    map[string]*batchv1.Job
}

func (s *sim) view() view { return view{s.cron, s.version, maps.Clone(s.jobs)} }

func (s *sim) edit(change func(*batchv1.CronJob)) {
	s.cron = s.cron.DeepCopy()
	change(s.cron)
	s.version++
}

func (s *sim) say(format string, args ...any) { s.log = append(s.log, fmt.Sprintf(format, args...)) }

func (s *sim) tell(events []cronjob.Event) {
	for _, e := range events {
		s.say("  %s %s: %s", e.Type, e.Reason, e.Message)
	}
}

// decide is one round of a leader with that view and clock. The server refuses what was
// planned with an old CronJob.
func (s *sim) decide(v view, now time.Time) cronjob.Plan {
	jobs := v.jobs
	for _, ref := range v.cron.Status.Active {
		if _, known := jobs[ref.Name]; !known && s.jobs[ref.Name] != nil {
			jobs[ref.Name] = s.jobs[ref.Name] // The controller asks the server for these.
		}
	}
	plan := cronjob.Decide(cronjob.Observed{CronJob: v.cron, Jobs: slices.Collect(maps.Values(jobs)), Rescheduled: s.rescheduled, Now: now})
	s.tell(slices.DeleteFunc(slices.Clone(plan.Notes), func(e cronjob.Event) bool { return slices.Contains(s.notes, e) }))
	s.notes = plan.Notes
	fresh := v.version == s.version
	switch {
	case plan.Status != nil && fresh:
		s.edit(func(cron *batchv1.CronJob) { cron.Status = *plan.Status })
		s.tell(plan.Changes)
	case plan.Status == nil:
		for _, job := range plan.Delete {
			s.remove(job)
		}
		if plan.Start != nil && fresh {
			s.start(plan.Start)
		}
	}
	return plan
}

func (s *sim) start(start *cronjob.Start) {
	for _, job := range start.Replaces {
		if s.jobs[job.Name] == nil {
			return // The server refuses all of it.
		}
	}
	for _, job := range start.Replaces {
		s.remove(job)
	}
	s.edit(func(cron *batchv1.CronJob) { cron.Status = start.Status })
	if s.jobs[start.Job.Name] != nil {
		return
	}
	s.sequence++
	job := start.Job.DeepCopy()
	job.UID = types.UID(fmt.Sprint(s.sequence))
	s.jobs[job.Name] = job
	s.say("start %s for %s", job.Name, job.Annotations[batchv1.CronJobScheduledTimestampAnnotation])
	s.tell(start.Events)
}

func (s *sim) remove(job *batchv1.Job) {
	if now := s.jobs[job.Name]; now != nil && now.UID == job.UID {
		delete(s.jobs, job.Name)
		s.say("delete %s", job.Name)
	}
}

// end has a job end.
func (s *sim) end(name string, how batchv1.JobConditionType) {
	job := s.jobs[name].DeepCopy()
	job.Status.StartTime, job.Status.CompletionTime = new(job.CreationTimestamp), new(metav1.NewTime(s.now))
	if how == batchv1.JobFailed {
		job.Status.CompletionTime = nil
	}
	job.Status.Conditions = []batchv1.JobCondition{{Type: how, Status: corev1.ConditionTrue}}
	s.jobs[name] = job
}

// settle decides until there is nothing to do at this moment, and returns when to look
// again.
func (s *sim) settle() time.Duration {
	for range 20 {
		plan := s.decide(s.view(), s.now)
		if plan.Status == nil && plan.Start == nil && len(plan.Delete) == 0 {
			return plan.RequeueAfter
		}
	}
	s.t.Fatalf("does not settle:\n%s", strings.Join(s.log, "\n"))
	return 0
}

// run lets time pass, and the controller wake when it wants to.
func (s *sim) run(until time.Time) {
	for {
		wait := s.settle()
		if wait <= 0 || s.now.Add(wait).After(until) {
			s.now = until
			return
		}
		s.now = s.now.Add(wait)
	}
}

// running are the jobs that have not ended, by name.
func (s *sim) running() []string {
	var out []string
	for name, job := range s.jobs {
		if len(job.Status.Conditions) == 0 {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}
