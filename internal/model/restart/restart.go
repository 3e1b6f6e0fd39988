// Package restart decides what happens when a container of a pod exits.
package restart

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Action is the consequence of a container's exit.
type Action int

// The consequences of an exit.
const (
	// None leaves the container terminated.
	None Action = iota
	// Container restarts the container that exited.
	Container
	// All restarts every container of the pod, beginning with the init containers.
	All
)

// On returns the consequence of an exit code. The first matching rule of the container decides, then the
// container's restartPolicy, and then the pod's.
func On(spec *corev1.PodSpec, c *corev1.Container, code int32) Action {
	for _, rule := range c.RestartPolicyRules {
		codes := rule.ExitCodes
		if codes == nil || slices.Contains(codes.Values, code) != (codes.Operator == corev1.ContainerRestartRuleOnExitCodesOpIn) {
			continue
		}
		if restartsAll(rule) {
			return All
		}
		return Container
	}
	if policy := Policy(spec, c); policy == corev1.RestartPolicyNever || (policy == corev1.RestartPolicyOnFailure && code == 0) {
		return None
	}
	return Container
}

// Policy returns a container's restartPolicy, which defaults to the pod's.
func Policy(spec *corev1.PodSpec, c *corev1.Container) corev1.RestartPolicy {
	if c.RestartPolicy != nil {
		return corev1.RestartPolicy(*c.RestartPolicy)
	}
	return spec.RestartPolicy
}

// Sidecar reports whether an init container keeps running alongside the pod's containers.
func Sidecar(c *corev1.Container) bool {
	return c.RestartPolicy != nil && *c.RestartPolicy == corev1.ContainerRestartPolicyAlways
}

// AllPossible reports whether any container has a rule with the action RestartAllContainers.
func AllPossible(spec *corev1.PodSpec) bool {
	for _, list := range [][]corev1.Container{spec.InitContainers, spec.Containers} {
		for i := range list {
			if slices.ContainsFunc(list[i].RestartPolicyRules, restartsAll) {
				return true
			}
		}
	}
	return false
}

// Customized reports whether any container has restart rules, or a restartPolicy that does not merely mark
// a sidecar.
func Customized(spec *corev1.PodSpec) bool {
	for i := range spec.InitContainers {
		c := &spec.InitContainers[i]
		if len(c.RestartPolicyRules) > 0 || (c.RestartPolicy != nil && !Sidecar(c)) {
			return true
		}
	}
	for i := range spec.Containers {
		if spec.Containers[i].RestartPolicy != nil { // Rules require a restartPolicy.
			return true
		}
	}
	return false
}

func restartsAll(rule corev1.ContainerRestartRule) bool {
	return rule.Action == corev1.ContainerRestartRuleActionRestartAllContainers
}
