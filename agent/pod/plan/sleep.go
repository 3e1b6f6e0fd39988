package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/podsleep"
)

// SleepPhase is where a pod is in the cycle awake, asleep, waking. The trap is armed unless the pod is awake.
type SleepPhase int

// The phases of sleep.
const (
	Awake  SleepPhase = iota
	Asleep            // includes the time that the containers take to stop
	Waking
)

// Sleep is the state of a pod's sleep.
type Sleep struct {
	Phase SleepPhase
	// Record has the instances that were stopped for sleep, by name. It is nil once all have started again.
	Record map[string]Sleeper
	// Supported is true if the node has traps.
	Supported bool
	// Called is true after a connection to the armed trap. Held is true while a request to the agent needs the pod.
	Called, Held bool
	WakeBegan    time.Time
	// DeletedAt is when the worker first saw the pod's deletion.
	DeletedAt time.Time
	// ClientsIdle is how long a deleted pod has had no connection. It is nil unless the pod woke for a client within ServeTime.
	ClientsIdle *time.Duration
}

// Sleeper identifies an instance that was stopped for sleep. Its successor has the same attempt and ID.
type Sleeper struct {
	Attempt   int       `json:"attempt"`
	CreatedAt time.Time `json:"createdAt"`
	// Fresh is set for an instance that exited during the wake. Its successor starts with the image's files.
	Fresh bool `json:"fresh,omitempty"`
}

// Sleepers returns the containers that were stopped for sleep, and have not started again.
func (o *Observed) Sleepers() map[string]Sleeper {
	if o.Sleep.Record == nil {
		return nil
	}
	out, latest := map[string]Sleeper{}, o.Latest()
	for name, s := range o.Sleep.Record {
		l := latest[name] // An absent container looks like one that was only created.
		if l.Attempt < s.Attempt || (l.Attempt == s.Attempt && (l.State == runtime.Created || l.CreatedAt.Equal(s.CreatedAt))) {
			out[name] = s
		}
	}
	return out
}

// actionsWithSleepers is for a pod that sleeps or wakes. A sleeper looks like a container that was never started, so it
// starts without a backoff and with the same attempt.
func (o *Observed) actionsWithSleepers() *Actions {
	sleepers, view := o.Sleepers(), *o
	view.Containers = slices.DeleteFunc(slices.Clone(o.Containers), func(c runtime.Container) bool {
		s, sleeps := sleepers[c.Name]
		return sleeps && c.Attempt == s.Attempt
	})
	for name, s := range sleepers {
		view.Containers = append(view.Containers, runtime.Container{Name: name, Attempt: s.Attempt, State: runtime.Created})
	}
	// Sleepers start in order, each after the sidecars before it. actions would not wait for a sidecar that
	// precedes a completed init container.
	latest, mayStart := view.Latest(), map[string]bool{}
	for _, c := range podspec.LongRunning(o.Pod) {
		mayStart[c.Name] = o.Sleep.Phase != Asleep
		if l := latest[c.Name]; podspec.IsInit(o.Pod, c.Name) && (l.State != runtime.Running || !o.Probed(c, l.ID).Started) {
			break
		}
	}
	a := view.actions()
	a.Initialized = true
	a.Start = slices.DeleteFunc(a.Start, func(s Start) bool {
		if _, sleeps := sleepers[s.Container.Name]; sleeps {
			return !mayStart[s.Container.Name]
		}
		return o.Sleep.Phase != Awake && podspec.Container(o.Pod, s.Container.Name) == nil // An ephemeral container may need its target.
	})
	return a
}

// IdleTime returns how long the pod must be idle before it sleeps, or 0 and why it cannot sleep.
func (o *Observed) IdleTime() (idle time.Duration, problem string) {
	if !podsleep.Enabled(o.Pod.Annotations) {
		return 0, ""
	}
	idle, errs := podsleep.Parse(o.Pod.Annotations, &o.Pod.Spec, field.NewPath("metadata", "annotations"))
	switch handler := o.Sandbox.Handler; {
	case len(errs) > 0:
		return 0, errs[0].Error()
	case !o.Sleep.Supported:
		return 0, "this node does not support sleeping pods"
	case handler != "" && handler != "runc" && handler != "crun":
		return 0, fmt.Sprintf("a pod with the runtime handler %q cannot sleep, because it may not use the node's network stack", handler)
	}
	return idle, ""
}

// Steady reports whether the pod is ready and has no work in progress, so that it may fall asleep.
func (o *Observed) Steady() bool {
	a := o.Actions()
	debugged := slices.ContainsFunc(o.Containers, func(c runtime.Container) bool {
		return c.State == runtime.Running && podspec.LongRunningContainer(o.Pod, c.Name) == nil // an ephemeral container
	})
	return o.ContainersReady() && len(a.Start)+len(a.Stop) == 0 && !o.Resizes(a) && !mountsChangedConfig(o.Pod) && !debugged
}

