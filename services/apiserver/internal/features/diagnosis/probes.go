package diagnosis

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
)

// stopDelay allows for the time between a container's exit and the event that says why it was stopped.
const stopDelay = 2 * time.Second

// killingProbe returns "Liveness" or "Startup" if the node has stopped a run of a container because of that probe. A
// failed probe alone proves nothing: probes also fail while a container starts or crashes.
func (s *podRules) killingProbe(pod *corev1.Pod, container string, exit *corev1.ContainerStateTerminated) string {
	for _, e := range s.events(pods, pod) {
		if e.Reason != "Killing" || !covers(e, exit) {
			continue
		}
		why := cause.OfEvent(e).Args
		if why.Fault == finding.ContainerStopped && why.Container == container {
			return why.Probe
		}
	}
	return ""
}

// stoppedByHook reports whether the postStart hook of a container failed during a run.
func (s *podRules) stoppedByHook(pod *corev1.Pod, container string, exit *corev1.ContainerStateTerminated) bool {
	spec, _ := podstate.SpecOf(pod, container)
	if spec.Lifecycle == nil || spec.Lifecycle.PostStart == nil {
		return false
	}
	e := s.lastEvent(pods, pod, "FailedPostStartHook")
	return e != nil && covers(e, exit)
}

// covers reports whether an event first occurred before the end of a run, and last occurred after its start.
func covers(e *corev1.Event, run *corev1.ContainerStateTerminated) bool {
	return !e.FirstTimestamp.After(run.FinishedAt.Add(stopDelay)) && !warning.Time(e).Before(run.StartedAt.Time)
}

// failsProbeAgain reports whether the probe that stopped a container's first run fails in the second. Two restarts by
// a probe would take minutes.
func (s *podRules) failsProbeAgain(pod *corev1.Pod, c *corev1.ContainerStatus, exit *corev1.ContainerStateTerminated) bool {
	if c.RestartCount != 1 || c.State.Running == nil || health.Recovered(exit, c.State.Running.StartedAt.Time, s.now) {
		return false
	}
	probe := s.killingProbe(pod, c.Name, exit)
	return probe != "" && s.probeFailure(pod, probe, instant.Latest(c.State.Running.StartedAt.Add(shortGrace), s.now.Add(-grace))) != ""
}

// probeFailure returns the newest failure of a kind of probe since a time, or "".
func (s *podRules) probeFailure(pod *corev1.Pod, probe string, since time.Time) string {
	for _, e := range s.warnings(pods, pod, "Unhealthy") {
		why := cause.OfEvent(e).Args
		if why.Probe != probe || warning.Time(e).Before(since) {
			continue
		}
		switch {
		case why.Fault == finding.ConnectionRefused && why.Host == pod.Status.PodIP: // A probe may name another host.
			return s.closedPort(pod, intstr.FromInt32(int32(why.Port)))
		case why.Fault == finding.NoResponse:
			return "the application does not respond within the probe's timeout."
		case why.Fault == finding.BadStatus:
			return fmt.Sprintf("the application responds with status %d.", why.Status)
		}
		return s.quoting(pods.of(pod), advice.Quote(why.Detail), "the probe reports an error.", why.Detail)
	}
	return ""
}

// closedPort explains why a pod has refused a probe's connection.
func (s *podRules) closedPort(pod *corev1.Pod, port intstr.IntOrString) string {
	text := "nothing listens on port " + port.String() + " of the pod's IP address."
	state := s.source.Port(PodPort{Node: pod.Spec.NodeName, Namespace: pod.Namespace, Pod: pod.Name, Port: uint16(port.IntVal)})
	if listeners := state.Refusal.GetListeners(); len(listeners) > 0 {
		return text + " " + sentence(routecheck.ExplainRefusal(uint16(port.IntVal), listeners).Finding)
	}
	if has, offered := declared(pod); len(has) > 0 && !has[port] {
		text += " The pod declares " + offered + "."
	}
	return text
}

// readiness returns the symptom of a running pod that stays unready for longer than its probes allow for.
func (s *podRules) readiness(pod *corev1.Pod) symptom {
	ready := condition(pod, corev1.PodReady)
	if ready.Status == corev1.ConditionTrue {
		return symptom{}
	}
	if held := s.heldOpen(pod); held.explain != nil {
		return held
	}
	found := symptom{name: "NotReady", since: instant.Latest(pod.CreationTimestamp.Time, ready.LastTransitionTime.Time), explain: (*podRules).notReady}
	for _, c := range slices.Concat(pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses) {
		if c.Ready || c.State.Terminated != nil || podstate.StoppedOnRequest(&c) {
			continue
		}
		spec, _ := podstate.SpecOf(pod, c.Name)
		switch {
		case c.State.Running == nil:
			return s.startsAgain(pod, &c, found.since)
		case spec.StartupProbe != nil && !ptr.Deref(c.Started, false):
			return s.stuckInStartup(pod, &c, spec.StartupProbe)
		case !ptr.Deref(c.Started, true):
			return s.startsAgain(pod, &c, found.since)
		case spec.ReadinessProbe == nil:
			return symptom{}
		case !s.past(c.State.Running.StartedAt.Time, grace+time.Duration(spec.ReadinessProbe.InitialDelaySeconds)*time.Second):
			return symptom{}
		}
		found.container = &c
		return s.after(shortGrace, found)
	}
	// A Job's pod whose main container has completed is not ready either.
	if slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return !c.Ready }) {
		return symptom{}
	}
	return s.after(grace, found)
}

func (s *podRules) notReady(p *podGroup) *problem {
	out := &problem{cause: finding.NotReady, title: p.workload.name + " is not ready", next: "Check the pod's conditions and events.", command: pods.of(p.pod).describe()}
	if p.container != nil {
		out.explanation = advice.Container(p.pod, p.container.Name) + " runs, but fails its readiness probe"
		if why := s.probeFailure(p.pod, "Readiness", time.Time{}); why != "" {
			out.explanation += ": " + why
		} else {
			out.explanation += "."
		}
		out.next, out.command = "Check the probe's port and path, and read the logs.", containerLogs(p.pod, p.container.Name)
		out.log = logOfRun(p.pod, p.container.Name)
		if check := condition(p.pod, dockercompat.Healthy); check.Status == corev1.ConditionFalse {
			why := advice.OfHealthCheck(p.pod, p.container.Name, check.Message)
			why.Explanation = s.explanationOf(p.pod, why)
			out.explainWith(why)
		}
		s.addThrottling(out, p, "Readiness")
	} else {
		out.explanation = "The containers are ready, but the pod is not: " + advice.Quote(condition(p.pod, corev1.PodReady).Message)
	}
	return out
}
