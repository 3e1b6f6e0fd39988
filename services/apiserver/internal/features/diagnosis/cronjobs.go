package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/cronschedule"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/internal/process/instant"
)

const (
	// minNoticedTTL is the lowest ttlSecondsAfterFinished with which the CronJob controller reliably records a Job's success.
	minNoticedTTL = 10
	// lostRuns is how many runs in a row may be replaced, deleted or missed before that is a problem.
	lostRuns = 3
	// shortPeriod is the longest period for which the events of one hour show lostRuns.
	shortPeriod = 10 * time.Minute
)

// cronRuns is what is known of the runs of one CronJob. The rules count the runs that the controller has attempted, and
// not the time since the last success, because that time includes the downtime of the servers.
type cronRuns struct {
	*workloadRules
	cron     *batchv1.CronJob
	subject  ref
	schedule cron.Schedule
	// succeeded is the last success, or zero. since is the later of that and the CronJob's last change.
	succeeded, since time.Time
}

// cronJobs reports the CronJobs that cannot start Jobs, or whose runs do not succeed.
func (s *workloadRules) cronJobs() {
	for c := range each[batchv1.CronJob](s.scan, cronJobs, s.namespace) {
		if ptr.Deref(c.Spec.Suspend, false) {
			continue
		}
		runs := s.runsOf(c)
		runs.deletedRun()
		runs.failsByTurns()
		runs.cannotStart()
		runs.overdue()
	}
}

func (s *workloadRules) runsOf(c *batchv1.CronJob) *cronRuns {
	runs := &cronRuns{workloadRules: s, cron: c, subject: cronJobs.of(c)}
	runs.succeeded = runs.lastSuccess()
	runs.since = instant.Latest(runs.succeeded, modified(c))
	return runs
}

func (r *cronRuns) scheduled() time.Time {
	return ptr.Deref(r.cron.Status.LastScheduleTime, metav1.Time{}).Time
}

// recordsSuccess reports whether the CronJob's status has the last success.
func (r *cronRuns) recordsSuccess() bool {
	return ptr.Deref(r.cron.Spec.JobTemplate.Spec.TTLSecondsAfterFinished, minNoticedTTL) >= minNoticedTTL
}

// lastSuccess also considers the events of Jobs that were deleted before the controller saw their result.
func (r *cronRuns) lastSuccess() time.Time {
	last := ptr.Deref(r.cron.Status.LastSuccessfulTime, metav1.Time{}).Time
	if r.recordsSuccess() {
		return last
	}
	prefix := r.cron.Name + "-"
	for _, e := range prefixedIf[corev1.Event](r.scan, "events", r.cron.Namespace, prefix, isScheduledRun) {
		isRun := e.InvolvedObject.Kind == jobs.name && strings.TrimRight(e.InvolvedObject.Name, "0123456789") == prefix
		if isRun && e.Reason == "Completed" {
			last = instant.Latest(last, warning.Time(e))
		}
	}
	return last
}

// isScheduledRun reports whether the name of a Job, or of a Job's event, has only a scheduled time after a CronJob's name and a dash.
func isScheduledRun(suffix string) bool {
	rest := strings.TrimLeft(suffix, "0123456789")
	return rest == "" || rest[0] == '.'
}

// eventsSince returns the CronJob's events with a reason that first occurred after a time, oldest first.
func (r *cronRuns) eventsSince(t time.Time, reason string) []*corev1.Event {
	return slices.DeleteFunc(r.events(cronJobs, r.cron), func(e *corev1.Event) bool {
		return e.Reason != reason || !e.FirstTimestamp.After(t)
	})
}

// cannotStart reports the errors of the CronJob controller.
func (r *cronRuns) cannotStart() {
	// An event from before the last run or the last change is history.
	changed := instant.Latest(modified(r.cron), r.scheduled())
	for _, e := range r.warnings(cronJobs, r.cron, "FailedCreate", "InvalidSchedule", "UnparseableSchedule", "UnknownTimeZone") {
		if warning.Time(e).Before(changed) {
			continue
		}
		r.report(&problem{
			cause:       finding.CronJobNotRunning,
			subject:     r.subject,
			since:       r.began(cronJobs, r.cron, e),
			title:       r.cron.Name + " does not run on schedule",
			explanation: sentence(e.Message),
			next:        "Check the CronJob's schedule, starting deadline and events.",
			command:     r.subject.describe(),
		})
	}
}

