package pod

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/restart"
)

// decideInit walks the init containers in order, and returns false while one is not done. A sidecar is done
// once it has started. Init containers before one that has already started are done, and never block again.
func (p *plan) decideInit(pod *corev1.Pod, latest map[string]runtime.Container, wait remainingBackoff, up started) bool {
	passed := initsPassed(pod, latest)
	for i := range pod.Spec.InitContainers {
		c := &pod.Spec.InitContainers[i]
		done := i < passed
		if restart.Sidecar(c) {
			done = p.decideSidecar(c, latest, wait, up) || done
		} else if !done {
			done = p.decideNextInit(c, latest, wait)
		}
		if !done {
			p.initialized = false
			return false
		}
	}
	return true
}

// initsPassed counts the init containers before the last container that has started.
func initsPassed(pod *corev1.Pod, latest map[string]runtime.Container) int {
	for i := range pod.Spec.Containers {
		if startedInSandbox(latest, pod.Spec.Containers[i].Name) {
			return len(pod.Spec.InitContainers)
		}
	}
	for i := len(pod.Spec.InitContainers) - 1; i > 0; i-- {
		if startedInSandbox(latest, pod.Spec.InitContainers[i].Name) {
			return i
		}
	}
	return 0
}

// decideSidecar keeps a sidecar running; true when it has started.
func (p *plan) decideSidecar(c *corev1.Container, latest map[string]runtime.Container, wait remainingBackoff, up started) bool {
	l := latest[c.Name]
	switch {
	case !startedInSandbox(latest, c.Name):
		p.start = append(p.start, begin(c, l))
	case l.State == runtime.Exited:
		p.restart(c, l, wait)
	case !up(c, l.ID):
	case l.Hash != podspec.Hash(c):
		p.stop = append(p.stop, stopping{id: l.ID, name: l.Name, message: fmt.Sprintf("Init container %s definition changed", c.Name)})
		return true
	default:
		return true
	}
	return false
}

// decideNextInit runs an init container to completion, and returns true once it has succeeded.
func (p *plan) decideNextInit(c *corev1.Container, latest map[string]runtime.Container, wait remainingBackoff) bool {
	l := latest[c.Name]
	switch {
	case !startedInSandbox(latest, c.Name):
		p.start = append(p.start, begin(c, l))
	case l.State == runtime.Exited && l.ExitCode == 0:
		return true
	case l.State == runtime.Exited:
		p.restart(c, l, wait)
	}
	return false
}
