// Package published finds the ports through which clients outside the cluster reach a pod.
package published

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/ports"
)

// Port is a published port. Its fields are those of Docker Compose: URL is only an address.
type Port struct {
	URL                       string
	TargetPort, PublishedPort int32
	Protocol                  corev1.Protocol
}

// Address returns the host and the published port.
func (p Port) Address() string {
	return net.JoinHostPort(p.URL, strconv.Itoa(int(p.PublishedPort)))
}

// The well-known ports of HTTPS, and of the protocols that are not HTTP.
var (
	httpsPorts = []int32{443, 8443, 9443}
	tcpPorts   = []int32{21, 22, 25, 53, 389, 587, 993, 1433, 1883, 3306, 4222, 5432, 5672, 6379, 9092, 11211, 27017}
)

// Scheme guesses the protocol of a port, so that a terminal or a browser can open the URL.
func (p Port) Scheme() string {
	switch {
	case p.Protocol == corev1.ProtocolUDP:
		return "udp"
	case slices.Contains(httpsPorts, p.TargetPort):
		return "https"
	case slices.Contains(tcpPorts, p.TargetPort):
		return "tcp"
	}
	return "http"
}

// Selects reports whether a Service forwards to a pod.
func Selects(service *corev1.Service, pod *corev1.Pod) bool {
	return len(service.Spec.Selector) > 0 && labels.ValidatedSetSelector(service.Spec.Selector).Matches(labels.Set(pod.Labels))
}

// balancerAddress chooses among a load balancer's addresses. That of the pod's node preserves the client's address.
func balancerAddress(service *corev1.Service, nodeIP string) string {
	addresses := service.Status.LoadBalancer.Ingress
	isOfNode := func(a corev1.LoadBalancerIngress) bool { return a.IP != "" && a.IP == nodeIP }
	if dockercompat.IsPublished(service) && slices.ContainsFunc(addresses, isOfNode) {
		return nodeIP
	}
	return cmp.Or(addresses[0].IP, addresses[0].Hostname)
}

// Ports returns the published ports of a pod. nodeIP is the address that load balancers list for the pod's node.
func Ports(services []*corev1.Service, pod *corev1.Pod, nodeIP string) (published []Port) {
	for _, svc := range services {
		if !Selects(svc, pod) {
			continue
		}
		for _, p := range svc.Spec.Ports {
			port := Port{TargetPort: p.TargetPort.IntVal, Protocol: p.Protocol}
			switch {
			case len(svc.Status.LoadBalancer.Ingress) > 0:
				port.URL = balancerAddress(svc, nodeIP)
				port.PublishedPort = p.Port
			case svc.Spec.Type == corev1.ServiceTypeNodePort:
				port.URL = pod.Status.HostIP
				port.PublishedPort = p.NodePort
			default:
				continue
			}
			published = append(published, port)
		}
	}
	for _, p := range ports.OfPod(pod) {
		if ip := net.ParseIP(p.HostIP); ip == nil || ip.IsUnspecified() {
			p.HostIP = pod.Status.HostIP
		}
		published = append(published, Port{
			URL:           p.HostIP,
			TargetPort:    p.ContainerPort,
			PublishedPort: p.HostPort,
			Protocol:      p.Protocol,
		})
	}
	return published
}
