package health

import (
	"cmp"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/rollout"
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

func replicasOf(p rollout.Progress) replicas {
	return replicas{desired: p.Desired, ready: p.Ready, updating: p.Stage() == rollout.Unobserved}
}

// replacesPods reports whether the controller is replacing pods. A rollout that waits for a user is not progressing,
// and unavailable pods are a matter of health.
func replacesPods(p rollout.Progress) bool {
	return p.Stage() == rollout.Updating && !p.Paused && !p.OnDelete
}

func ofDeployment(d *appsv1.Deployment) (viewv1.Health, string) {
	p := rollout.ProgressOf(d)
	r := replicasOf(p)
	if p.Phase != "" {
		return RolloutOf(d).health(r)
	}
	all := conditionsOf(d)
	stalled := all["Progressing"].status == "False" || all["ReplicaFailure"].status == "True"
	if stalled && p.Observed && r.desired > 0 {
		if r.ready == 0 {
			return failing, "Unavailable"
		}
		return degraded, "Stalled"
	}
	if replacesPods(p) {
		r.updating = true
	}
	h, word := r.health()
	if h == healthy && p.Paused {
		word = "Paused"
	}
	return h, word
}

func ofStatefulSet(s *appsv1.StatefulSet) (viewv1.Health, string) {
	p := rollout.ProgressOf(s)
	r := replicasOf(p)
	if p.Phase != "" {
		return RolloutOf(s).health(r)
	}
	// A set has no progress deadline, so an update must not hide an outage, or a missing pod of the only revision.
	newRevision := s.Status.CurrentRevision != s.Status.UpdateRevision
	if replacesPods(p) && r.ready > 0 && newRevision {
		r.updating = true
	}
	return r.health()
}

func ofDaemonSet(d *appsv1.DaemonSet) (viewv1.Health, string) {
	p := rollout.ProgressOf(d)
	r := replicasOf(p)
	if p.Phase != "" {
		return RolloutOf(d).health(r)
	}
	if replacesPods(p) && r.ready > 0 { // A set has no progress deadline, so an update must not hide an outage.
		r.updating = true
	}
	if r.desired == 0 && !r.updating {
		return inactive, "NoNodes"
	}
	return r.health()
}

func ofReplicaSet(rs *appsv1.ReplicaSet) (viewv1.Health, string) {
	r := replicas{
		desired:  ptr.Deref(rs.Spec.Replicas, 1),
		ready:    rs.Status.ReadyReplicas,
		updating: rs.Status.ObservedGeneration < rs.Generation,
	}
	return r.health()
}

func ofJob(job *batchv1.Job) (viewv1.Health, string) {
	all := conditionsOf(job)
	switch {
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
	status := &job.Status
	lastRunSucceeded := status.LastSuccessfulTime != nil && !status.LastSuccessfulTime.Before(status.LastScheduleTime)
	switch {
	case len(status.Active) > 0:
		return healthy, "Running"
	case ptr.Deref(job.Spec.Suspend, false):
		return inactive, "Suspended"
	case status.LastScheduleTime != nil && !lastRunSucceeded:
		return degraded, "LastRunFailed"
	}
	return healthy, "Scheduled"
}
