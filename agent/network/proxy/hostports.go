package proxy

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/ports"
)

// HasHostPorts reports whether a pod that is not in the host network has host ports.
func HasHostPorts(pod *corev1.Pod) bool { return len(hostPorts(pod)) > 0 }

// HostPorts computes the rules for the host ports of a node's pods. If two pods want the same port, which
// happens only when they bypass the scheduler, the older pod gets it and the other is returned in without. A
// pod keeps its ports until its containers have terminated.
func HostPorts(pods []*corev1.Pod, node Options) (rules Rules, without []*corev1.Pod) {
	rules = Rules{NodeAddresses: node.NodeAddresses, ClusterCIDR: node.ClusterCIDR, ServiceCIDR: node.ServiceCIDR}
	pods = slices.SortedFunc(slices.Values(pods), func(a, b *corev1.Pod) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	taken := map[Frontend]bool{}
	for _, pod := range pods {
		ip := node.podIP(pod)
		if !ip.IsValid() || podstate.Terminal(pod) {
			continue
		}
		for _, p := range hostPorts(pod) {
			protocol, ok := protocolOf(p.Protocol)
			if !ok || ports.Owner(p.Protocol, p.HostPort) != "" { // The pod may be older than the reservation.
				continue
			}
			s := Service{Name: "pod " + pod.Namespace + "/" + pod.Name + ":" + p.Name, Protocol: protocol,
				Endpoints: []netip.AddrPort{netip.AddrPortFrom(ip, uint16(p.ContainerPort))}, PreserveSource: true}
			front := Frontend{Protocol: protocol, Address: netip.AddrPortFrom(netip.Addr{}, uint16(p.HostPort))}
			switch at, err := netip.ParseAddr(p.HostIP); {
			case err != nil || at.IsUnspecified():
				// The unspecified address of either family means all of the node's addresses.
				s.NodePort = uint16(p.HostPort)
			case !node.has(at) || (!at.IsLoopback() && !slices.Contains(node.NodeAddresses, at)):
				continue // Do not intercept traffic to another host's address.
			default:
				s.External, s.Port = []netip.Addr{at}, uint16(p.HostPort)
				front.Address = netip.AddrPortFrom(at, s.Port)
			}
			if taken[front] {
				without = append(without, pod)
				continue
			}
			taken[front] = true
			rules.Services = append(rules.Services, s)
		}
	}
	slices.SortStableFunc(rules.Services, compareServices)
	return rules, without
}

// podIP returns the pod's address of the options' family, or the zero Addr.
func (o *Options) podIP(pod *corev1.Pod) netip.Addr {
	if a, err := netip.ParseAddr(pod.Status.PodIP); err == nil && o.has(a) {
		return a
	}
	for _, ip := range pod.Status.PodIPs {
		if a, err := netip.ParseAddr(ip.IP); err == nil && o.has(a) {
			return a
		}
	}
	return netip.Addr{}
}

func hostPorts(pod *corev1.Pod) []corev1.ContainerPort {
	if pod.Spec.HostNetwork {
		return nil
	}
	return ports.OfPod(pod)
}