// deletedRun reports a CronJob whose last run has not succeeded, if its failed Jobs are deleted automatically.
func (r *cronRuns) deletedRun() {
	spec, scheduled := &r.cron.Spec, r.scheduled()
	kept := spec.JobTemplate.Spec.TTLSecondsAfterFinished == nil && ptr.Deref(spec.FailedJobsHistoryLimit, 1) > 0
	if kept || scheduled.IsZero() || !r.succeeded.Before(scheduled) {
		return
	}
	// While a Job runs, only an event has the result of the run before it.
	running := len(r.cron.Status.Active) > 0
	if running || !r.recordsSuccess() {
		e := r.lastEvent(cronJobs, r.cron, "SawCompletedJob")
		if e == nil || !sawFailure(e) || r.succeeded.After(warning.Time(e)) {
			return
		}
	}
	p := &problem{
		cause:       finding.JobFailed,
		subject:     r.subject,
		since:       scheduled,
		title:       "The last run of " + r.cron.Name + " failed",
		explanation: "The run has not succeeded, and its Job has been deleted.",
		next:        "Read the logs. The problem ends with the next successful run.",
		command:     runLogs(r.subject),
	}
	if !running {
		p.log = r.archivedLog(r.subject, scheduled)
	}
	r.report(p)
}

func sawFailure(e *corev1.Event) bool { return cause.OfEvent(e).Code == finding.JobFailed }

// overdue reports a CronJob whose runs neither fail nor succeed.
func (r *cronRuns) overdue() {
	schedule, err := cronschedule.Parse(&r.cron.Spec)
	if err != nil {
		return // The controller reports the error.
	}
	r.schedule = schedule
	for _, rule := range []func() *problem{r.hungRun, r.unfinishedRuns, r.replacedRuns, r.missedRuns} {
		if p := rule(); p != nil {
			r.reportOverdue(p)
			return
		}
	}
}

// reportOverdue reports a problem unless another problem explains it.
func (r *cronRuns) reportOverdue(p *problem) {
	p.cause = finding.CronJobNotRunning
	p.subject = r.subject
	p.explanation += " " + r.lastSuccessText()
	replacedSoon := r.cron.Spec.ConcurrencyPolicy == batchv1.ReplaceConcurrent && r.period(r.since) <= 2*grace
	known := r.blamed[r.subject]
	if known != nil && !p.tentative { // A tentative cause must not delay the alert.
		known.tentative = false
	}
	switch {
	case known == nil:
		r.report(p)
	case known.id == r.subject.id(finding.JobFailed):
		if p.log != nil && p.log.Pod != "" { // The run that has failed is not the run that hangs.
			known.note("overdue", p.explanation)
		}
	case replacedSoon && known.subject.kind != nodes: // The problem of a pod ends with the pod, before its alert fires.
		p.note("pods", known.title+". "+known.explanation)
		r.report(p)
	}
}

func (r *cronRuns) lastSuccessText() string {
	if r.succeeded.IsZero() {
		return "No run has succeeded yet."
	}
	return "The last successful run ended at " + instant.Format(r.succeeded.UTC()) + "."
}

// period returns the time between the first two scheduled times after t.
func (r *cronRuns) period(t time.Time) time.Duration {
	first := r.schedule.Next(t)
	if first.IsZero() {
		return 0
	}
	return max(r.schedule.Next(first).Sub(first), 0)
}

// hungRun returns the problem of a run that takes much longer than the schedule and the earlier runs suggest.
func (r *cronRuns) hungRun() *problem {
	for _, active := range r.cron.Status.Active {
		job, _ := get[batchv1.Job](r.scan, ref{jobs, r.cron.Namespace, active.Name})
		if job == nil || job.Status.CompletionTime != nil || jobFailure(job) != nil || ptr.Deref(job.Spec.Suspend, false) {
			continue
		}
		if !r.past(job.CreationTimestamp.Time, grace) {
			continue
		}
		limit := r.runLimit(job)
		began, log := r.currentAttempt(job)
		if !r.past(began, limit) {
			continue
		}
		p := &problem{
			since:       began,
			title:       "A run of " + r.cron.Name + " does not finish",
			explanation: fmt.Sprintf("Job %s has been active for more than %s.", job.Name, duration.HumanDuration(limit)),
			next:        "Read the logs, and delete the Job if it hangs. Set activeDeadlineSeconds in the Job template to limit later runs.",
			command:     logs(jobs.of(job)).or(jobs.of(job).action(advice.Delete, "delete")),
			log:         log,
			affected:    with(nil, jobs.of(job)),
		}
		if r.cron.Spec.ConcurrencyPolicy == batchv1.ForbidConcurrent {
			p.explanation += " No other run starts meanwhile, because concurrencyPolicy is Forbid."
		} else if n := len(r.cron.Status.Active); n > 1 {
			p.explanation += fmt.Sprintf(" %d runs are active.", n)
		}
		return p
	}
	return nil
}

// runLimit returns how long a run may take.
func (r *cronRuns) runLimit(job *batchv1.Job) time.Duration {
	period := r.period(job.CreationTimestamp.Time)
	usual, known := r.longestSuccess()
	if !known {
		return max(min(6*period, max(period+time.Hour, 6*time.Hour)), grace)
	}
	bySchedule := min(4*period, max(2*period, longGrace), period+time.Hour)
	return max(bySchedule, 3*usual, grace)
}

