package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/restart"
)

// Actions bring a pod's containers to their spec.
type Actions struct {
	// Remove lists the exited instances that are no longer needed for status or logs.
	Remove []runtime.Container
	Stop   []Stop
	Resize []Resize
	// Start is in order. While an init container is pending, the only others are ephemeral.
	Start []Start
	// BackOffs has the delay of each container that a backoff keeps from starting.
	BackOffs map[string]time.Duration
	// Again is the delay until the first backoff ends, or 0.
	Again time.Duration
	// Initialized is true if all init containers have succeeded, and all sidecars have started.
	Initialized bool
	// Finished is true if no container of the pod will be started again.
	Finished bool
}

// Stop stops an instance, with a message for its event.
type Stop struct {
	ID, Name, Message string
	// Grace overrides the pod's grace period unless it is 0.
	Grace time.Duration
	// Probe is the kind of the probe whose failure causes the stop, or "".
	Probe string
}

// Start starts an instance.
type Start struct {
	Container *corev1.Container
	Attempt   int
	// Since is when the previous instance exited; zero for the first in a sandbox.
	Since time.Time
	// Delay is the backoff that has preceded the start.
	Delay time.Duration
	// ResetsLimit is true if a container with a restart limit starts after a reboot.
	ResetsLimit bool
	// Replaces is true if the previous instance is stopped for this one. Resized is true if a resize, not a
	// failure, is the cause.
	Replaces, Resized bool
}

// planner collects the actions for one observation.
type planner struct {
	*Observed
	Actions
	latest map[string]runtime.Container
}

// Actions compares the pod's containers with its spec.
func (o *Observed) Actions() *Actions {
	if o.Sleep.Record != nil {
		return o.actionsWithSleepers()
	}
	return o.actions()
}

func (o *Observed) actions() *Actions {
	p := &planner{Observed: o, BackOffs: map[string]time.Duration{}, Initialized: true, latest: o.Latest()}
	for _, c := range o.Containers {
		if c.State == runtime.Exited && c.Attempt < p.latest[c.Name].Attempt-1 {
			p.Remove = append(p.Remove, c)
		}
	}
	if p.terminal() {
		p.Finished, p.Initialized = true, p.anyMain()
		for _, c := range o.Containers {
			if c.State == runtime.Running {
				p.Stop = append(p.Stop, Stop{ID: c.ID, Name: c.Name, Message: "Stopping container " + c.Name})
			}
		}
		return &p.Actions
	}
	p.decideEphemeral()
	p.decideResize()
	if p.decideInit() {
		for i := range o.Pod.Spec.Containers {
			p.decideMain(&o.Pod.Spec.Containers[i])
		}
	}
	return &p.Actions
}

// decideEphemeral starts each ephemeral container once, regardless of the other containers.
func (p *planner) decideEphemeral() {
	for _, c := range podspec.Ephemeral(&p.Pod.Spec) {
		if l, ok := p.latest[c.Name]; !ok || l.State == runtime.Created {
			p.Start = append(p.Start, Start{Container: c})
		}
	}
}

func (p *planner) decideMain(c *corev1.Container) {
	l := p.latest[c.Name]
	switch {
	case p.StoppedOnRequest(c.Name):
	case !p.startedInSandbox(c.Name):
		if l.State != runtime.Exited || p.OutcomeOf(c, l) == Restarts {
			start := begin(c, l)
			start.ResetsLimit = l.Former && p.countsRestarts(c.Name)
			p.Start = append(p.Start, start)
		}
	case l.State == runtime.Exited:
		// A new image does not revive a container whose status is final: the API server would reject the change.
		s := podspec.Status(p.Pod.Status.ContainerStatuses, c.Name)
		if p.OutcomeOf(c, l) == Restarts || (l.Hash != podspec.Hash(c) && (s == nil || s.State.Terminated == nil)) {
			p.restart(c, l)
		}
	case l.Hash != podspec.Hash(c):
		p.Stop = append(p.Stop, Stop{ID: l.ID, Name: l.Name,
			Message: fmt.Sprintf("Container %s definition changed, will be restarted", c.Name)})
		if restart.Policy(&p.Pod.Spec, c) != corev1.RestartPolicyAlways || len(c.RestartPolicyRules) > 0 {
			// Replace it in this sync, so that neither its policy nor its rules evaluate the exit.
			p.Start = append(p.Start, Start{Container: c, Attempt: l.Attempt + 1, Replaces: true})
		}
	}
}

