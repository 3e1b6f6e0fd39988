package problems

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/warning"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// severity is the health of a workload that lacks some of its pods.
func severity(ready int32) viewv1.Health {
	if ready == 0 {
		return failing
	}
	return degraded
}

func (s *scan) deployments() {
	for d := range each[appsv1.Deployment](s, deployments, s.namespace, healthy, inactive) {
		r, conditions := deployments.of(d), map[appsv1.DeploymentConditionType]appsv1.DeploymentCondition{}
		for _, c := range d.Status.Conditions {
			conditions[c.Type] = c
		}
		if c := conditions[appsv1.DeploymentReplicaFailure]; c.Status == corev1.ConditionTrue && c.Reason == "FailedCreate" {
			s.cannotCreate(r, c.Message, c.LastTransitionTime.Time, severity(d.Status.ReadyReplicas))
		}
		s.failedRollout(deployments, d, d.Status.ReadyReplicas)
		if c := conditions[appsv1.DeploymentProgressing]; c.Status == corev1.ConditionFalse && s.blamed[r] == nil && !d.Spec.Paused && d.Status.ObservedGeneration >= d.Generation {
			s.report(&problem{cause: "RolloutStalled", subject: r, health: severity(d.Status.ReadyReplicas), since: c.LastTransitionTime.Time,
				title: "The rollout of " + d.Name + " has stalled",
				explanation: fmt.Sprintf("%d of %s are updated, and %d are available. %s", d.Status.UpdatedReplicas, count(int(ptr.Deref(d.Spec.Replicas, 1)), "replica"),
					d.Status.AvailableReplicas, sentence(c.Message)),
				next: "Check the new pods, or roll back with `kubectl rollout undo`.", command: r.describe()})
		}
	}
}

func (s *scan) statefulSets() {
	for set := range each[appsv1.StatefulSet](s, statefulSets, s.namespace, healthy, inactive) {
		s.failedRollout(statefulSets, set, set.Status.ReadyReplicas)
		if set.Status.Replicas < ptr.Deref(set.Spec.Replicas, 1) {
			s.failedCreate(statefulSets, set, statefulSets.of(set), severity(set.Status.ReadyReplicas))
		}
	}
}

func (s *scan) daemonSets() {
	for set := range each[appsv1.DaemonSet](s, daemonSets, s.namespace, healthy, inactive) {
		s.failedRollout(daemonSets, set, set.Status.NumberReady)
		if set.Status.CurrentNumberScheduled < set.Status.DesiredNumberScheduled || set.Status.UpdatedNumberScheduled < set.Status.DesiredNumberScheduled {
			s.failedCreate(daemonSets, set, daemonSets.of(set), severity(set.Status.NumberReady))
		}
	}
}

// failedCreate reports a controller's FailedCreate event, unless the controller has created something since.
func (s *scan) failedCreate(k kind, obj metav1.Object, subject ref, health viewv1.Health) {
	if last := s.lastEvent(k, obj, "FailedCreate", "SuccessfulCreate"); last != nil && last.Reason == "FailedCreate" {
		s.cannotCreate(subject, last.Message, s.began(k, obj, last), health)
	}
}

// cannotCreate reports that the API server rejects a workload's pods.
func (s *scan) cannotCreate(r ref, message string, since time.Time, health viewv1.Health) {
	if !s.past(since, shortGrace) || strings.Contains(message, "because it is being terminated") {
		return
	}
	if _, why, ok := strings.Cut(message, " is forbidden: "); ok { // The prefix has a random pod name.
		message = why
	}
	p := &problem{cause: "PodsRejected", subject: r, health: health, since: since, title: r.name + " cannot create pods",
		explanation: "The API server rejects the pods: " + quote(message), next: "Change the pod template so that the pods are admitted.", command: r.edit()}
	if name := between(message, `serviceaccount "`, `" not found`); name != "" {
		p.id, p.cause, p.title = identify("MissingServiceAccount", r.namespace, name), "MissingServiceAccount", "ServiceAccount "+name+" is missing"
		p.explanation = fmt.Sprintf("%s cannot create pods, because their ServiceAccount %s does not exist.", r.name, name)
		p.next, p.command = "Create the ServiceAccount, or correct serviceAccountName.", shell("kubectl create serviceaccount %s -n %s", name, r.namespace)
	} else if name := between(message, "exceeded quota: ", ","); name != "" {
		p.id, p.cause, p.title = identify("QuotaExceeded", r.namespace, name), "QuotaExceeded", "ResourceQuota "+name+" is exhausted"
		_, limit, _ := strings.Cut(message, "limited: ")
		p.explanation = fmt.Sprintf("%s cannot create pods. The next pod needs %s, but %s of %s is in use.", r.name,
			between(message, "requested: ", ", used"), between(message, "used: ", ", limited"), limit)
		p.next, p.command = "Raise the quota, or lower the requests or replicas in the namespace.", shell("kubectl describe resourcequota %s -n %s", name, r.namespace)
	}
	s.report(p)
}

