package diagnosis

import (
	"fmt"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
)

// failedAttempts is how often each of a Job's parallel pods may fail before the retries are a problem.
const failedAttempts = 3

// jobs reports the Jobs that have failed or keep failing. For a CronJob, only the newest Job with such a result, or with a
// success, counts.
func (s *workloadRules) jobs() {
	var owners []ref
	last := map[ref]*batchv1.Job{}
	for job := range each[batchv1.Job](s.scan, jobs, s.namespace) {
		r := jobs.of(job)
		if owner := metav1.GetControllerOfNoCopy(job); owner != nil && owner.Kind == cronJobs.name {
			r = ref{cronJobs, job.Namespace, owner.Name}
		}
		if job.DeletionTimestamp != nil || ptr.Deref(job.Spec.Suspend, false) || resultIsKnown(job) {
			continue
		}
		running := jobFailure(job) == nil && job.Status.CompletionTime == nil
		if running && job.Status.Active == 0 {
			s.failedCreate(jobs, job, r, failing)
		}
		switch {
		case running && !s.keepsFailing(job):
		case last[r] == nil:
			owners, last[r] = append(owners, r), job
		case job.CreationTimestamp.After(last[r].CreationTimestamp.Time):
			last[r] = job
		}
	}
	for _, r := range owners {
		if c := jobFailure(last[r]); c != nil {
			s.failedJob(r, last[r], c)
		} else if last[r].Status.CompletionTime == nil {
			s.failingJob(r, last[r])
		}
	}
}

// resultIsKnown reports whether a user has stopped a Job, or gets its exit code from `muster compose run`.
func resultIsKnown(job *batchv1.Job) bool { return composemeta.Stopped(job) || composemeta.OneOff(job) }

// attempts are the pods of a Job.
type attempts struct {
	// failed are the pods that have failed, or in which a container has. newest is the last of them to be created.
	failed []*corev1.Pod
	newest *corev1.Pod
	// rebooted counts the failed pods that ended with their node.
	rebooted int32
	// container and exit describe the failure of the newest, if a container has failed.
	container *corev1.ContainerStatus
	exit      *corev1.ContainerStateTerminated
	// started is the start of the oldest container that still runs.
	started time.Time
}

func (s *workloadRules) attemptsOf(job *batchv1.Job) (a attempts) {
	for m := range s.space(job.Namespace).pods.matching(map[string]string{batchv1.JobNameLabel: job.Name}) {
		pod := as[corev1.Pod](m.Object())
		if pod == nil {
			continue
		}
		for _, c := range pod.Status.ContainerStatuses {
			if c.State.Running != nil {
				a.started = earliest(a.started, c.State.Running.StartedAt.Time)
			}
		}
		c := failedContainer(pod)
		if c == nil && pod.Status.Phase != corev1.PodFailed {
			continue
		}
		a.failed = append(a.failed, pod)
		if c != nil && podstate.Rebooted(c) {
			a.rebooted++
		}
		if a.newest == nil || pod.CreationTimestamp.After(a.newest.CreationTimestamp.Time) {
			a.newest, a.container = pod, c
		}
	}
	if a.container != nil {
		a.exit = podstate.LastExit(a.container)
	}
	return a
}

// failedContainer returns a container whose last run has failed, or nil.
func failedContainer(pod *corev1.Pod) *corev1.ContainerStatus {
	if pod.Status.Phase == corev1.PodFailed {
		return podstate.FailureOf(pod).Container
	}
	for _, c := range podstate.Containers(pod) {
		if exit := podstate.LastExit(&c); exit != nil && exit.ExitCode != 0 && !podstate.Rebooted(&c) {
			return &c
		}
	}
	return nil
}

