package status

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/probe"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/message/conditiontext"
)

// maxHealthOutput is how many bytes of a check's output the condition has.
const maxHealthOutput = 1 << 10

// healthCondition sets the condition Healthy. It is part of the first status in which a checked container runs, so a
// client can conclude from its absence that there is no check.
func (o *observation) healthCondition(s *corev1.PodStatus) {
	if o.Sleep.Phase != plan.Awake { // The pod keeps its health, as it keeps its readiness.
		return
	}
	latest := o.Latest()
	checked, pending := false, false
	for _, c := range podspec.LongRunning(o.Pod) {
		if o.excused(s, c.Name) {
			continue
		}
		l, created := latest[c.Name]
		if l.Healthcheck == nil {
			pending = pending || !created || l.State == runtime.Created // Its image may have a check.
			continue
		}
		checked = true
		health := o.health(l)
		if health.Status == probe.Unhealthy {
			output := o.Secrets.Redact(health.Output)
			output = strings.ToValidUTF8(output[:min(len(output), maxHealthOutput)], "")
			o.set(s, dockercompat.Healthy, corev1.ConditionFalse, "Unhealthy", conditiontext.Unhealthy(c.Name, strings.TrimSpace(output)))
			return
		}
		pending = pending || health.Status == probe.Starting
	}
	switch {
	case !checked:
		s.Conditions = slices.DeleteFunc(s.Conditions, func(c corev1.PodCondition) bool { return c.Type == dockercompat.Healthy })
	case pending:
		o.set(s, dockercompat.Healthy, corev1.ConditionUnknown, "Starting", "")
	default:
		o.set(s, dockercompat.Healthy, corev1.ConditionTrue, "", "")
	}
}

func (o *observation) health(l runtime.Container) probe.Health {
	if l.State != runtime.Running {
		return probe.Health{}
	}
	if result, ok := o.Probes[l.ID]; ok {
		return result.Health
	}
	// A new agent has not started the prober yet.
	old := &o.Pod.Status
	was := cmp.Or(podspec.Status(old.ContainerStatuses, l.Name), podspec.Status(old.InitContainerStatuses, l.Name))
	if was == nil || was.ContainerID != o.RuntimeName+"://"+l.ID {
		return probe.Health{}
	}
	return ReportedHealth(old, was)
}

// ReportedHealth recovers a container's health from the pod's status.
func ReportedHealth(s *corev1.PodStatus, c *corev1.ContainerStatus) probe.Health {
	if c.Ready {
		return probe.Health{Status: probe.Healthy}
	}
	if healthy := condition(s, dockercompat.Healthy); healthy != nil {
		if output, ok := conditiontext.ParseUnhealthy(healthy.Message, c.Name); ok {
			return probe.Health{Status: probe.Unhealthy, Output: output}
		}
	}
	return probe.Health{}
}