// startedInSandbox reports whether a container has been started in the pod's current sandbox. After a reboot
// none has, so the init containers run again.
func (p *planner) startedInSandbox(name string) bool {
	l, ok := p.latest[name]
	return ok && l.State != runtime.Created && !l.Former
}

// begin starts a container in the pod's current sandbox. A container that was created but never started,
// because the agent was killed, is recreated.
func begin(c *corev1.Container, l runtime.Container) Start {
	s := Start{Container: c, Attempt: l.Attempt}
	if l.State == runtime.Exited {
		s.Attempt++
	}
	return s
}

func (p *planner) restart(c *corev1.Container, l runtime.Container) {
	left, delay := p.backoff(c, l)
	if left > 0 {
		if delay >= minReportedBackoff {
			p.BackOffs[c.Name] = delay
		}
		if p.Again == 0 || left < p.Again {
			p.Again = left
		}
		return
	}
	p.Start = append(p.Start, Start{Container: c, Attempt: l.Attempt + 1, Since: l.FinishedAt, Delay: delay})
}

// terminal reports whether the pod has succeeded or failed. Running sidecars do not matter.
func (p *planner) terminal() bool {
	for i := p.initsPassed(); i < len(p.Pod.Spec.InitContainers); i++ {
		c := &p.Pod.Spec.InitContainers[i]
		if l := p.latest[c.Name]; l.State == runtime.Exited && l.ExitCode != 0 && !podspec.RunsAgain(&p.Pod.Spec, c, l.ExitCode) {
			return true
		}
	}
	for i := range p.Pod.Spec.Containers {
		c := &p.Pod.Spec.Containers[i]
		l, ok := p.latest[c.Name]
		if !ok || l.State != runtime.Exited || p.OutcomeOf(c, l) != Ends {
			return false
		}
	}
	return true
}

func (p *planner) anyMain() bool {
	for i := range p.Pod.Spec.Containers {
		if _, ok := p.latest[p.Pod.Spec.Containers[i].Name]; ok {
			return true
		}
	}
	return false
}

// Unsettled reports whether the actions that were done require another sync immediately. A started container may have
// exited already, or unblocked the next one. A container that has just failed to start must wait.
func (o *Observed) Unsettled(done, next *Actions) bool {
	mayStart := slices.ContainsFunc(next.Start, func(s Start) bool {
		_, failed := o.Waits[s.Container.Name]
		return !failed
	})
	return len(done.Start)+len(done.Stop) > 0 && (next.Finished || len(next.Stop) > 0 || mayStart)
}

// RestartUnhealthy adds the restarts of containers that failed their liveness or startup probe. As in kubelet, the
// backoff counts from the exit of the previous instance, so a container that rarely hangs restarts immediately.
func (o *Observed) RestartUnhealthy(a *Actions) {
	for _, l := range o.Containers {
		result := o.Probes[l.ID]
		if l.State != runtime.Running || result.Failed == "" {
			continue
		}
		c := podspec.LongRunningContainer(o.Pod, l.Name)
		restarts := c != nil && restart.Policy(&o.Pod.Spec, c) != corev1.RestartPolicyNever
		message := l.Name + " failed " + strings.ToLower(result.Failed) + " probe" // The wording is kubelet's.
		switch {
		case podspec.IsInit(o.Pod, l.Name):
			message = "Init container " + message
		case restarts:
			message = "Container " + message + ", will be restarted"
		default:
			message = "Container " + message
		}
		a.Stop = append(a.Stop, Stop{ID: l.ID, Name: l.Name, Message: message, Grace: result.Grace, Probe: result.Failed})
		if !restarts {
			continue
		}
		before, _ := o.Previous(l)
		if left, _ := o.Backoff(c, before.FinishedAt); left == 0 {
			a.Start = append(a.Start, Start{Container: c, Attempt: l.Attempt + 1, Since: before.FinishedAt, Replaces: true})
		}
	}
}