// jobs reports failed Jobs. For a CronJob, only the last finished Job counts.
func (s *scan) jobs() {
	var owners []ref
	last := map[ref]*batchv1.Job{}
	for job := range each[batchv1.Job](s, jobs, s.namespace) {
		r := jobs.of(job)
		if owner := metav1.GetControllerOfNoCopy(job); owner != nil && owner.Kind == cronJobs.name {
			r = ref{cronJobs, job.Namespace, owner.Name}
		}
		switch {
		case job.DeletionTimestamp != nil || ptr.Deref(job.Spec.Suspend, false):
		case jobFailure(job) == nil && job.Status.CompletionTime == nil:
			if job.Status.Active == 0 {
				s.failedCreate(jobs, job, r, failing)
			}
		case last[r] == nil:
			owners, last[r] = append(owners, r), job
		case job.CreationTimestamp.After(last[r].CreationTimestamp.Time):
			last[r] = job
		}
	}
	for _, r := range owners {
		if c := jobFailure(last[r]); c != nil {
			s.failedJob(r, last[r], c)
		}
	}
}

func jobFailure(job *batchv1.Job) *batchv1.JobCondition {
	for i, c := range job.Status.Conditions {
		if c.Type == batchv1.JobFailed && c.Status == corev1.ConditionTrue {
			return &job.Status.Conditions[i]
		}
	}
	return nil
}

func (s *scan) failedJob(r ref, job *batchv1.Job, c *batchv1.JobCondition) {
	p := &problem{cause: "JobFailed", subject: r, since: c.LastTransitionTime.Time, title: r.name + " failed", explanation: sentence(c.Message),
		next: "Read the logs. Then delete the Job, and create it again if you need it.", command: logs(r)}
	if r.kind == cronJobs {
		// The history limit may have removed a later Job that succeeded.
		if cron, _ := get[batchv1.CronJob](s, r); cron != nil &&
			(ptr.Deref(cron.Spec.Suspend, false) || cron.Status.LastSuccessfulTime != nil && cron.Status.LastSuccessfulTime.After(p.since)) {
			return
		}
		p.title, p.next = "The last run of "+r.name+" failed", "Read the logs. The problem ends with the next successful run."
	}
	switch c.Reason {
	case batchv1.JobReasonBackoffLimitExceeded:
		p.explanation = fmt.Sprintf("Job %s gave up after %s.", job.Name, count(int(ptr.Deref(job.Spec.BackoffLimit, 6))+1, "attempt"))
	case batchv1.JobReasonDeadlineExceeded:
		p.explanation = fmt.Sprintf("Job %s did not finish within its deadline of %s.", job.Name, count(int(ptr.Deref(job.Spec.ActiveDeadlineSeconds, 0)), "second"))
	}
	p = s.report(p)
	s.blame(p, jobs.of(job))
	var newest *corev1.Pod
	for m := range s.space(job.Namespace).pods.matching(map[string]string{batchv1.JobNameLabel: job.Name}) {
		if pod := as[corev1.Pod](m.Object()); pod != nil && pod.Status.Phase == corev1.PodFailed {
			if s.blame(p, pods.of(pod)); newest == nil || pod.CreationTimestamp.After(newest.CreationTimestamp.Time) {
				newest = pod
			}
		}
	}
	if newest != nil {
		p.explanation += " " + failure(newest)
	}
}

// cronJobs reports the CronJobs that cannot start Jobs.
func (s *scan) cronJobs() {
	for cron := range each[batchv1.CronJob](s, cronJobs, s.namespace) {
		if ptr.Deref(cron.Spec.Suspend, false) {
			continue
		}
		// An event from before the last run or the last change is history.
		changed := latest(modified(cron), ptr.Deref(cron.Status.LastScheduleTime, metav1.Time{}).Time)
		for _, e := range s.warnings(cronJobs, cron, "FailedCreate", "InvalidSchedule", "UnparseableSchedule", "UnknownTimeZone", "MissSchedule") {
			if r := cronJobs.of(cron); !warning.Time(e).Before(changed) {
				s.report(&problem{cause: "CronJobNotRunning", subject: r, since: s.began(cronJobs, cron, e), title: cron.Name + " does not run on schedule",
					explanation: sentence(e.Message), next: "Check the CronJob's schedule, starting deadline and events.", command: r.describe()})
			}
		}
	}
}

func (s *scan) autoscalers() {
	for hpa := range each[autoscalingv2.HorizontalPodAutoscaler](s, autoscalers, s.namespace) {
		r, target := autoscalers.of(hpa), hpa.Spec.ScaleTargetRef
		for _, c := range hpa.Status.Conditions {
			if c.Type != autoscalingv2.AbleToScale && c.Type != autoscalingv2.ScalingActive || c.Status != corev1.ConditionFalse ||
				c.Reason == "ScalingDisabled" || !s.past(c.LastTransitionTime.Time, 2*grace) {
				continue
			}
			noRequest := strings.Contains(c.Message, "missing request for")
			// Pods that do not run have no metrics.
			if p := s.blamed[ref{kind{target.Kind, strings.ToLower(target.Kind) + "s.apps"}, hpa.Namespace, target.Name}]; p != nil && p.health == failing && !noRequest {
				s.blame(p, r)
				break
			}
			_, why, _ := strings.Cut(c.Message, ": ")
			p := &problem{cause: "CannotScale", subject: r, since: c.LastTransitionTime.Time, title: "Autoscaler " + hpa.Name + " cannot scale",
				explanation: fmt.Sprintf("The replicas of %s %s stay as they are: %s", target.Kind, target.Name, quote(cmp.Or(why, c.Message))),
				next:        "Check the autoscaler's target and metrics.", command: r.describe()}
			if noRequest {
				p.next = "Set a request for that resource on every container, because utilization is relative to the request."
			}
			s.report(p)
		}
	}
}
