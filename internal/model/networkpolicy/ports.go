package networkpolicy

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/restart"
)

// named is a named port, whose number depends on the pod.
type named struct {
	protocol corev1.Protocol
	name     string
}

// ports holds a rule's port numbers, and its port names, which depend on the destination pod.
type ports struct {
	numbers []Ports
	names   []named
}

func portsOf(list []networkingv1.NetworkPolicyPort) ports {
	if len(list) == 0 {
		return ports{numbers: []Ports{everything}}
	}
	var out ports
	for _, p := range list {
		protocol := ptr.Deref(p.Protocol, corev1.ProtocolTCP)
		switch {
		case p.Port == nil:
			out.numbers = append(out.numbers, Ports{Protocol: protocol, Last: 65535})
		case p.Port.Type == intstr.String:
			out.names = append(out.names, named{protocol, p.Port.StrVal})
		default:
			first := uint16(p.Port.IntVal)
			out.numbers = append(out.numbers, Ports{protocol, first, uint16(ptr.Deref(p.EndPort, int32(first)))})
		}
	}
	return out
}

// at resolves the ports for a pod with these container ports.
func (p ports) at(has []corev1.ContainerPort) []Ports {
	out := p.numbers
	for _, want := range p.names {
		for _, have := range has {
			if have.Name == want.name && cmp.Or(have.Protocol, corev1.ProtocolTCP) == want.protocol {
				number := uint16(have.ContainerPort)
				out = append(slices.Clip(out), Ports{want.protocol, number, number})
			}
		}
	}
	return out
}

// containerPorts returns a pod's named ports, sorted so that they can be compared. Init containers count only
// if they are sidecars.
func containerPorts(pod *corev1.Pod) []corev1.ContainerPort {
	var out []corev1.ContainerPort
	add := func(c *corev1.Container) {
		for _, p := range c.Ports {
			if p.Name != "" {
				out = append(out, corev1.ContainerPort{Name: p.Name, Protocol: p.Protocol, ContainerPort: p.ContainerPort})
			}
		}
	}
	for i := range pod.Spec.Containers {
		add(&pod.Spec.Containers[i])
	}
	for i := range pod.Spec.InitContainers {
		if c := &pod.Spec.InitContainers[i]; restart.Sidecar(c) {
			add(c)
		}
	}
	slices.SortFunc(out, func(a, b corev1.ContainerPort) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.ContainerPort, b.ContainerPort))
	})
	return out
}

// union sorts port ranges and merges those that overlap or are adjacent.
func union(in []Ports) []Ports {
	if slices.Contains(in, everything) {
		return []Ports{everything}
	}
	sorted := slices.Clone(in)
	slices.SortFunc(sorted, func(a, b Ports) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.First, b.First), cmp.Compare(a.Last, b.Last))
	})
	out := sorted[:0]
	for _, p := range sorted {
		if n := len(out); n > 0 && out[n-1].Protocol == p.Protocol && int(p.First) <= int(out[n-1].Last)+1 {
			out[n-1].Last = max(out[n-1].Last, p.Last)
			continue
		}
		out = append(out, p)
	}
	return out
}
