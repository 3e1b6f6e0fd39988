package pod

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/restart"
)

// plan is what a pod's worker has to do next.
type plan struct {
	// stop lists containers to stop, with the event's message.
	stop []stopping
	// start lists the containers to start, in order. While an init container is pending, the only others are
	// ephemeral.
	start []starting
	// waiting names the containers that a back-off keeps from starting.
	waiting map[string]backingOff
	// resize lists the containers to resize in place.
	resize []resize
	// remove lists ended containers that are no longer needed for status or logs.
	remove []string
	// initialized reports that all init containers have succeeded, and sidecars started.
	initialized bool
	// finished reports that no container of the pod will be started again.
	finished bool
	// again is the delay before the next sync if nothing else triggers one; 0 for never.
	again time.Duration
}

type stopping struct {
	id, name, message string
	// grace overrides the pod's grace period unless it is 0.
	grace time.Duration
}

type starting struct {
	container *corev1.Container
	attempt   int
	// since is when the previous instance exited; zero for the first in a sandbox.
	since time.Time
	// replaces is true if the previous instance is stopped for this one. resized is true if a resize, not a
	// failure, is the cause.
	replaces, resized bool
}

type backingOff struct {
	left, delay time.Duration
}

// remainingBackoff returns what is left of the backoff of a container that exited at since.
type remainingBackoff func(c *corev1.Container, since time.Time) (left, delay time.Duration)

// started reports whether a running container has passed its startup probe.
type started func(c *corev1.Container, id string) bool

// decide compares the desired pod with its containers. It is pure.
func decide(pod *corev1.Pod, state runstate.State, wait remainingBackoff, up started) plan {
	p := plan{waiting: map[string]backingOff{}, initialized: true}
	latest := state.Latest()
	p.remove = superseded(state.Containers, latest)
	if done, failed := terminal(pod, latest); done || failed {
		p.finished, p.initialized = true, anyMain(pod, latest)
		for _, c := range state.Containers {
			if c.State == runtime.Running {
				p.stop = append(p.stop, stopping{id: c.ID, name: c.Name, message: "Stopping container " + c.Name})
			}
		}
		return p
	}
	p.decideEphemeral(pod, latest)
	p.decideResize(pod, latest)
	if !p.decideInit(pod, latest, wait, up) {
		return p
	}
	for i := range pod.Spec.Containers {
		p.decideMain(pod, &pod.Spec.Containers[i], latest, wait)
	}
	return p
}

// decideEphemeral starts each ephemeral container once, regardless of the other containers.
func (p *plan) decideEphemeral(pod *corev1.Pod, latest map[string]runtime.Container) {
	for _, c := range podspec.Ephemeral(&pod.Spec) {
		if l, ok := latest[c.Name]; !ok || l.State == runtime.Created {
			p.start = append(p.start, starting{container: c})
		}
	}
}

func (p *plan) decideMain(pod *corev1.Pod, c *corev1.Container, latest map[string]runtime.Container, wait remainingBackoff) {
	l := latest[c.Name]
	switch {
	case !startedInSandbox(latest, c.Name):
		if l.State != runtime.Exited || podspec.RunsAgain(&pod.Spec, c, l.ExitCode) {
			p.start = append(p.start, begin(c, l))
		}
	case l.State == runtime.Exited:
		// A new image does not revive a container whose status is final: the API server would reject the change.
		s := podspec.Status(pod.Status.ContainerStatuses, c.Name)
		if podspec.RunsAgain(&pod.Spec, c, l.ExitCode) || l.Hash != podspec.Hash(c) && (s == nil || s.State.Terminated == nil) {
			p.restart(c, l, wait)
		}
	case l.Hash != podspec.Hash(c):
		p.stop = append(p.stop, stopping{id: l.ID, name: l.Name,
			message: fmt.Sprintf("Container %s definition changed, will be restarted", c.Name)})
		if restart.Policy(&pod.Spec, c) != corev1.RestartPolicyAlways || len(c.RestartPolicyRules) > 0 {
			// Replace it in this sync, so that neither its policy nor its rules evaluate the exit.
			p.start = append(p.start, starting{container: c, attempt: l.Attempt + 1, replaces: true})
		}
	}
}

