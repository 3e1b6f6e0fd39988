package compose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

// goal is a state to wait for.
type goal string

const (
	started   goal = types.ServiceConditionStarted
	healthy   goal = types.ServiceConditionHealthy
	completed goal = types.ServiceConditionCompletedSuccessfully
	// working is the goal of --wait: healthy, running without a health check, or completed.
	working goal = "working"
)

const (
	// briefly is the patience with a problem that a controller may be about to resolve, and atLength with silence.
	briefly, atLength = 10 * time.Second, time.Minute
	// crashPatience lets a service that is meant to be restarted try again after its first backoff.
	crashPatience = 15 * time.Second
	// A new container without a health check must keep running for this long, as with Docker Compose.
	firstRun, laterRun = 500 * time.Millisecond, 2 * time.Second
	// withdrawal lets the nodes remove a terminating pod from its Services, so that it gets no request after the command.
	withdrawal = 500 * time.Millisecond
)

// verdict is how far a service is from a goal.
type verdict struct {
	done bool
	// hold is how long the goal must hold for new pods.
	hold time.Duration
	// text describes the service's state.
	text  string
	fault *fault
	// pending is an object whose events may explain a delay.
	pending sdk.Object
}

// fault is a problem that ends the wait if it lasts for longer than its patience.
type fault struct {
	podstate.Failure
	text     string
	patience time.Duration
	// pod and container have logs that may help.
	pod, container string
}

func failing(patience time.Duration, format string, args ...any) verdict {
	text := fmt.Sprintf(format, args...)
	return verdict{text: text, fault: &fault{text: text, patience: patience}}
}

// stalled is a state that is normal unless it lasts.
func stalled(text string, patience time.Duration, why string) verdict {
	return verdict{text: text, fault: &fault{text: why, patience: patience}}
}

// evaluate decides whether a service of a stored workload has reached a goal.
func evaluate(s snapshot, stored sdk.Object, of service, g goal) verdict {
	w := s[keyOf(stored)]
	if w == nil || w.GetUID() != stored.GetUID() || w.GetGeneration() < stored.GetGeneration() {
		return stalled("", briefly, keyOf(stored).String()+" was deleted by another client")
	}
	r := rolloutOf(s, w)
	if len(r.old) > 0 && g == started { // Old pods make way only for pods that work.
		g = working
	}
	v, reached := verdict{}, 0
	var best verdict
	for _, pod := range r.current {
		switch p := evaluatePod(pod, of, g); {
		case p.done:
			reached++
			best.text, best.hold = p.text, max(best.hold, p.hold)
		case v.fault == nil:
			v = p
		}
	}
	leaving := slices.IndexFunc(podsOf(s, w), terminating)
	switch {
	case r.state.Failed():
		return failing(0, "its update has failed: %s Change the service, or run `muster rollout retry %s -n %s`",
			r.state.Message, keyOf(w), w.GetNamespace())
	case r.observed && reached >= r.desired && len(r.old) == 0 && !r.surplus:
		if g == working && r.state != nil && !r.state.Phase.Final() {
			return verdict{text: "checking the update"}
		}
		if leaving >= 0 {
			best.hold = max(best.hold, withdrawal)
		}
		return verdict{done: true, hold: best.hold, text: cmp.Or(best.text, "no replicas")}
	case r.failure != "" && v.fault != nil:
		v.fault.patience = 0
		return v
	case r.failure != "":
		return failing(0, "%s", r.failure)
	case leaving >= 0 && (v.text == "" || v.fault != nil && v.fault.Cause == podstate.Unschedulable):
		pod := podsOf(s, w)[leaving]
		return stalled("stopping old pods", stopLimit(pod), stuck(pod))
	case v.fault == nil && r.rejection != "":
		return failing(briefly, "%s", r.rejection)
	case v.text != "":
		return v
	}
	v = stalled("", atLength, fmt.Sprintf("%s makes no progress: run `muster status -n %s`", keyOf(w), w.GetNamespace()))
	v.pending = w
	return v
}

// stopLimit is how long a pod may take to terminate.
func stopLimit(pod *corev1.Pod) time.Duration {
	return atLength + time.Duration(ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, 0))*time.Second
}

func stuck(pod *corev1.Pod) string {
	return fmt.Sprintf("pod %s on node %s does not terminate: run `muster explain pod %[1]s -n %[3]s`",
		pod.Name, pod.Spec.NodeName, pod.Namespace)
}

// progress is the state of a workload's current template.
type progress struct {
	// observed is true once the controller has seen the template, and surplus while it has pods to remove.
	observed, surplus bool
	desired           int
	current, old      []*corev1.Pod
	// rejected has the pods of the current template that their nodes have failed, for example for a sysctl.
	rejected []*corev1.Pod
	// state is set during and after a checked rollout.
	state *rollout.State
	// failure is final, whereas the controller retries after a rejection.
	failure, rejection string
}

