package plan

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/restart"
)

// decideInit walks the init containers in order, and returns false while one is not done. A sidecar is done
// once it has started. Init containers before one that has already started are done, and never block again.
func (p *planner) decideInit() bool {
	passed := p.initsPassed()
	for i := range p.Pod.Spec.InitContainers {
		c := &p.Pod.Spec.InitContainers[i]
		done := i < passed
		if restart.Sidecar(c) {
			done = p.decideSidecar(c) || done
		} else if !done {
			done = p.decideNextInit(c)
		}
		if !done {
			p.Initialized = false
			return false
		}
	}
	return true
}

// initsPassed counts the init containers before the last container that has started.
func (p *planner) initsPassed() int {
	for i := range p.Pod.Spec.Containers {
		if p.startedInSandbox(p.Pod.Spec.Containers[i].Name) {
			return len(p.Pod.Spec.InitContainers)
		}
	}
	for i := len(p.Pod.Spec.InitContainers) - 1; i > 0; i-- {
		if p.startedInSandbox(p.Pod.Spec.InitContainers[i].Name) {
			return i
		}
	}
	return 0
}

// decideSidecar keeps a sidecar running; true when it has started.
func (p *planner) decideSidecar(c *corev1.Container) bool {
	l := p.latest[c.Name]
	switch {
	case !p.startedInSandbox(c.Name):
		p.Start = append(p.Start, begin(c, l))
	case l.State == runtime.Exited:
		p.restart(c, l)
	case !p.Probed(c, l.ID).Started:
	case l.Hash != podspec.Hash(c):
		p.Stop = append(p.Stop, Stop{ID: l.ID, Name: l.Name, Message: fmt.Sprintf("Init container %s definition changed", c.Name)})
		return true
	default:
		return true
	}
	return false
}

// decideNextInit runs an init container to completion, and returns true once it has succeeded.
func (p *planner) decideNextInit(c *corev1.Container) bool {
	l := p.latest[c.Name]
	switch {
	case !p.startedInSandbox(c.Name):
		p.Start = append(p.Start, begin(c, l))
	case l.State == runtime.Exited && l.ExitCode == 0:
		return true
	case l.State == runtime.Exited:
		p.restart(c, l)
	}
	return false
}