// keepsFailing reports whether all attempts of a running Job have failed. With the default backoff, the Job would give up
// only after ten minutes.
func (s *workloadRules) keepsFailing(job *batchv1.Job) bool {
	restarts := job.Spec.Template.Spec.RestartPolicy == corev1.RestartPolicyOnFailure
	limit := failedAttempts * max(ptr.Deref(job.Spec.Parallelism, 1), 1)
	if job.Status.Succeeded > 0 || (!restarts && job.Status.Failed < limit) {
		return false
	}
	a := s.attemptsOf(job)
	if a.exit == nil || (!a.started.IsZero() && health.Recovered(a.exit, a.started, s.now)) {
		return false
	}
	// The status also counts the pods that a drain has deleted, so a pod must have failed by its own fault.
	hasOwnFailure := len(a.failed) > int(a.rebooted)
	replaced := hasOwnFailure && job.Status.Failed-a.rebooted >= limit
	return replaced || (health.CrashLoops(a.newest, a.container, s.roleOf, s.now) && a.container.RestartCount >= failedAttempts-1)
}

func (s *workloadRules) failingJob(r ref, job *batchv1.Job) {
	s.reportJob(job, &problem{id: r.id(finding.JobFailed), cause: finding.JobFailing, subject: r, since: job.CreationTimestamp.Time,
		title: r.name + " keeps failing", explanation: "Job " + job.Name + " has failed repeatedly, and is still retrying.",
		next: "Read the logs. A Job keeps its pod template, so delete the Job after you have corrected the template.", command: logs(r)})
}

func jobFailure(job *batchv1.Job) *batchv1.JobCondition {
	for i, c := range job.Status.Conditions {
		if c.Type == batchv1.JobFailed && c.Status == corev1.ConditionTrue {
			return &job.Status.Conditions[i]
		}
	}
	return nil
}

func (s *workloadRules) failedJob(r ref, job *batchv1.Job, c *batchv1.JobCondition) {
	p := &problem{cause: finding.JobFailed, subject: r, since: c.LastTransitionTime.Time, title: r.name + " failed", explanation: sentence(c.Message),
		next: "Read the logs. Then delete the Job, and create it again if you need it.", command: runLogs(r)}
	if r.kind == cronJobs {
		// The history limit may have removed a later Job that succeeded.
		if cron, _ := get[batchv1.CronJob](s.scan, r); cron != nil &&
			(ptr.Deref(cron.Spec.Suspend, false) || (cron.Status.LastSuccessfulTime != nil && cron.Status.LastSuccessfulTime.After(p.since))) {
			return
		}
		p.title, p.next = "The last run of "+r.name+" failed", "Read the logs. The problem ends with the next successful run."
	}
	switch c.Reason {
	case batchv1.JobReasonBackoffLimitExceeded:
		p.explanation = fmt.Sprintf("Job %s gave up after %s.", job.Name, advice.Count(int(ptr.Deref(job.Spec.BackoffLimit, 6))+1, "attempt"))
	case batchv1.JobReasonDeadlineExceeded:
		p.explanation = fmt.Sprintf("Job %s did not finish within its deadline of %s.", job.Name, advice.Count(int(ptr.Deref(job.Spec.ActiveDeadlineSeconds, 0)), "second"))
	}
	s.reportJob(job, p)
}

// reportJob reports the problem of a Job with its last failure.
func (s *workloadRules) reportJob(job *batchv1.Job, p *problem) {
	a := s.attemptsOf(job)
	switch {
	case a.exit != nil:
		p.explanation += " " + s.withLastWords(a.newest, advice.Exited(a.newest, a.container.Name, a.exit)+".", a.exit)
		p.log = logOfExit(a.newest, a.container)
	case a.newest != nil:
		p.explanation += " " + s.failure(a.newest)
	default: // A Job deletes its active pods when it gives up.
		p.log = s.archivedLog(jobs.of(job), job.CreationTimestamp.Time)
	}
	blameJobUnits(p, &job.Spec.Template.Spec)
	p = s.report(p)
	s.blame(p, jobs.of(job))
	for _, pod := range a.failed {
		s.blame(p, pods.of(pod))
	}
}