// longestSuccess returns the longest duration of the CronJob's successful Jobs that still exist.
func (r *cronRuns) longestSuccess() (longest time.Duration, known bool) {
	prefix := r.cron.Name + "-"
	scheduled := prefixedIf[batchv1.Job](r.scan, jobs.resource, r.cron.Namespace, prefix, isScheduledRun)
	manual := prefixedIf[batchv1.Job](r.scan, jobs.resource, r.cron.Namespace, prefix, func(suffix string) bool { return !isScheduledRun(suffix) })
	for _, job := range slices.Concat(scheduled, manual) {
		if metav1.IsControlledBy(job, r.cron) && job.Status.CompletionTime != nil {
			longest = max(longest, job.Status.CompletionTime.Sub(job.CreationTimestamp.Time))
			known = true
		}
	}
	return longest, known
}

// currentAttempt returns when a Job last created a pod or started a container. A reboot therefore restarts
// the time. The log is that of a running container, or nil.
func (r *cronRuns) currentAttempt(job *batchv1.Job) (began time.Time, log *Log) {
	began = instant.Latest(job.CreationTimestamp.Time, ptr.Deref(job.Status.StartTime, metav1.Time{}).Time)
	for m := range r.space(job.Namespace).pods.matching(map[string]string{batchv1.JobNameLabel: job.Name}) {
		pod := as[corev1.Pod](m.Object())
		if pod == nil {
			continue
		}
		began = instant.Latest(began, pod.CreationTimestamp.Time)
		for _, c := range slices.Concat(pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses) {
			if c.State.Running != nil && log == nil {
				began = instant.Latest(began, c.State.Running.StartedAt.Time)
				log = logOfRun(pod, c.Name)
			}
		}
	}
	return began, log
}

// unfinishedRuns returns the problem of runs that have ended without a success, and have left no failed Job.
func (r *cronRuns) unfinishedRuns() *problem {
	first := r.schedule.Next(r.since)
	if first.IsZero() || r.scheduled().Before(first) {
		return nil
	}
	replaces := r.cron.Spec.ConcurrencyPolicy == batchv1.ReplaceConcurrent
	ended := len(r.eventsSince(r.since, "SuccessfulCreate")) - len(r.cron.Status.Active)
	if ended < lostRuns && (!replaces || !r.replacedRareRuns(first)) {
		return nil
	}
	p := &problem{
		since:       first,
		title:       "The runs of " + r.cron.Name + " do not succeed",
		explanation: "Several runs in a row have ended without a success, and their Jobs have been deleted.",
		next:        "Read the logs. The problem ends with the next successful run.",
		command:     runLogs(r.subject),
		log:         r.archivedLog(r.subject, first),
	}
	if replaces {
		p.title = "The runs of " + r.cron.Name + " do not finish"
		p.explanation = "Several runs in a row have not succeeded before the next run was due, and concurrencyPolicy Replace deletes such a run."
		p.next = "Read the logs to see whether the runs hang. If they need more time, change the schedule or set concurrencyPolicy to Forbid."
	}
	return p
}

// replacedRareRuns reports whether two scheduled runs since first have not succeeded, for a schedule whose events expire
// too soon to count them. A run that has started late follows a downtime, and proves nothing.
func (r *cronRuns) replacedRareRuns(first time.Time) bool {
	third := r.schedule.Next(r.schedule.Next(first))
	if third.Sub(first) <= 2*shortPeriod || r.scheduled().Before(third) || !r.recordsSuccess() {
		return false
	}
	return slices.ContainsFunc(r.cron.Status.Active, func(active corev1.ObjectReference) bool {
		job, _ := get[batchv1.Job](r.scan, ref{jobs, r.cron.Namespace, active.Name})
		return job != nil && job.CreationTimestamp.Sub(r.scheduled()) < grace
	})
}

// missedRuns returns the problem of a run that has not started within startingDeadlineSeconds. A restart of the servers
// can cause one miss, so that is tentative if the next run follows within an hour.
func (r *cronRuns) missedRuns() *problem {
	seconds := r.cron.Spec.StartingDeadlineSeconds
	if seconds == nil || len(r.cron.Status.Active) > 0 {
		return nil
	}
	// A run that was due while the previous run was active has not been missed.
	idle := instant.Latest(r.since, r.scheduled())
	if e := r.lastEvent(cronJobs, r.cron, "SawCompletedJob", "MissingJob"); e != nil {
		idle = instant.Latest(idle, warning.Time(e))
	}
	due, period := r.schedule.Next(idle), r.period(idle)
	late := func(t time.Time) bool { return r.now.Unix()-t.Add(grace).Unix() > *seconds }
	if due.IsZero() || !late(due) {
		return nil
	}
	missedTwo := period > shortPeriod && late(due.Add(period))
	confirmed := period > time.Hour || missedTwo || len(r.eventsSince(idle, "MissSchedule")) >= lostRuns
	return &problem{
		since: due,
		title: r.cron.Name + " does not run on schedule",
		explanation: fmt.Sprintf("The run of %s did not start within the starting deadline of %s.",
			instant.Format(due.UTC()), advice.Count(int(*seconds), "second")),
		next:      "Raise startingDeadlineSeconds, so that a run can start after a downtime of the servers.",
		command:   r.subject.edit(),
		tentative: !confirmed,
	}
}
