package loadbalancer

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/ports"
)

// Port of a node.
type Port struct {
	Protocol corev1.Protocol
	Number   int32
}

// String is the port as kubectl writes it.
func (p Port) String() string { return fmt.Sprintf("%d/%s", p.Number, p.Protocol) }

func portOf(p *corev1.ServicePort) Port {
	return Port{cmp.Or(p.Protocol, corev1.ProtocolTCP), p.Port}
}

// Problem is why a Service lacks a port, an address or an announcing node.
type Problem struct{ Reason, Message string }

// holdersOf returns the current holder of each port. A Service's status records its ports, and it keeps them
// for as long as its spec lists them.
func holdersOf(services []*corev1.Service) map[Port]*corev1.Service {
	holders := map[Port]*corev1.Service{}
	for _, s := range services {
		for _, in := range s.Status.LoadBalancer.Ingress {
			for _, given := range in.Ports {
				port := Port{cmp.Or(given.Protocol, corev1.ProtocolTCP), given.Port}
				if given.Error == nil && holders[port] == nil && has(s, port) {
					holders[port] = s
				}
			}
		}
	}
	return holders
}

func has(s *corev1.Service, port Port) bool {
	return slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return portOf(&p) == port })
}

// portConflict returns why a Service cannot use a port on the nodes, or nil.
func portConflict(s *corev1.Service, port Port, holders map[Port]*corev1.Service) *Problem {
	if owner := ports.Owner(port.Protocol, port.Number); owner != "" {
		return &Problem{"PortReserved", fmt.Sprintf("port %s is reserved on the nodes for %s: give the Service another port", port, owner)}
	}
	if port.Number >= ports.NodePortFirst && port.Number <= ports.NodePortLast && !isNodePort(s, port) {
		return &Problem{"PortReserved", fmt.Sprintf("port %s is in the NodePort range (%d-%d): give the Service another port", port, ports.NodePortFirst, ports.NodePortLast)}
	}
	if holder := holders[port]; holder != nil && holder != s {
		return &Problem{"PortInUse", fmt.Sprintf("port %s of the nodes belongs to %s", port, ingressconfig.Holder(holder))}
	}
	return nil
}

// isNodePort reports whether the port is also the Service's own nodePort.
func isNodePort(s *corev1.Service, port Port) bool {
	return slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return portOf(&p) == port && p.NodePort == p.Port })
}
