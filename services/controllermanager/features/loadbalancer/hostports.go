package loadbalancer

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/ports"
)

// hostPorts returns a pod's host ports, including those of a hostNetwork pod.
func hostPorts(pod *corev1.Pod) []Port {
	var out []Port
	for _, p := range ports.OfPod(pod) {
		out = append(out, Port{p.Protocol, p.HostPort})
	}
	return out
}

// hostPorts returns a memoized lookup of the host ports in use on a node.
func (c *Controller) hostPorts() func(node string) map[Port]bool {
	known := map[string]map[Port]bool{}
	return func(node string) map[Port]bool {
		if held, ok := known[node]; ok {
			return held
		}
		held := map[Port]bool{}
		for _, pod := range c.pods.On(node) {
			if podstate.Terminal(pod) {
				continue
			}
			for _, p := range hostPorts(pod) {
				held[p] = true
			}
		}
		known[node] = held
		return held
	}
}
