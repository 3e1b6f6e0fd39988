package diagnosis

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/podstate"
)

// heavyThrottling is the share of throttled periods from which a CPU limit is named as a likely cause.
const heavyThrottling = 0.25

// PodContainer identifies a container across its restarts.
type PodContainer struct{ Node, Namespace, Pod, Container string }

// addThrottling adds the throttling of a container to the problem of a probe that a lack of CPU time can fail.
func (s *podRules) addThrottling(out *problem, p *podGroup, probe string) {
	spec, _ := podstate.SpecOf(p.pod, p.container.Name)
	limit := spec.Resources.Limits.Cpu()
	if limit.IsZero() && p.pod.Spec.Resources != nil {
		limit = p.pod.Spec.Resources.Limits.Cpu()
	}
	if limit.IsZero() || !s.mayMeasure(p.pod.Namespace) || !s.probeMayLackCPU(p.pod, probe) {
		return
	}
	share := s.source.Throttled(PodContainer{Node: p.pod.Spec.NodeName, Namespace: p.pod.Namespace, Pod: p.pod.Name, Container: spec.Name})
	if share < heavyThrottling {
		return
	}
	out.title += " while its CPU is throttled"
	out.note("throttling", fmt.Sprintf("In the last 5 minutes, the CPU limit of %s throttled the container in %.0f%% of the periods in which it ran.",
		limit, 100*share))
	out.next = "Raise or remove the CPU limit, or give the probe more time. If the probe still fails, check its port and path."
	out.command = p.workload.edit()
}

// probeMayLackCPU reports whether a probe has timed out, or has found that the application does not listen yet.
func (s *podRules) probeMayLackCPU(pod *corev1.Pod, probe string) bool {
	return slices.ContainsFunc(s.warnings(pods, pod, "Unhealthy"), func(e *corev1.Event) bool {
		why := cause.OfEvent(e).Args
		return why.Probe == probe && (why.Fault == finding.NoResponse || why.Fault == finding.ConnectionRefused)
	})
}
