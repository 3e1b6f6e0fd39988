package exposure

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/compose/watched"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/ports"
)

// Publisher is a published port. Its fields are those of Docker Compose: URL is only an address.
type Publisher struct {
	URL                       string
	TargetPort, PublishedPort int32
	Protocol                  corev1.Protocol
}

// Address returns the host and the published port.
func (p Publisher) Address() string {
	return net.JoinHostPort(p.URL, strconv.Itoa(int(p.PublishedPort)))
}

// Publishers returns the ports through which clients outside the cluster reach a pod.
func Publishers(s watched.Snapshot, pod *corev1.Pod) []Publisher {
	return PublishersAt(s, pod, pod.Status.HostIP)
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

// PublishersAt is publishers with the address that load balancers list for the pod's node.
func PublishersAt(s watched.Snapshot, pod *corev1.Pod, nodeIP string) (published []Publisher) {
	for _, svc := range watched.All[*corev1.Service](s) {
		if !selects(svc, pod) {
			continue
		}
		for _, p := range svc.Spec.Ports {
			publisher := Publisher{TargetPort: p.TargetPort.IntVal, Protocol: p.Protocol}
			switch {
			case len(svc.Status.LoadBalancer.Ingress) > 0:
				publisher.URL = balancerAddress(svc, nodeIP)
				publisher.PublishedPort = p.Port
			case svc.Spec.Type == corev1.ServiceTypeNodePort:
				publisher.URL = pod.Status.HostIP
				publisher.PublishedPort = p.NodePort
			default:
				continue
			}
			published = append(published, publisher)
		}
	}
	for _, p := range ports.OfPod(pod) {
		if ip := net.ParseIP(p.HostIP); ip == nil || ip.IsUnspecified() {
			p.HostIP = pod.Status.HostIP
		}
		published = append(published, Publisher{
			URL:           p.HostIP,
			TargetPort:    p.ContainerPort,
			PublishedPort: p.HostPort,
			Protocol:      p.Protocol,
		})
	}
	return published
}
