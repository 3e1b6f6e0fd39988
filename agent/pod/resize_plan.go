package pod

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/runtime"
)

// resize is an in-place resize of a running container. If from equals to, it only updates what the runtime
// stores about the container.
type resize struct {
	container *corev1.Container
	id        string
	from, to  resources.Size
}

// decideResize finds the running containers whose resources differ from their allocation. Other containers
// get the new resources when they start.
func (p *plan) decideResize(pod *corev1.Pod, latest map[string]runtime.Container) {
	for i := range pod.Spec.InitContainers {
		p.decideSize(pod, &pod.Spec.InitContainers[i], latest)
	}
	for i := range pod.Spec.Containers {
		p.decideSize(pod, &pod.Spec.Containers[i], latest)
	}
}

func (p *plan) decideSize(pod *corev1.Pod, c *corev1.Container, latest map[string]runtime.Container) {
	l, ok := latest[c.Name]
	if !ok || l.State != runtime.Running {
		return
	}
	now := resources.Stored(l)
	r := resize{container: c, id: l.ID, from: now.Size(), to: resources.RequirementsOf(pod, c).Size()}
	changed := r.from.Differs(r.to)
	if len(changed) == 0 {
		return
	}
	if now.PodLimits == nil { // An older agent applied the pod's limits, but did not store them.
		changed = r.from.Differs(resources.SizeOf(&c.Resources))
	}
	switch {
	case len(changed) == 0:
		r.from = r.to
		p.resize = append(p.resize, r)
	case restartsFor(c, changed):
		p.stop = append(p.stop, stopping{id: l.ID, name: c.Name, message: fmt.Sprintf("Container %s resize requires restart", c.Name)})
		p.start = append(p.start, starting{container: c, attempt: l.Attempt + 1, replaces: true, resized: true})
	default:
		p.resize = append(p.resize, r)
	}
}

// resizes reports whether the plan resizes any container.
func (p *plan) resizes() bool {
	return slices.ContainsFunc(p.resize, func(r resize) bool { return r.from != r.to }) ||
		slices.ContainsFunc(p.start, func(s starting) bool { return s.resized })
}

// restartsFor reports whether the container's resizePolicy requires a restart for any of the changed
// resources.
func restartsFor(c *corev1.Container, changed []corev1.ResourceName) bool {
	return slices.ContainsFunc(c.ResizePolicy, func(p corev1.ContainerResizePolicy) bool {
		return p.RestartPolicy == corev1.RestartContainer && slices.Contains(changed, p.ResourceName)
	})
}
