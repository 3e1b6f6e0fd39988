package pod

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
)

// waiting is the reason and message of a waiting container.
type waiting struct {
	Reason, Message string
}

// observation is the input from which a pod's status is computed.
type observation struct {
	pod   *corev1.Pod
	state *runstate.State
	// waits are the reasons of containers that could not be started.
	waits       map[string]waiting
	initialized bool
	devices     []device.Provider
	// runtimeName prefixes container IDs.
	runtimeName string
	// message returns a container's termination message.
	message func(c *corev1.Container, r runtime.Container) string
	// probed returns the probe results of a running container.
	probed func(c *corev1.Container, id string) (started, ready bool)
	now    time.Time
	// stopped is true if the pod is being deleted and all its containers have exited.
	stopped bool
	// failure is why the node failed the pod, or nil.
	failure *failure
	// resizing is the state of a resize.
	resizing resizing
	sleep    sleepStatus
}

// Kubelet's reason and message for a pod that exceeded activeDeadlineSeconds.
const (
	deadlineExceeded = "DeadlineExceeded"
	deadlineMessage  = "Pod was active on the node longer than the specified deadline"
)

// status computes the pod's status.
func (o observation) status() corev1.PodStatus {
	s := *o.pod.Status.DeepCopy()
	if s.StartTime == nil {
		t := metav1.NewTime(o.now.Truncate(time.Second))
		s.StartTime = &t
	}
	s.ObservedGeneration = o.pod.Generation
	s.QOSClass = resources.QoSClass(o.pod)
	s.HostIP, s.HostIPs = "", nil
	for _, a := range o.state.NodeIPs() {
		s.HostIPs = append(s.HostIPs, corev1.HostIP{IP: a.String()})
	}
	if len(s.HostIPs) > 0 {
		s.HostIP = s.HostIPs[0].IP
	}
	if ips := o.state.IPs(o.pod); len(ips) > 0 {
		s.PodIP, s.PodIPs = ips[0].String(), nil
		for _, ip := range ips {
			s.PodIPs = append(s.PodIPs, corev1.PodIP{IP: ip.String()})
		}
	}
	latest := o.state.Latest()
	s.InitContainerStatuses = o.containers(o.pod.Spec.InitContainers, s.InitContainerStatuses, latest, true)
	s.ContainerStatuses = o.containers(o.pod.Spec.Containers, s.ContainerStatuses, latest, false)
	s.EphemeralContainerStatuses = o.ephemeralStatuses(s.EphemeralContainerStatuses, latest)
	s.Phase = phase(&o.pod.Spec, s)
	if o.sleep.recorded != nil {
		s.Phase = corev1.PodRunning
	}
	if o.stopped {
		s.Phase = outcome(s)
	}
	if podstate.Terminal(o.pod) { // A terminal phase is final.
		s.Phase = o.pod.Status.Phase
	}
	if o.failure != nil {
		s.Phase, s.Reason, s.Message = corev1.PodFailed, o.failure.reason, o.failure.message
		if o.failure.rejected {
			s.InitContainerStatuses, s.ContainerStatuses = nil, nil
		}
	}
	shareMessages(&o.pod.Spec, &s)
	o.conditions(&s)
	o.reportDevices(&s)
	return s
}

func (o observation) containers(specs []corev1.Container, old []corev1.ContainerStatus, latest map[string]runtime.Container, init bool) []corev1.ContainerStatus {
	var out []corev1.ContainerStatus
	for i := range specs {
		c := &specs[i]
		if s, ok := o.sleepingContainer(c, podspec.Status(old, c.Name)); ok {
			out = append(out, s)
			continue
		}
		l, ok := latest[c.Name]
		if !ok {
			if was := podspec.Status(old, c.Name); was != nil && was.State.Terminated != nil && (!o.state.Found || podstate.Terminal(o.pod)) {
				out = append(out, *was) // The container has exited and was removed.
				continue
			}
			out = append(out, o.absent(c, podspec.Status(old, c.Name)))
			continue
		}
		now := o.present(c, l, init)
		if was := podspec.Status(old, c.Name); was != nil && was.RestartCount == now.RestartCount && now.LastTerminationState.Terminated == nil {
			now.LastTerminationState = was.LastTerminationState // The previous instance was removed.
		}
		if was := podspec.Status(old, c.Name); init && was != nil && o.staysTerminated(c, was) && now.State.Terminated == nil {
			now = *was
		}
		out = append(out, now)
	}
	return out
}

// staysTerminated reports whether the API forbids a succeeded init container to change its state. If it runs
// again after a reboot, only pods with restartPolicy Always can report that.
func (o observation) staysTerminated(c *corev1.Container, was *corev1.ContainerStatus) bool {
	t := was.State.Terminated
	return t != nil && t.ExitCode == 0 && !podspec.RunsAgain(&o.pod.Spec, c, 0) && !restart.AllPossible(&o.pod.Spec)
}

