package backend

import (
	"cmp"
	"encoding/binary"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/restart"
)

// Port is a Service port resolved for a pod.
type Port struct {
	Name        string
	Protocol    corev1.Protocol
	AppProtocol *string
	Number      int32
}

// PortsID identifies a backend's ports without comparing them. Among the backends of one Service, equal ports
// have equal IDs.
type PortsID *Port

// PortsID returns the ID of the backend's ports.
func (b Backend) PortsID() PortsID {
	if len(b.Ports) == 0 {
		return nil
	}
	return &b.Ports[0]
}

// portResolver resolves a Service's ports for its pods. It keeps one slice for each distinct result, because a
// Service may have thousands of both.
type portResolver struct {
	svc     *corev1.Service
	known   map[string][]Port // by the encoded numbers
	numbers []byte            // reused buffers
	ports   []Port
}

// portName identifies a container port.
type portName struct {
	name     string
	protocol corev1.Protocol
}

func (r *portResolver) resolve(pod *corev1.Pod) []Port {
	r.numbers, r.ports = r.numbers[:0], r.ports[:0]
	var named map[portName]int32
	for i := range r.svc.Spec.Ports {
		sp := &r.svc.Spec.Ports[i]
		number, found := cmp.Or(sp.TargetPort.IntVal, sp.Port), true
		if sp.TargetPort.Type != intstr.Int {
			if named == nil {
				named = namedPorts(pod)
			}
			number, found = named[portName{sp.TargetPort.StrVal, orTCP(sp.Protocol)}]
		}
		r.numbers = binary.AppendVarint(r.numbers, int64(number))
		if found {
			r.ports = append(r.ports, Port{Name: sp.Name, Protocol: orTCP(sp.Protocol), AppProtocol: sp.AppProtocol, Number: number})
		}
	}
	ports, ok := r.known[string(r.numbers)]
	if !ok {
		ports = append(ports, r.ports...)
		r.known[string(r.numbers)] = ports
	}
	return ports
}

// namedPorts returns the ports of the containers that run for the pod's life: sidecars too. Of ports with the
// same name, the first applies.
func namedPorts(pod *corev1.Pod) map[portName]int32 {
	named := map[portName]int32{}
	add := func(c *corev1.Container) {
		for _, p := range c.Ports {
			key := portName{p.Name, orTCP(p.Protocol)}
			if _, taken := named[key]; !taken {
				named[key] = p.ContainerPort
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
	return named
}

// orTCP applies the default protocol.
func orTCP(p corev1.Protocol) corev1.Protocol { return cmp.Or(p, corev1.ProtocolTCP) }