// startedInSandbox reports whether a container has been started in the pod's current sandbox. After a reboot
// none has, so the init containers run again.
func startedInSandbox(latest map[string]runtime.Container, name string) bool {
	l, ok := latest[name]
	return ok && l.State != runtime.Created && !l.Former
}

// begin starts a container in the pod's current sandbox. A container that was created but never started,
// because the agent was killed, is recreated.
func begin(c *corev1.Container, l runtime.Container) starting {
	s := starting{container: c, attempt: l.Attempt}
	if l.State == runtime.Exited {
		s.attempt++
	}
	return s
}

func (p *plan) restart(c *corev1.Container, l runtime.Container, wait remainingBackoff) {
	if left, delay := wait(c, l.FinishedAt); left > 0 {
		p.waiting[c.Name] = backingOff{left, delay}
		if p.again == 0 || left < p.again {
			p.again = left
		}
		return
	}
	p.start = append(p.start, starting{container: c, attempt: l.Attempt + 1, since: l.FinishedAt})
}

// remaining returns what is left of the pod's activeDeadlineSeconds, or false if it has no deadline.
func remaining(pod *corev1.Pod, since *metav1.Time, now time.Time) (time.Duration, bool) {
	if pod.Spec.ActiveDeadlineSeconds == nil || since == nil {
		return 0, false
	}
	return time.Duration(*pod.Spec.ActiveDeadlineSeconds)*time.Second - now.Sub(since.Time), true
}

// terminal reports whether the pod has succeeded or failed. Running sidecars do not matter.
func terminal(pod *corev1.Pod, latest map[string]runtime.Container) (succeeded, failed bool) {
	for i := initsPassed(pod, latest); i < len(pod.Spec.InitContainers); i++ {
		c := &pod.Spec.InitContainers[i]
		if l := latest[c.Name]; l.State == runtime.Exited && l.ExitCode != 0 && !podspec.RunsAgain(&pod.Spec, c, l.ExitCode) {
			return false, true
		}
	}
	succeeded = true
	for i := range pod.Spec.Containers {
		c := &pod.Spec.Containers[i]
		l, ok := latest[c.Name]
		if !ok || l.State != runtime.Exited || podspec.RunsAgain(&pod.Spec, c, l.ExitCode) {
			return false, false
		}
		succeeded = succeeded && l.ExitCode == 0
	}
	return succeeded, !succeeded
}

func anyMain(pod *corev1.Pod, latest map[string]runtime.Container) bool {
	for i := range pod.Spec.Containers {
		if _, ok := latest[pod.Spec.Containers[i].Name]; ok {
			return true
		}
	}
	return false
}

// runsOnce reports whether the pod restarts no container other than its sidecars.
func runsOnce(spec *corev1.PodSpec) bool {
	mayRestart := func(c corev1.Container) bool {
		return len(c.RestartPolicyRules) > 0 || restart.Policy(spec, &c) != corev1.RestartPolicyNever
	}
	return spec.RestartPolicy == corev1.RestartPolicyNever && !restart.AllPossible(spec) && !slices.ContainsFunc(spec.Containers, mayRestart) &&
		!slices.ContainsFunc(spec.InitContainers, func(c corev1.Container) bool { return !restart.Sidecar(&c) && mayRestart(c) })
}

// superseded returns the exited instances that are older than the previous one.
func superseded(all []runtime.Container, latest map[string]runtime.Container) []string {
	var ids []string
	for _, c := range all {
		if c.State == runtime.Exited && c.Attempt < latest[c.Name].Attempt-1 {
			ids = append(ids, c.ID)
		}
	}
	return ids
}