// ephemeralStatuses returns the statuses of ephemeral containers, which are never ready and have no started field.
func (o observation) ephemeralStatuses(old []corev1.ContainerStatus, latest map[string]runtime.Container) []corev1.ContainerStatus {
	var specs []corev1.Container
	for _, c := range podspec.Ephemeral(&o.pod.Spec) {
		specs = append(specs, *c)
	}
	out := o.containers(specs, old, latest, true)
	for i := range out {
		out[i].Ready, out[i].Started = false, nil
		if w := out[i].State.Waiting; w != nil && w.Reason == "PodInitializing" {
			w.Reason = "ContainerCreating"
		}
	}
	return out
}

// absent returns the status of a container that has not been created.
func (o observation) absent(c *corev1.Container, old *corev1.ContainerStatus) corev1.ContainerStatus {
	no := false
	s := corev1.ContainerStatus{Name: c.Name, Image: c.Image, Started: &no}
	if old != nil {
		s.RestartCount, s.LastTerminationState = old.RestartCount, old.LastTerminationState
	}
	w, ok := o.waits[c.Name]
	if !ok {
		w = o.creating()
	}
	s.State.Waiting = &corev1.ContainerStateWaiting{Reason: w.Reason, Message: w.Message}
	return s
}

// creating returns the default waiting reason.
func (o observation) creating() waiting {
	if len(o.pod.Spec.InitContainers) > 0 {
		return waiting{Reason: "PodInitializing"}
	}
	return waiting{Reason: "ContainerCreating"}
}

// restartsInNewSandbox reports whether a container exited with a former sandbox, and will be started in the
// next one.
func (o observation) restartsInNewSandbox(c *corev1.Container, l runtime.Container, init bool) bool {
	if !l.Former || o.stopped || o.failure != nil || init && restart.Sidecar(c) {
		return false
	}
	if init {
		return !o.initialized && podspec.IsInit(o.pod, c.Name) && (l.ExitCode == 0 || podspec.RunsAgain(&o.pod.Spec, c, l.ExitCode))
	}
	return podspec.RunsAgain(&o.pod.Spec, c, l.ExitCode)
}

func (o observation) present(c *corev1.Container, l runtime.Container, init bool) corev1.ContainerStatus {
	if runstate.AwaitsRestart(l) {
		return o.awaitingRestart(c, l)
	}
	started := l.State == runtime.Running
	s := corev1.ContainerStatus{
		Name: c.Name, Image: l.ImageRef, ImageID: l.ImageID, ContainerID: o.runtimeName + "://" + l.ID,
		RestartCount: int32(l.Attempt), Started: &started,
		AllocatedResources: c.Resources.Requests, Resources: resources.Actual(c, l), User: userOf(l.Identity),
	}
	if prev, ok := o.state.Previous(l); ok {
		s.LastTerminationState.Terminated = o.terminated(c, prev)
	}
	switch l.State {
	case runtime.Running:
		s.State.Running = &corev1.ContainerStateRunning{StartedAt: runstate.Stamp(l.StartedAt)}
		if !init || restart.Sidecar(c) {
			started, s.Ready = o.probed(c, l.ID)
		}
	case runtime.Exited:
		t := o.terminated(c, l)
		w, ok := o.waits[c.Name]
		if !ok && o.restartsInNewSandbox(c, l, init) {
			w, ok = o.creating(), true
		}
		if ok {
			s.State.Waiting = &corev1.ContainerStateWaiting{Reason: w.Reason, Message: w.Message}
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

func userOf(who *runtime.Identity) *corev1.ContainerUser {
	if who == nil {
		return nil
	}
	return &corev1.ContainerUser{Linux: &corev1.LinuxContainerUser{UID: who.UID, GID: who.GID, SupplementalGroups: who.Groups}}
}

func (o observation) terminated(c *corev1.Container, r runtime.Container) *corev1.ContainerStateTerminated {
	if t := o.state.Missing(r); t != nil {
		return t
	}
	t := &corev1.ContainerStateTerminated{
		ExitCode: int32(r.ExitCode), StartedAt: runstate.Stamp(r.StartedAt), FinishedAt: runstate.Stamp(r.FinishedAt),
		ContainerID: o.runtimeName + "://" + r.ID,
	}
	switch {
	case r.Err != "":
		t.Reason, t.Message = "StartError", r.Err
		return t
	case r.Lost:
		t.Reason = "Unknown"
	case r.OOMKilled:
		t.Reason = "OOMKilled"
	case r.ExitCode == 0:
		t.Reason = "Completed"
	default:
		t.Reason = "Error"
	}
	if o.message != nil {
		t.Message = o.message(c, r)
	}
	return t
}

func sameStatus(a, b corev1.PodStatus) bool { return equality.Semantic.DeepEqual(a, b) }
