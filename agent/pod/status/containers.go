package status

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
)

func (o *observation) containers(specs []corev1.Container, old []corev1.ContainerStatus, init bool) []corev1.ContainerStatus {
	var out []corev1.ContainerStatus
	latest := o.Latest()
	for i := range specs {
		c := &specs[i]
		was := podspec.Status(old, c.Name)
		if s, ok := o.sleepingContainer(c, was); ok {
			out = append(out, s)
			continue
		}
		l, ok := latest[c.Name]
		if !ok {
			if was != nil && was.State.Terminated != nil && (!o.Found || podstate.Terminal(o.Pod)) {
				out = append(out, *was) // The container has exited and was removed.
				continue
			}
			out = append(out, o.absent(c, was))
			continue
		}
		now := o.present(c, l, init)
		if was != nil && was.RestartCount == now.RestartCount && now.LastTerminationState.Terminated == nil {
			now.LastTerminationState = was.LastTerminationState // The previous instance was removed.
		}
		if init && was != nil && o.staysTerminated(c, was) && now.State.Terminated == nil {
			now = *was
		}
		out = append(out, now)
	}
	return out
}

// staysTerminated reports whether the API forbids a succeeded init container to change its state. If it runs
// again after a reboot, only pods with restartPolicy Always can report that.
func (o *observation) staysTerminated(c *corev1.Container, was *corev1.ContainerStatus) bool {
	t := was.State.Terminated
	return t != nil && t.ExitCode == 0 && !podspec.RunsAgain(&o.Pod.Spec, c, 0) && !restart.AllPossible(&o.Pod.Spec)
}

// ephemeralStatuses returns the statuses of ephemeral containers, which are never ready and have no started field.
func (o *observation) ephemeralStatuses(old []corev1.ContainerStatus) []corev1.ContainerStatus {
	var specs []corev1.Container
	for _, c := range podspec.Ephemeral(&o.Pod.Spec) {
		specs = append(specs, *c)
	}
	out := o.containers(specs, old, true)
	for i := range out {
		out[i].Ready, out[i].Started = false, nil
		if w := out[i].State.Waiting; w != nil && w.Reason == "PodInitializing" {
			w.Reason = "ContainerCreating"
		}
	}
	return out
}

// absent returns the status of a container that has not been created.
func (o *observation) absent(c *corev1.Container, old *corev1.ContainerStatus) corev1.ContainerStatus {
	s := corev1.ContainerStatus{Name: c.Name, Image: c.Image, ImageID: o.Inspected[c.Name], Started: new(false)}
	if old != nil {
		s.RestartCount, s.LastTerminationState = old.RestartCount, old.LastTerminationState
	}
	w, ok := o.Waits[c.Name]
	if !ok {
		w = o.creating()
	}
	if o.StoppedOnRequest(c.Name) {
		w = corev1.ContainerStateWaiting{Reason: dockercompat.ReasonStopped}
	}
	s.State.Waiting = &w
	return s
}

// creating returns the default waiting reason.
func (o *observation) creating() corev1.ContainerStateWaiting {
	if len(o.Pod.Spec.InitContainers) > 0 {
		return corev1.ContainerStateWaiting{Reason: "PodInitializing", Message: o.Delay}
	}
	return corev1.ContainerStateWaiting{Reason: "ContainerCreating", Message: o.Delay}
}

// restartsInNewSandbox reports whether a container exited with a former sandbox, and will be started in the
// next one.
func (o *observation) restartsInNewSandbox(c *corev1.Container, l runtime.Container, init bool) bool {
	if !l.Former || o.Stopped || o.Failure != nil || (init && restart.Sidecar(c)) {
		return false
	}
	if init {
		return !o.Initialized && podspec.IsInit(o.Pod, c.Name) && (l.ExitCode == 0 || podspec.RunsAgain(&o.Pod.Spec, c, l.ExitCode))
	}
	return podspec.RunsAgain(&o.Pod.Spec, c, l.ExitCode)
}

func (o *observation) present(c *corev1.Container, l runtime.Container, init bool) corev1.ContainerStatus {
	if runstate.AwaitsRestart(l) {
		return o.awaitingRestart(c, l)
	}
	started := l.State == runtime.Running
	s := corev1.ContainerStatus{
		Name: c.Name, Image: l.ImageRef, ImageID: l.ImageID, ContainerID: o.RuntimeName + "://" + l.ID,
		RestartCount: int32(l.Attempt), Started: &started,
		AllocatedResources: c.Resources.Requests, Resources: resources.Actual(c, l), User: userOf(l.Identity),
	}
	if prev, ok := o.Previous(l); ok {
		s.LastTerminationState.Terminated = o.terminated(c, prev)
	}
	switch l.State {
	case runtime.Running:
		s.State.Running = &corev1.ContainerStateRunning{StartedAt: runstate.Stamp(l.StartedAt)}
		if !init || restart.Sidecar(c) {
			result := o.Probed(c, l.ID)
			started, s.Ready = result.Started, result.Ready
		}
	case runtime.Exited:
		t := o.terminated(c, l)
		w, ok := o.Waits[c.Name]
		if !ok && o.restartsInNewSandbox(c, l, init) {
			w, ok = o.creating(), true
		}
		if !init && o.followsDocker(c.Name) {
			w.Reason = cmp.Or(w.Reason, "ContainerCreating")
			ok = o.awaitsRestart(c, l)
		}
		if ok {
			s.State.Waiting = &w
			s.LastTerminationState.Terminated = t
			break
		}
		s.State.Terminated = t
		s.Ready = init && t.ExitCode == 0 && !restart.Sidecar(c)
	default:
		s.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}
	}
	return s
}

