package view

import (
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/composerole"
	"github.com/musterhq/muster/internal/model/workload"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/uptime"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// condition is the health and the status word of an item at a time.
type condition struct {
	health viewv1.Health
	status string
}

// workloadKey identifies a workload within its namespace.
type workloadKey struct{ kind, name string }

// podCounts has the pods of a workload that are ready replicas although they do not work.
type podCounts struct {
	crashing int32
	// exited counts the pods with a server that has exited, and stopped the other pods that have completed.
	exited, stopped int32
}

const cronJobs = "cronjobs.batch"

// runsPods reports whether the condition of a resource's items depends on their pods.
func runsPods(resource string) bool {
	return resource == "deployments.apps" || resource == "statefulsets.apps" || resource == "daemonsets.apps"
}

// ownConditionOf corrects an item's health where the object itself misleads, such as between two crashes or outages.
func (s *snapshot) ownConditionOf(it *item) condition {
	if word := s.transitionOf(it); word != "" {
		return condition{viewv1.Health_HEALTH_PROGRESSING, word}
	}
	switch resource := it.entry.Key.Resource; {
	case resource == jobs && isRunningService(it):
		return condition{viewv1.Health_HEALTH_HEALTHY, it.status}
	case resource == jobs && s.isExitedServer(it):
		return condition{viewv1.Health_HEALTH_FAILING, health.Exited}
	case s.isUpdateFailing(it):
		return condition{viewv1.Health_HEALTH_DEGRADED, project.UpdateFailing}
	case it.health != viewv1.Health_HEALTH_HEALTHY:
	case resource == "pods" && s.crashLoops(it):
		return condition{viewv1.Health_HEALTH_FAILING, health.Crashing}
	case resource == "pods" && s.isUnstable(it):
		return condition{viewv1.Health_HEALTH_DEGRADED, health.Unstable}
	case resource == cronJobs && s.isOverdue(it):
		return condition{viewv1.Health_HEALTH_DEGRADED, health.Overdue}
	case runsPods(resource):
		return s.conditionOfReplicas(it)
	}
	return condition{it.health, it.status}
}

// conditionOfReplicas returns the condition of a workload whose replicas are all ready.
func (s *snapshot) conditionOfReplicas(it *item) condition {
	counts := s.countPods(it.namespace)[workloadKey{it.kind.GVK.Kind, it.name}]
	lacking := func(pods int32, word string) condition {
		if pods >= factsOf(it).pods.Ready {
			return condition{viewv1.Health_HEALTH_FAILING, word}
		}
		return condition{viewv1.Health_HEALTH_DEGRADED, word}
	}
	switch {
	case counts.exited > 0:
		return lacking(counts.exited, health.Exited)
	case counts.stopped > 0 && counts.stopped >= factsOf(it).pods.Ready: // That is no failure for a task that has finished.
		return condition{viewv1.Health_HEALTH_INACTIVE, health.Stopped}
	case counts.crashing > 0:
		return lacking(counts.crashing, health.Crashing)
	case s.isUnstable(it):
		return condition{viewv1.Health_HEALTH_DEGRADED, health.Unstable}
	}
	return condition{it.health, it.status}
}

// isExitedServer reports whether a Job that has completed is a Compose service that should still run.
func (s *snapshot) isExitedServer(job *item) bool {
	if job.health != viewv1.Health_HEALTH_INACTIVE || job.marks == nil || job.marks.Compose == "" || job.marks.Stopped {
		return false
	}
	return s.countPods(job.namespace)[workloadKey{job.kind.GVK.Kind, job.name}].exited > 0
}

// roleOf is a composerole.Finder. The call must read diagnosis.RoleResources.
func (s *snapshot) roleOf(pod *corev1.Pod, container string) composerole.Role {
	if s.roles[pod.Namespace] == nil {
		var objects []metav1.Object
		for _, resource := range diagnosis.RoleResources() {
			for it := range s.items(resource, pod.Namespace) {
				objects = append(objects, it.object())
			}
		}
		s.roles[pod.Namespace] = composerole.NewNamespace(objects)
	}
	return s.roles[pod.Namespace].Of(pod, container)
}

func (s *snapshot) hasExitedServer(it *item) bool {
	if !it.mayHaveCompleted {
		return false
	}
	pod, ok := it.object().(*corev1.Pod)
	return ok && len(composerole.Finder(s.roleOf).ExitedServers(pod)) > 0
}

// isRunningService reports whether a Job is a ready Compose service. With `restart: "no"`, a server is a Job too.
func isRunningService(it *item) bool {
	if it.health != viewv1.Health_HEALTH_PROGRESSING || it.marks == nil || it.marks.Compose == "" {
		return false
	}
	job := it.object().(*batchv1.Job)
	return job.DeletionTimestamp == nil && ptr.Deref(job.Status.Ready, 0) > 0
}

// isUnstable reports whether a workload keeps losing all its ready pods, or a pod is restarted frequently.
func (s *snapshot) isUnstable(it *item) bool {
	history := s.uptime()
	key := uptime.Key{Kind: it.kind.GVK.Kind, Namespace: it.namespace, Name: it.name}
	downtime := history.Downtime[key]
	restarts := history.Restarts[key]
	return (downtime.Excessive && downtime.Flapping) || (restarts.Failing && it.created <= restarts.First.Unix())
}

// isOverdue reads the Jobs and events of a CronJob only while it runs.
func (s *snapshot) isOverdue(it *item) bool {
	cron, ok := it.object().(*batchv1.CronJob)
	if !ok || len(cron.Status.Active) == 0 || ptr.Deref(cron.Spec.Suspend, false) {
		return false
	}
	return diagnosis.Overdue(problemSource{snap: s, decoded: map[*state.Entry]metav1.Object{}}, cron, s.now)
}

// crashLoops decodes a pod only if it was restarted recently.
func (s *snapshot) crashLoops(it *item) bool {
	if it.restarted < s.now.Unix()-int64(health.MaxCrashAge.Seconds()) {
		return false
	}
	pod, ok := it.object().(*corev1.Pod)
	return ok && health.PodCrashLoops(pod, s.roleOf, s.now)
}

// countPods counts the crash-looping and the stopped pods of a namespace that the caller may list.
func (s *snapshot) countPods(namespace string) map[workloadKey]podCounts {
	all, known := s.podCounts[namespace]
	if known {
		return all
	}
	for it := range s.items("pods", namespace) {
		exited := s.hasExitedServer(it)
		if !exited && !it.stopped && !s.crashLoops(it) {
			continue
		}
		if all == nil {
			all = map[workloadKey]podCounts{}
		}
		kind, name := workload.Of(it.object())
		key := workloadKey{kind, name}
		counts := all[key]
		switch {
		case exited:
			counts.exited++
		case it.stopped:
			counts.stopped++
		default:
			counts.crashing++
		}
		all[key] = counts
	}
	s.podCounts[namespace] = all
	return all
}
