package plan

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/runtime"
)

// Resize is an in-place resize of a running container. If From equals To, it only updates what the runtime
// stores about the container.
type Resize struct {
	Container *corev1.Container
	ID        string
	From, To  resources.Size
}

// decideResize finds the running containers whose resources differ from their allocation. Other containers
// get the new resources when they start.
func (p *planner) decideResize() {
	for _, list := range [][]corev1.Container{p.Pod.Spec.InitContainers, p.Pod.Spec.Containers} {
		for i := range list {
			p.decideSize(&list[i])
		}
	}
}

func (p *planner) decideSize(c *corev1.Container) {
	l, ok := p.latest[c.Name]
	if !ok || l.State != runtime.Running {
		return
	}
	now := resources.Stored(l)
	r := Resize{Container: c, ID: l.ID, From: now.Size(), To: resources.RequirementsOf(p.Pod, c).Size()}
	changed := r.From.Differs(r.To)
	if len(changed) == 0 {
		return
	}
	if now.PodLimits == nil { // An older agent applied the pod's limits, but did not store them.
		changed = r.From.Differs(resources.SizeOf(&c.Resources))
	}
	switch {
	case len(changed) == 0:
		r.From = r.To
		p.Resize = append(p.Resize, r)
	case restartsFor(c, changed):
		p.Stop = append(p.Stop, Stop{ID: l.ID, Name: c.Name, Message: fmt.Sprintf("Container %s resize requires restart", c.Name)})
		p.Start = append(p.Start, Start{Container: c, Attempt: l.Attempt + 1, Replaces: true, Resized: true})
	default:
		p.Resize = append(p.Resize, r)
	}
}

// restartsFor reports whether the container's resizePolicy requires a restart for any of the changed
// resources.
func restartsFor(c *corev1.Container, changed []corev1.ResourceName) bool {
	return slices.ContainsFunc(c.ResizePolicy, func(p corev1.ContainerResizePolicy) bool {
		return p.RestartPolicy == corev1.RestartContainer && slices.Contains(changed, p.ResourceName)
	})
}

// Resizes reports whether the limits of the pod change, or the actions change those of a container.
func (o *Observed) Resizes(a *Actions) bool {
	return slices.ContainsFunc(a.Resize, func(r Resize) bool { return r.From != r.To }) ||
		slices.ContainsFunc(a.Start, func(s Start) bool { return s.Resized }) || o.SandboxResizes()
}

// SandboxResizes reports whether the limits of the pod's cgroup change. They are unknown for a sandbox that
// an older agent created.
func (o *Observed) SandboxResizes() bool {
	now := o.Sandbox.Resources
	return o.Found && o.Sandbox.Ready && now != (runtime.Resources{}) && now != resources.OfPod(o.Pod)
}
