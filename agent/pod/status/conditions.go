package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/restart"
)

// conditions sets the conditions that the node owns, and keeps the others.
func (o *observation) conditions(s *corev1.PodStatus) {
	ready := func(ok bool) corev1.ConditionStatus {
		if ok {
			return corev1.ConditionTrue
		}
		return corev1.ConditionFalse
	}
	done := s.Phase == corev1.PodSucceeded
	sandbox := o.Found && o.Sandbox.Ready && o.IP(o.Pod).IsValid() && !ended(s.Phase)
	o.set(s, corev1.PodReadyToStartContainers, ready(sandbox), "", "")
	initialized := o.Initialized || done
	if restart.AllPossible(&o.Pod.Spec) {
		o.restartCondition(s)
		// As in Kubernetes, the pod stays initialized while its init containers run again.
		was := condition(s, corev1.PodInitialized)
		initialized = initialized || (was != nil && was.Status == corev1.ConditionTrue)
	}
	reason, message := "", ""
	if !initialized {
		reason = "ContainersNotInitialized"
		message = "containers with incomplete status: " + names(incomplete(o.Pod, s.InitContainerStatuses))
	} else if done {
		reason = "PodCompleted"
	}
	o.set(s, corev1.PodInitialized, ready(initialized), reason, message)
	reason, message = "", ""
	unready := slices.DeleteFunc(unreadyNames(o.Pod, s), func(name string) bool { return o.excused(s, name) })
	switch {
	case done:
		reason = "PodCompleted"
	case s.Phase == corev1.PodFailed:
		reason = "PodFailed"
	case len(unready) > 0:
		reason = "ContainersNotReady"
		message = "containers with unready status: " + names(unready)
	}
	ok := reason == "" && s.Phase == corev1.PodRunning
	o.set(s, corev1.ContainersReady, ready(ok), reason, message)
	gateReason, gateMessage := gates(o.Pod, s)
	if ok && gateReason != "" {
		ok, reason, message = false, gateReason, gateMessage
	}
	o.set(s, corev1.PodReady, ready(ok), reason, message)
	o.set(s, corev1.PodScheduled, corev1.ConditionTrue, "", "")
	o.Resizer.SetConditions(s)
	o.sleepCondition(s)
	o.healthCondition(s)
	o.requestsCondition(s)
	if o.Failure != nil && o.Failure.Disrupts {
		o.set(s, corev1.DisruptionTarget, corev1.ConditionTrue, corev1.PodReasonTerminationByKubelet, o.Failure.Message)
	}
	if s.Phase == corev1.PodFailed && o.Failure == nil && o.lostInReboot() && condition(s, corev1.DisruptionTarget) == nil {
		o.set(s, corev1.DisruptionTarget, corev1.ConditionTrue, corev1.PodReasonTerminationByKubelet,
			"The machine that the pod ran on was shut down or restarted.")
	}
}

// restartCondition sets AllContainersRestarting, which is true until the pod's first container is created
// again.
func (o *observation) restartCondition(s *corev1.PodStatus) {
	status, reason, message := corev1.ConditionFalse, "", ""
	switch {
	case s.Phase == corev1.PodSucceeded:
		reason = "PodCompleted"
	case s.Phase == corev1.PodFailed:
		reason = "PodFailed"
	case restarting(o.Pod, o.Latest()):
		status, reason, message = corev1.ConditionTrue, "RestartAllContainersStarted", "container exited with restart policy rule"
	}
	o.set(s, corev1.AllContainersRestarting, status, reason, message)
}

func restarting(pod *corev1.Pod, latest map[string]runtime.Container) bool {
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		if l, ok := latest[c.Name]; ok {
			return runstate.AwaitsRestart(l)
		}
	}
	return false
}

func (o *observation) sleepCondition(s *corev1.PodStatus) {
	switch _, problem := o.IdleTime(); {
	case o.Sleep.Phase == plan.Asleep:
		o.set(s, podsleep.Condition, corev1.ConditionTrue, podsleep.ReasonIdle, "")
	case o.Sleep.Phase == plan.Waking:
		o.set(s, podsleep.Condition, corev1.ConditionTrue, podsleep.ReasonWaking, "")
	case problem != "":
		o.set(s, podsleep.Condition, corev1.ConditionFalse, podsleep.ReasonUnsupported, problem)
	case podsleep.Enabled(o.Pod.Annotations):
		o.set(s, podsleep.Condition, corev1.ConditionFalse, podsleep.ReasonAwake, "")
	default:
		s.Conditions = slices.DeleteFunc(s.Conditions, func(c corev1.PodCondition) bool { return c.Type == podsleep.Condition })
	}
}

// lostInReboot reports whether a container was lost in a reboot. Kubelet sets DisruptionTarget after a node
// shutdown, so that a Job need not count the failure.
func (o *observation) lostInReboot() bool {
	return slices.ContainsFunc(o.Containers, func(c runtime.Container) bool { return c.Former && c.Lost })
}

func names(list []string) string { return "[" + strings.Join(list, " ") + "]" }

func incomplete(pod *corev1.Pod, statuses []corev1.ContainerStatus) []string {
	var out []string
	for i := range pod.Spec.InitContainers {
		c := &pod.Spec.InitContainers[i]
		if s := podspec.Status(statuses, c.Name); s == nil || !s.Ready {
			out = append(out, c.Name)
		}
	}
	return out
}

func unreadyNames(pod *corev1.Pod, s *corev1.PodStatus) []string {
	var out []string
	for _, c := range podspec.LongRunning(pod) {
		st := cmp.Or(podspec.Status(s.InitContainerStatuses, c.Name), podspec.Status(s.ContainerStatuses, c.Name))
		if st == nil || !st.Ready {
			out = append(out, c.Name)
		}
	}
	return out
}

func gates(pod *corev1.Pod, s *corev1.PodStatus) (reason, message string) {
	var msgs []string
	for _, g := range pod.Spec.ReadinessGates {
		c := condition(s, g.ConditionType)
		if c == nil {
			msgs = append(msgs, fmt.Sprintf("corresponding condition of pod readiness gate %q does not exist.", string(g.ConditionType)))
		} else if c.Status != corev1.ConditionTrue {
			msgs = append(msgs, fmt.Sprintf("the status of pod readiness gate %q is not \"True\", but %v", string(g.ConditionType), c.Status))
		}
	}
	if len(msgs) == 0 {
		return "", ""
	}
	return "ReadinessGatesNotReady", strings.Join(msgs, ", ")
}

// SameGates reports whether the pod's readiness gates, which other controllers set, are unchanged.
func SameGates(old, new *corev1.Pod) bool {
	_, before := gates(old, &old.Status)
	_, now := gates(new, &new.Status)
	return before == now
}

func condition(s *corev1.PodStatus, t corev1.PodConditionType) *corev1.PodCondition {
	for i := range s.Conditions {
		if s.Conditions[i].Type == t {
			return &s.Conditions[i]
		}
	}
	return nil
}

func (o *observation) set(s *corev1.PodStatus, t corev1.PodConditionType, status corev1.ConditionStatus, reason, message string) {
	c := condition(s, t)
	if c == nil {
		s.Conditions = append(s.Conditions, corev1.PodCondition{Type: t})
		c = &s.Conditions[len(s.Conditions)-1]
	}
	if c.Status != status || c.LastTransitionTime.IsZero() {
		c.LastTransitionTime = runstate.Stamp(o.Now)
	}
	c.Status, c.Reason, c.Message, c.ObservedGeneration = status, reason, message, o.Pod.Generation
}