// Kubelet's reason and message for a container that waits because of a RestartAllContainers rule.
const (
	restartingAll        = "RestartingAllContainers"
	restartingAllMessage = "The container is removed because RestartAllContainers in place"
)

// awaitingRestart returns the status of a container whose latest instance is a placeholder.
func (o *observation) awaitingRestart(c *corev1.Container, l runtime.Container) corev1.ContainerStatus {
	s := o.absent(c, nil)
	s.RestartCount = int32(l.Attempt)
	if _, failed := o.Waits[c.Name]; !failed {
		s.State.Waiting = &corev1.ContainerStateWaiting{Reason: restartingAll, Message: restartingAllMessage}
	}
	switch prev, ok := o.Previous(l); {
	case ok && prev.State == runtime.Running:
		s.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
			Reason: restartingAll, Message: restartingAllMessage, ExitCode: 137, ContainerID: o.RuntimeName + "://" + prev.ID,
		}
	case ok:
		s.LastTerminationState.Terminated = o.terminated(c, prev)
	}
	return s
}

// sleepingContainer returns the status of a container that was stopped for sleep. Until the whole pod has woken,
// the container stays ready, so that the pod keeps its endpoints.
func (o *observation) sleepingContainer(c *corev1.Container, was *corev1.ContainerStatus) (s corev1.ContainerStatus, ok bool) {
	recorded, ok := o.Sleep.Record[c.Name]
	if _, sleeps := o.sleepers[c.Name]; !ok || (!sleeps && o.Sleep.Phase == plan.Awake) {
		return s, false
	}
	s = o.absent(c, was)
	s.RestartCount, s.AllocatedResources, s.Resources = int32(recorded.Attempt), c.Resources.Requests, c.Resources.DeepCopy()
	if was != nil {
		s.ContainerID, s.Image, s.ImageID, s.User = was.ContainerID, was.Image, was.ImageID, was.User
	}
	if o.Sleep.Phase != plan.Awake {
		s.Ready, s.Started = true, new(true)
		s.State.Waiting = &corev1.ContainerStateWaiting{Reason: podsleep.WaitingReason, Message: "The container starts at the next connection."}
	}
	return s, true
}

func userOf(who *runtime.Identity) *corev1.ContainerUser {
	if who == nil {
		return nil
	}
	return &corev1.ContainerUser{Linux: &corev1.LinuxContainerUser{UID: who.UID, GID: who.GID, SupplementalGroups: who.Groups}}
}

func (o *observation) terminated(c *corev1.Container, r runtime.Container) *corev1.ContainerStateTerminated {
	if t := o.Missing(r); t != nil {
		return t
	}
	t := &corev1.ContainerStateTerminated{
		ExitCode: int32(r.ExitCode), StartedAt: runstate.Stamp(r.StartedAt), FinishedAt: runstate.Stamp(r.FinishedAt),
		ContainerID: o.RuntimeName + "://" + r.ID,
	}
	switch {
	case o.EndedByRequest(r):
		t.Reason = dockercompat.ReasonStopped
	case r.Err != "":
		t.Reason, t.Message = "StartError", r.Err
		return t
	case r.Lost, o.lostDuringSleep(c, r):
		t.Reason = "Unknown"
	case r.OOMKilled:
		t.Reason = "OOMKilled"
	case r.ExitCode == 0:
		t.Reason = "Completed"
	default:
		t.Reason = "Error"
	}
	t.Message = terminationMessage(o.MessagePath(c.Name, r.Attempt), &o.Pod.Spec, c, r, o.Secrets)
	return t
}

// lostDuringSleep reports whether an instance may have been stopped for sleep before the pod lost its sandbox. Without the
// sleep, it would have ended with the sandbox, so its exit is no crash unless the pod's status has reported it as one.
func (o *observation) lostDuringSleep(c *corev1.Container, r runtime.Container) bool {
	if !r.Former || !podsleep.Enabled(o.Pod.Annotations) || podspec.LongRunningContainer(o.Pod, c.Name) == nil {
		return false
	}
	reported := func(t *corev1.ContainerStateTerminated) bool {
		return t != nil && t.ContainerID == o.RuntimeName+"://"+r.ID && t.Reason != "Unknown"
	}
	was := podspec.Status(podstate.Containers(o.Pod), c.Name)
	return was != nil && !reported(was.State.Terminated) && !reported(was.LastTerminationState.Terminated)
}
