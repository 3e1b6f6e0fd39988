// Package backend finds the pods behind a Service and computes their endpoint conditions.
package backend

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/net"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
)

// Backend is one pod behind a service.
type Backend struct {
	Pod *corev1.Pod
	// Ready is true if the pod may receive new connections.
	Ready bool
	// Serving is like Ready, but ignores termination and rollouts.
	Serving bool
	// Terminating is true if the pod is being deleted.
	Terminating bool
	// Ports are the Service's ports resolved for this pod, without the named target ports that it lacks. A
	// pod without ports still has a DNS record. Backends with equal ports share the slice.
	Ports []Port
	// Side is set while a rollout divides the traffic of the pod's Deployment.
	Side rollout.SliceSide
}

// Selects reports whether the Service selects pods with these labels. A Service without a selector selects none.
func Selects(svc *corev1.Service, podLabels map[string]string) bool {
	return managed(svc) && labels.Set(svc.Spec.Selector).AsSelectorPreValidated().Matches(labels.Set(podLabels))
}

// managed reports whether the Service's endpoints are derived from pods.
func managed(svc *corev1.Service) bool {
	return len(svc.Spec.Selector) > 0 && svc.Spec.Type != corev1.ServiceTypeExternalName
}

// Of returns a Service's backends among the pods of its namespace, sorted by name. If nodeReady is false for
// a pod's node, the pod's status is stale and the pod counts as not ready.
func Of(svc *corev1.Service, pods []*corev1.Pod, nodeReady func(node string) bool) []Backend {
	var out []Backend
	resolver := portResolver{svc: svc, known: map[string][]Port{}}
	for _, pod := range pods {
		if !Selects(svc, pod.Labels) || podstate.Terminal(pod) || len(addresses(pod)) == 0 {
			continue
		}
		b := Backend{Pod: pod, Terminating: pod.DeletionTimestamp != nil}
		b.Serving = podstate.Ready(pod) && nodeReady(pod.Spec.NodeName)
		b.Ready = svc.Spec.PublishNotReadyAddresses || (b.Serving && !b.Terminating)
		b.Ports = resolver.resolve(pod)
		out = append(out, b)
	}
	if dockercompat.Enabled(svc.Annotations, dockercompat.NotReadyFallback) {
		fallBack(out, nodeReady)
	}
	slices.SortFunc(out, func(a, b Backend) int { return cmp.Compare(a.Pod.Name, b.Pod.Name) })
	return out
}

// fallBack makes the running pods ready, but not serving, while no pod serves. A terminating pod that still serves is the
// better choice, and the proxies fall back to that pod themselves.
func fallBack(backends []Backend, nodeReady func(node string) bool) {
	if slices.ContainsFunc(backends, func(b Backend) bool { return b.Serving }) {
		return
	}
	for i := range backends {
		b := &backends[i]
		runs := slices.ContainsFunc(b.Pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.State.Running != nil })
		if runs && !b.Terminating && nodeReady(b.Pod.Spec.NodeName) {
			b.Ready = true
		}
	}
}

func addresses(pod *corev1.Pod) []string {
	var ips []string
	for _, ip := range pod.Status.PodIPs {
		ips = append(ips, ip.IP)
	}
	if len(ips) == 0 && pod.Status.PodIP != "" {
		ips = append(ips, pod.Status.PodIP)
	}
	return ips
}

// Address returns the pod's address of the family, "" when it has none.
func (b Backend) Address(family corev1.IPFamily) string {
	for _, ip := range addresses(b.Pod) {
		if net.IsIPv6String(ip) == (family == corev1.IPv6Protocol) {
			return ip
		}
	}
	return ""
}

// Families returns the Service's IP families, primary first.
func Families(svc *corev1.Service) []corev1.IPFamily {
	if len(svc.Spec.IPFamilies) > 0 {
		return svc.Spec.IPFamilies
	}
	if net.IsIPv6String(svc.Spec.ClusterIP) {
		return []corev1.IPFamily{corev1.IPv6Protocol}
	}
	return []corev1.IPFamily{corev1.IPv4Protocol}
}

// Hostname is the name that DNS gives the pod within the service, "" for none.
func (b Backend) Hostname(svc *corev1.Service) string {
	if b.Pod.Spec.Subdomain == svc.Name {
		return b.Pod.Spec.Hostname
	}
	return ""
}
