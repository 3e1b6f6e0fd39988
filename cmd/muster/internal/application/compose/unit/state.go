package unit

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// WithoutUnstarted omits the workloads that were only created. Their services may still run in Docker.
func WithoutUnstarted(s watched.Snapshot) watched.Snapshot {
	return s.Without(func(o sdk.Object) bool { return stopped.NeverStarted(o) })
}

// UsersOf reports whether one of the removed units uses a PVC, and names another workload or pod that does.
func UsersOf(s watched.Snapshot, claim string, removed []*Unit) (usedByRemoved bool, otherUser string) {
	leaving := map[watched.Key]bool{}
	for _, u := range removed {
		leaving[watched.KeyOf(u.Workload)] = true
		for _, pod := range workload.Pods(s, u.Workload) {
			leaving[watched.KeyOf(pod)] = true
		}
	}
	for _, o := range s.Objects() {
		pod, _ := o.(*corev1.Pod)
		if template := workload.Template(o); template != nil && metav1.GetControllerOf(o) == nil {
			pod = &corev1.Pod{Spec: template.Spec}
		}
		if pod == nil || !slices.Contains(volumebinding.ClaimNames(pod), claim) {
			continue
		}
		if leaving[watched.KeyOf(o)] {
			usedByRemoved = true
		} else {
			otherUser = watched.KeyOf(o).String()
		}
	}
	return usedByRemoved, otherUser
}

// IsIdle reports whether none of a unit's services will run until a command starts it.
func (u *Unit) IsIdle(s watched.Snapshot) bool {
	if stopped.Is(u.Workload) || workload.IsScheduled(u.Workload) {
		return stopped.Is(u.Workload)
	}
	pods := slices.DeleteFunc(workload.Replicas(s, u.Workload), workload.Terminating)
	isSettled := len(pods) > 0 || Succeeded(u.Workload, pods) || stopped.Replicas(u.Workload) == 0
	return isSettled && !AnyRuns(pods, u.Services)
}

// Reachable reports whether an agent runs a pod, and can therefore act on its containers.
func Reachable(pod *corev1.Pod) bool {
	return podstate.Active(pod) && pod.Spec.NodeName != "" && !podstate.MarkedLost(pod)
}

// KeepsFiles reports whether the unit's containers keep their own files when they restart within their pods.
func (u *Unit) KeepsFiles() bool {
	return dockercompat.OptionsOf(workload.Template(u.Workload).Annotations, u.Services[0].Container).Restart != nil
}

// GainsNothingFromNewPods reports whether a unit has one running pod, whose replacement would cause downtime too.
func (u *Unit) GainsNothingFromNewPods(s watched.Snapshot) bool {
	pods := workload.Replicas(s, u.Workload)
	if !u.KeepsFiles() || len(pods) != 1 || !Reachable(pods[0]) || pods[0].Status.Phase != corev1.PodRunning {
		return false
	}
	if d, isDeployment := u.Workload.(*appsv1.Deployment); isDeployment {
		return d.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType
	}
	return watched.KeyOf(u.Workload).Kind == "Job"
}

// Finished reports whether a workload has ended without being stopped, and would not run again automatically. Pods complete
// before the controller records it.
func Finished(s watched.Snapshot, w sdk.Object) bool {
	pods := workload.Pods(s, w)
	if _, isJob := w.(*batchv1.Job); isJob && !stopped.Is(w) {
		return !slices.ContainsFunc(pods, podstate.Active)
	}
	return completion.Finished(w, stopped.Template(workload.Template(w))) || Succeeded(w, pods)
}

// HasFinishedContainer reports whether one of the services has finished in a pod whose other services keep running.
func (u *Unit) HasFinishedContainer(names []string) bool {
	for _, run := range completion.Of(u.Workload).For(workload.Template(u.Workload)) {
		for _, s := range u.Services {
			if slices.Contains(names, s.Name) && slices.Contains(run.Containers, s.Container) {
				return true
			}
		}
	}
	return false
}

// JobHasEnded reports whether only a new Job would run the service again.
func JobHasEnded(s watched.Snapshot, job *batchv1.Job) bool {
	return stopped.Is(job) || Finished(s, job)
}

// Succeeded reports whether a workload has finished its work, so that there is nothing to stop.
func Succeeded(w sdk.Object, pods []*corev1.Pod) bool {
	if job, isJob := w.(*batchv1.Job); isJob {
		successes := podstate.Count(pods, func(pod *corev1.Pod) bool { return pod.Status.Phase == corev1.PodSucceeded })
		return job.Status.CompletionTime != nil || successes >= int(stopped.Replicas(job))
	}
	replicas := podstate.Count(pods, podstate.Replica)
	return replicas > 0 && podstate.Count(pods, podstate.KeptCompleted) == replicas
}

// AnyRuns reports whether a container of the services runs, or will start without a command.
func AnyRuns(pods []*corev1.Pod, services []workload.Service) bool {
	return slices.ContainsFunc(pods, func(pod *corev1.Pod) bool {
		return podstate.Active(pod) && slices.ContainsFunc(services, func(svc workload.Service) bool { return !HasEnded(pod, svc) })
	})
}

// HasEnded reports whether a service's container has exited, or was stopped on request.
func HasEnded(pod *corev1.Pod, svc workload.Service) bool {
	status := workload.Status(pod, svc.Container)
	return status.State.Terminated != nil || podstate.StoppedOnRequest(status)
}
