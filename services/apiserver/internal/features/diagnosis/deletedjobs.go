package diagnosis

import (
	"maps"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/expiredjob"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/internal/process/instant"
)

// archivedLog returns the log of a workload's pods that were created since a time, which the nodes keep after the pods'
// deletion. It excludes the pods of an earlier namespace with the same name, whatever an object claims as the time.
func (s *scan) archivedLog(workload ref, since time.Time) *Log {
	if namespace := s.source.Get(namespaces.resource, "", workload.namespace); namespace != nil {
		since = instant.Latest(since, namespace.GetCreationTimestamp().Time)
	}
	return &Log{Namespace: workload.namespace, Workload: LogWorkload{Kind: workload.kind.name, Name: workload.name, Since: since.Unix()}}
}

// expiredJobs reports the failed Jobs that ttlSecondsAfterFinished has deleted.
func (s *workloadRules) expiredJobs() {
	for _, namespace := range s.knownNamespaces() {
		for _, e := range prefixed[corev1.Event](s.scan, "events", namespace, expiredjob.Prefix) {
			if e.Reason == expiredjob.Reason && !s.past(e.FirstTimestamp.Time, expiredjob.Retention) {
				s.expiredJob(e)
			}
		}
	}
}

// knownNamespaces returns the selected namespace, or all that the caller can discover.
func (s *workloadRules) knownNamespaces() []string {
	if s.namespace != "" {
		return []string{s.namespace}
	}
	names := slices.Collect(maps.Keys(s.spaces))
	for item := range s.source.Items(namespaces.resource, "") {
		names = append(names, item.Summary().Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (s *workloadRules) expiredJob(expired *corev1.Event) {
	r := ref{jobs, expired.Namespace, expired.InvolvedObject.Name}
	job, missing := get[batchv1.Job](s.scan, r)
	beingDeleted := job != nil && job.UID == expired.InvolvedObject.UID && job.DeletionTimestamp != nil
	if !missing && !beingDeleted {
		return
	}
	var began time.Time
	for _, e := range prefixed[corev1.Event](s.scan, "events", r.namespace, r.name+".") {
		about := e.InvolvedObject
		switch {
		case about.Kind != jobs.name || about.Name != r.name:
		case e.Reason == "SuccessfulCreate" && about.UID == expired.InvolvedObject.UID:
			began = earliest(began, e.FirstTimestamp.Add(-shortGrace))
		case e.Reason == "Completed" && !warning.Time(e).Before(expired.FirstTimestamp.Time):
			return // A later Job has succeeded, and has been deleted too.
		}
	}
	s.report(&problem{
		cause:       finding.JobFailed,
		subject:     r,
		since:       expired.FirstTimestamp.Time,
		title:       r.name + " failed",
		explanation: sentence(expired.Message) + " The Job has been deleted because of its ttlSecondsAfterFinished.",
		next:        "Read the logs, and create the Job again. Otherwise the problem ends an hour after the failure.",
		command:     logs(r),
		log:         s.archivedLog(r, began),
	})
}
