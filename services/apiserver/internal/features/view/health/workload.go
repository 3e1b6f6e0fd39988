package health

import (
	"cmp"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/utils/ptr"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// replicas is the state of a workload that keeps pods running.
type replicas struct {
	desired, ready int32
	// updating is set while the controller works toward a new specification.
	updating bool
}

func (r replicas) health() (viewv1.Health, string) {
	switch {
	case r.updating:
		return progressing, "Updating"
	case r.desired == 0:
		return inactive, "ScaledToZero"
	case r.ready == 0:
		return failing, "Unavailable"
	case r.ready < r.desired:
		return degraded, "Degraded"
	}
	return healthy, "Ready"
}

func ofDeployment(d *appsv1.Deployment) (viewv1.Health, string) {
	status, all := &d.Status, conditionsOf(d)
	r := replicas{ptr.Deref(d.Spec.Replicas, 1), status.ReadyReplicas, status.ObservedGeneration < d.Generation}
	if checked := RolloutOf(d); checked.Label != "" {
		return checked.health(r)
	}
	if !r.updating && r.desired > 0 && (all["Progressing"].status == "False" || all["ReplicaFailure"].status == "True") {
		if r.ready == 0 {
			return failing, "Unavailable"
		}
		return degraded, "Stalled"
	}
	if !d.Spec.Paused && (status.UpdatedReplicas < r.desired || status.Replicas > status.UpdatedReplicas) {
		r.updating = true
	}
	h, word := r.health()
	if h == healthy && d.Spec.Paused {
		word = "Paused"
	}
	return h, word
}

func ofStatefulSet(s *appsv1.StatefulSet) (viewv1.Health, string) {
	r := replicas{ptr.Deref(s.Spec.Replicas, 1), s.Status.ReadyReplicas, s.Status.ObservedGeneration < s.Generation}
	if checked := RolloutOf(s); checked.Label != "" {
		return checked.health(r)
	}
	if strategy := s.Spec.UpdateStrategy; strategy.Type != appsv1.OnDeleteStatefulSetStrategyType {
		updates := r.desired
		if strategy.RollingUpdate != nil {
			updates -= ptr.Deref(strategy.RollingUpdate.Partition, 0)
		}
		r.updating = r.updating || r.ready > 0 && s.Status.UpdatedReplicas < updates && s.Status.CurrentRevision != s.Status.UpdateRevision
	}
	return r.health()
}

func ofDaemonSet(d *appsv1.DaemonSet) (viewv1.Health, string) {
	r := replicas{d.Status.DesiredNumberScheduled, d.Status.NumberReady, d.Status.ObservedGeneration < d.Generation}
	if checked := RolloutOf(d); checked.Label != "" {
		return checked.health(r)
	}
	if d.Spec.UpdateStrategy.Type != appsv1.OnDeleteDaemonSetStrategyType && r.ready > 0 && d.Status.UpdatedNumberScheduled < r.desired {
		r.updating = true
	}
	if r.desired == 0 && !r.updating {
		return inactive, "NoNodes"
	}
	return r.health()
}

func ofJob(job *batchv1.Job) (viewv1.Health, string) {
	switch all := conditionsOf(job); {
	case all["Complete"].status == "True":
		return inactive, "Complete"
	case all["Failed"].status == "True":
		return failing, cmp.Or(all["Failed"].reason, "Failed")
	case ptr.Deref(job.Spec.Suspend, false):
		return inactive, "Suspended"
	case job.Status.Failed > 0:
		return degraded, "Retrying"
	}
	return progressing, "Running"
}

func ofCronJob(job *batchv1.CronJob) (viewv1.Health, string) {
	switch status := &job.Status; {
	case len(status.Active) > 0:
		return healthy, "Running"
	case ptr.Deref(job.Spec.Suspend, false):
		return inactive, "Suspended"
	case status.LastScheduleTime != nil && (status.LastSuccessfulTime == nil || status.LastSuccessfulTime.Before(status.LastScheduleTime)):
		return degraded, "LastRunFailed"
	}
	return healthy, "Scheduled"
}