// ContainersReady reports whether all regular containers and sidecars run and are ready.
func (o *Observed) ContainersReady() bool {
	latest := o.Latest()
	return !slices.ContainsFunc(podspec.LongRunning(o.Pod), func(c *corev1.Container) bool {
		l := latest[c.Name]
		return l.State != runtime.Running || !o.Probed(c, l.ID).Ready
	})
}

// ListenPoll is how often a waking pod's ports are checked.
const ListenPoll = 10 * time.Millisecond

// WakeCause returns why a sleeping pod must wake, or "".
func (o *Observed) WakeCause() string {
	latest := o.Latest()
	newImage := func(c *corev1.Container) bool { return latest[c.Name].Hash != podspec.Hash(c) }
	notStarted := func(c *corev1.Container) bool { return latest[c.Name].State == runtime.Created }
	switch idle, _ := o.IdleTime(); {
	case o.Sleep.Called:
		return "a connection"
	case o.Sleep.Held:
		return "a request to the agent"
	case len(o.newRequests()) > 0:
		return "a container request"
	case idle == 0:
		return "a change of " + podsleep.Annotation
	case mountsChangedConfig(o.Pod):
		return "a restart after a configuration change"
	case slices.ContainsFunc(podspec.LongRunning(o.Pod), newImage):
		return "a new image"
	case slices.ContainsFunc(podspec.Ephemeral(&o.Pod.Spec), notStarted):
		return "an ephemeral container"
	}
	return ""
}

// mountsChangedConfig reports whether restart-on-change will replace a pod that mounts a ConfigMap or Secret. The pod must
// start before its files are updated, and keep running, because it may not be able to start with the new data.
func mountsChangedConfig(pod *corev1.Pod) bool {
	return configrestart.Marked(pod) && slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.ConfigMap != nil || v.Secret != nil || (v.Projected != nil && !strings.HasPrefix(v.Name, "kube-api-access-"))
	})
}

// FailedResumes returns the containers that have exited for the first time during the wake. Their commands may not cope
// with the files of their last run, and would not have failed without the sleep, so their next start is not a restart.
func (o *Observed) FailedResumes() []runtime.Container {
	if o.Sleep.Phase != Waking {
		return nil
	}
	sleepers := o.Sleepers()
	return o.instances(func(c, latest runtime.Container) bool {
		s, recorded := o.Sleep.Record[c.Name]
		_, sleeps := sleepers[c.Name]
		return recorded && !sleeps && !s.Fresh && c == latest && c.State == runtime.Exited && c.Attempt == s.Attempt
	})
}

// WakeResult returns the delay before the next check of a waking pod, or 0 once the wake is over. problem is why it failed.
func (o *Observed) WakeResult(listening bool) (again time.Duration, problem string) {
	problem, left := o.wakeProblem(), podsleep.WakeTimeout-o.Now.Sub(o.Sleep.WakeBegan)
	switch ready := o.ContainersReady(); {
	case problem != "", ready && listening:
		return 0, problem
	case left <= 0:
		return 0, fmt.Sprintf("it did not accept connections within %s", podsleep.WakeTimeout)
	case ready:
		return ListenPoll, ""
	}
	return left, ""
}

// wakeProblem describes a container that has failed since the wake began, or returns "". After RetryWake, clients still
// wait for one immediate restart, which also resets the image's VOLUMEs.
func (o *Observed) wakeProblem() string {
	latest, sleepers := o.Latest(), o.Sleepers()
	for _, c := range podspec.LongRunning(o.Pod) {
		l := latest[c.Name]
		restarts := l.Attempt - o.Sleep.Record[c.Name].Attempt
		if why, ok := o.Waits[c.Name]; ok && (why.Reason != "RunContainerError" || restarts > 0) {
			return fmt.Sprintf("container %s is waiting with %s", c.Name, why.Reason)
		}
		if _, sleeps := sleepers[c.Name]; sleeps {
			continue
		}
		if (l.State == runtime.Exited && restarts > 0) || (restarts > 1 && !o.ContainersReady()) {
			return fmt.Sprintf("container %s exited", c.Name)
		}
	}
	return ""
}

// Resumption says what the start of a container takes over from the instance that was stopped for sleep, if any.
type Resumption struct {
	Last runtime.Container
	// SameImage is true if the spec's image is still that of Last. Exists is true if the runtime still has Last.
	SameImage, Exists bool
	// Resumes is true if Last starts again with its files and its environment. A new image or a failed resume replaces it.
	Resumes bool
}

// Resumption returns the zero value for a container that is not a sleeper.
func (o *Observed) Resumption(c *corev1.Container) Resumption {
	s, sleeps := o.Sleepers()[c.Name]
	if !sleeps {
		return Resumption{}
	}
	l, ok := o.Latest()[c.Name]
	r := Resumption{Last: l, SameImage: l.Hash == podspec.Hash(c), Exists: ok && l.Attempt == s.Attempt && o.Missing(l) == nil}
	r.Resumes = r.SameImage && r.Exists && !s.Fresh
	return r
}
