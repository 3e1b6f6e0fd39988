package diagnosis

import (
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
)

const (
	// A Job is a problem when it has been idle for idleListed. Its alert waits for idleAnnounced, because the Job may await a
	// slow query.
	idleListed, idleAnnounced = 10 * time.Minute, 30 * time.Minute
	// maxIdleJobs limits the Jobs of a namespace whose activity one search reads.
	maxIdleJobs = 20
)

// Period is the most recent part of a container's current run.
type Period struct {
	Run    Log
	Length time.Duration
}

// Activity is what a container has done in a Period.
type Activity struct {
	// Idle is set if the container has used next to no CPU time, disk and network.
	Idle bool
	// Lines are the last lines that an idle container has logged.
	Lines []string
	// Silent is set if the node has not responded.
	Silent bool
}

// idleJobs reports the Jobs that have no expected duration, and do no work.
func (s *workloadRules) idleJobs() {
	checked := map[string]int{}
	for job := range each[batchv1.Job](s.scan, jobs, s.namespace, inactive, failing) {
		if !s.mayHangUnnoticed(job) || checked[job.Namespace] == maxIdleJobs {
			continue
		}
		checked[job.Namespace]++
		log := s.idleRun(job, idleListed)
		if log == nil {
			continue
		}
		idle := idleListed
		if s.idleRun(job, idleAnnounced) != nil {
			idle = idleAnnounced
		}
		s.report(&problem{
			cause:   finding.JobStuck,
			subject: jobs.of(job),
			since:   s.now.Add(-idle),
			title:   job.Name + " makes no progress",
			explanation: fmt.Sprintf("For at least %d minutes, Job %s has logged nothing new, and has used almost no CPU time, disk or network.",
				int(idle.Minutes()), job.Name),
			next:      "Read the logs, and delete the Job if it hangs. If it is meant to wait, set activeDeadlineSeconds to the longest time that it may run.",
			command:   logs(jobs.of(job)).or(jobs.of(job).action(advice.Delete, "delete")),
			log:       log,
			tentative: idle < idleAnnounced,
		})
	}
}

// mayHangUnnoticed excludes the Jobs that a deadline or a controller watches, and those of Compose, which may be servers.
func (s *workloadRules) mayHangUnnoticed(job *batchv1.Job) bool {
	hasDeadline := job.Spec.ActiveDeadlineSeconds != nil || job.Spec.Template.Spec.ActiveDeadlineSeconds != nil
	// A CronJob does not list a run from `kubectl create job --from` as active.
	manual := job.Annotations["cronjob.kubernetes.io/instantiate"] == "manual"
	controlled := metav1.GetControllerOfNoCopy(job) != nil && !manual
	if hasDeadline || controlled || composemeta.Managed(job) || composemeta.OneOff(job) || job.DeletionTimestamp != nil {
		return false
	}
	interactive := slices.ContainsFunc(job.Spec.Template.Spec.Containers, func(c corev1.Container) bool { return c.Stdin })
	unexplained := s.blamed[jobs.of(job)] == nil
	return !interactive && unexplained && s.past(job.CreationTimestamp.Time, idleListed) && s.mayMeasure(job.Namespace)
}

// idleRun returns the log of one of a Job's containers if all have been idle for a time, and otherwise nil.
func (s *workloadRules) idleRun(job *batchv1.Job, length time.Duration) *Log {
	runs := s.runsOlderThan(job, length)
	if len(runs) == 0 || len(runs) > maxSamples || !s.source.May("get", podLogs.resource, job.Namespace, "") {
		return nil
	}
	log := runs[0]
	for _, run := range runs {
		activity := s.source.Activity(Period{Run: *run, Length: length})
		if activity.Silent {
			s.gaps.Miss("The progress of some Jobs was not checked, for lack of a response from their nodes.", finding.JobStuck)
			log = nil
			continue // One fetch then collects all that is missing.
		}
		logsProgress := len(activity.Lines) > 0 && !repeats(activity.Lines)
		if !activity.Idle || logsProgress {
			return nil
		}
	}
	return log
}

// runsOlderThan returns the running containers of a Job, or nil if one is younger or has yet to start.
func (s *workloadRules) runsOlderThan(job *batchv1.Job, age time.Duration) (runs []*Log) {
	for m := range s.space(job.Namespace).pods.matching(map[string]string{batchv1.JobNameLabel: job.Name}) {
		pod := as[corev1.Pod](m.Object())
		if pod == nil || !podstate.Active(pod) {
			continue
		}
		for _, c := range pod.Status.ContainerStatuses {
			if c.State.Terminated != nil {
				continue
			}
			if c.State.Running == nil || !s.past(c.State.Running.StartedAt.Time, age) {
				return nil
			}
			runs = append(runs, logOfRun(pod, c.Name))
		}
		if len(runs) > maxSamples {
			break
		}
	}
	return runs
}