func rolloutOf(s snapshot, w sdk.Object) (p progress) {
	pods := slices.DeleteFunc(podsOf(s, w), terminating)
	failed := func(pod *corev1.Pod) bool { return pod.Status.Phase == corev1.PodFailed }
	var revision *rollout.Revision
	var isCurrent func(*corev1.Pod) bool
	switch w := w.(type) {
	case *batchv1.Job:
		for _, c := range w.Status.Conditions {
			if (c.Type == batchv1.JobFailed || c.Type == batchv1.JobFailureTarget) && c.Status == corev1.ConditionTrue {
				p.failure = c.Message
			}
		}
		if p.failure == "" && slices.ContainsFunc(pods, podstate.Active) { // Another attempt is running.
			pods = slices.DeleteFunc(pods, failed)
		}
		p.observed, p.current = true, pods
		p.desired = int(min(ptr.Deref(w.Spec.Completions, 1), ptr.Deref(w.Spec.Parallelism, 1)))
		return p
	case *appsv1.Deployment:
		p.desired, revision = int(ptr.Deref(w.Spec.Replicas, 1)), rollout.Current(w, all[*appsv1.ReplicaSet](s))
		isCurrent = func(pod *corev1.Pod) bool { return metav1.GetControllerOf(pod).Name == revision.Name }
		for _, c := range w.Status.Conditions {
			if c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue {
				p.rejection = c.Message
			}
		}
	case *appsv1.DaemonSet:
		p.desired, revision = max(int(w.Status.DesiredNumberScheduled), 1), rollout.Current(w, all[*appsv1.ControllerRevision](s))
		isCurrent = func(pod *corev1.Pod) bool {
			return strings.HasSuffix(revision.Name, "-"+pod.Labels[appsv1.ControllerRevisionHashLabelKey])
		}
		if revision != nil && w.Status.DesiredNumberScheduled == 0 {
			p.rejection = "no node satisfies its placement constraints"
		}
	}
	if revision == nil {
		return p
	}
	for _, pod := range pods {
		switch {
		case isCurrent(pod) && !failed(pod):
			p.current = append(p.current, pod)
		case isCurrent(pod) && pod.Status.Reason != "":
			p.rejected = append(p.rejected, pod)
		case podstate.Active(pod):
			p.old = append(p.old, pod)
		}
	}
	if n := len(p.rejected); n > 0 { // The controller replaces such pods forever, so only an accepted replacement is progress.
		last := p.rejected[n-1]
		replaces := func(pod *corev1.Pod) bool {
			return len(podstate.Containers(pod)) > 0 && !pod.CreationTimestamp.Before(&last.CreationTimestamp)
		}
		if !slices.ContainsFunc(p.current, replaces) {
			p.rejection = fmt.Sprintf("cannot run on node %s: %s", last.Spec.NodeName, cmp.Or(last.Status.Message, last.Status.Reason))
		}
	}
	p.observed, p.state, p.surplus = true, revision.State, podstate.Count(p.current, podstate.Active) > p.desired
	return p
}

func statusOf(pod *corev1.Pod, container string) *corev1.ContainerStatus {
	for _, c := range podstate.Containers(pod) {
		if c.Name == container {
			return &c
		}
	}
	return &corev1.ContainerStatus{}
}

func evaluatePod(pod *corev1.Pod, of service, g goal) verdict {
	c, health := statusOf(pod, of.Container), podstate.Condition(pod, dockercompat.Healthy)
	if f := podstate.FailureOf(pod); f.Cause != "" {
		v := podFault(pod, f, of.Retries)
		v.done = g == started && ran(podstate.LastExit(c))
		return v
	}
	var v verdict
	switch {
	case c.State.Terminated != nil && g == healthy:
		v = failing(0, "exited with code 0, so it will not become healthy")
	case c.State.Terminated != nil:
		return verdict{done: true, text: "completed"}
	case c.State.Running == nil && !podsleep.Sleeping(pod):
		return verdict{text: "starting", pending: pod}
	case g == started || g == completed:
		return verdict{done: g == started, text: "started"}
	case health != nil && health.Status == corev1.ConditionFalse:
		v = failing(0, "unhealthy: %s", strings.TrimSuffix(strings.TrimSpace(health.Message), ":"))
	case !c.Ready || health != nil && health.Status != corev1.ConditionTrue:
		return verdict{text: "started"}
	case health != nil:
		return verdict{done: true, text: "healthy"}
	case g == healthy:
		return failing(0, "has no health check, but another service waits for service_healthy: add a healthcheck, or use service_started")
	case c.RestartCount > 0:
		return verdict{done: true, text: "started", hold: laterRun}
	default:
		return verdict{done: true, text: "started", hold: firstRun}
	}
	v.fault.pod, v.fault.container = pod.Name, of.Container
	return v
}

// ran reports whether a container that has terminated had started its command.
func ran(exit *corev1.ContainerStateTerminated) bool {
	return exit != nil && exit.Reason != "StartError"
}

func podFault(pod *corev1.Pod, f podstate.Failure, retries bool) (v verdict) {
	switch {
	case f.Cause == podstate.Unschedulable:
		v = failing(briefly, "cannot be scheduled: %s", f.Message)
	case f.Cause == podstate.ImagePull:
		v = failing(0, "cannot pull its image: %s", cmp.Or(f.Message, f.Reason))
	case f.Exit == nil:
		v = failing(briefly, "cannot start: %s", cmp.Or(f.Message, f.Reason))
	case !ran(f.Exit):
		v = failing(0, "cannot start: %s", f.Exit.Message)
	case f.Cause == podstate.OutOfMemory:
		v = failing(0, "ran out of memory, and exited with code %d", f.Exit.ExitCode)
	default:
		v = failing(0, "exited with code %d", f.Exit.ExitCode)
	}
	if v.fault.Failure = f; ran(f.Exit) {
		v.fault.pod, v.fault.container = pod.Name, f.Container.Name
		if retries && pod.Spec.RestartPolicy == corev1.RestartPolicyNever { // A Job backs off for longer than a node does.
			v.fault.patience = atLength
		} else if retries {
			v.fault.patience = crashPatience
		}
	}
	return v
}
