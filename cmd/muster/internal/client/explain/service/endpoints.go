package service

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/routecheck"
)

// IsFallback reports whether an endpoint gets connections only because none of the Service's pods is ready.
func IsFallback(s *corev1.Service, e *discoveryv1.Endpoint) bool {
	return dockercompat.Enabled(s.Annotations, dockercompat.NotReadyFallback) && !s.Spec.PublishNotReadyAddresses &&
		ptr.Deref(e.Conditions.Ready, true) && !ptr.Deref(e.Conditions.Serving, true)
}

// withUse returns the entry with whether connections reach its endpoint, and why not.
func (f *Facts) withUse(entry Endpoint, e *discoveryv1.Endpoint, inside, outside bool, p *corev1.ServicePort) Endpoint {
	terminating := ptr.Deref(e.Conditions.Terminating, false)
	ready := ptr.Deref(e.Conditions.Ready, true)
	if headless(f.Service) { // clients connect to the addresses in DNS
		inside = ready || f.Service.Spec.PublishNotReadyAddresses
		outside = inside
	}
	switch {
	case inside && terminating:
		entry.Why = "terminating, but used because no other endpoint is ready"
	case inside && IsFallback(f.Service, e):
		entry.notReady = f.notReady(e)
		entry.Why = "used because no pod is ready: " + entry.notReady
	case inside && p != nil && !outside:
		entry.Why = "internal traffic only: externalTrafficPolicy is Local, and the pod runs on another node"
	case inside:
	case terminating:
		entry.Why = "terminating: keeps its existing connections"
	case outside:
		entry.Why = "external traffic only: internalTrafficPolicy is Local, and the pod runs on another node"
	case !ready:
		entry.Why = f.notReady(e)
	case ptr.Deref(f.Service.Spec.InternalTrafficPolicy, "") != corev1.ServiceInternalTrafficPolicyLocal:
		entry.Why = fmt.Sprintf("other endpoints are closer to %s (trafficDistribution: %s)", f.Node, ptr.Deref(f.Service.Spec.TrafficDistribution, "topology hints"))
	default:
		entry.Why = fmt.Sprintf("runs on another node, and traffic must stay on %s (internalTrafficPolicy: Local)", f.Node)
	}
	entry.Used = inside || (outside && !terminating)
	return entry
}

// notReady says what keeps an endpoint from being ready.
func (f *Facts) notReady(e *discoveryv1.Endpoint) string {
	if n := f.node(ptr.Deref(e.NodeName, "")); n != nil && !nodestate.Ready(n) {
		return fmt.Sprintf("node %s is down or not ready", n.Name)
	}
	if e.TargetRef != nil && ptr.Deref(e.Conditions.Serving, false) {
		return "withdrawn by a rollout that gives its revision no traffic: see `muster rollout status`"
	}
	if e.TargetRef != nil {
		for _, pod := range f.Pods {
			if pod.Name == e.TargetRef.Name {
				return podNotReady(pod)
			}
		}
	}
	return "not ready"
}

// podNotReady finds the container or readiness gate that a pod is waiting for.
func podNotReady(pod *corev1.Pod) string {
	switch f := podstate.FailureOf(pod); {
	case f.Persistent():
		return fmt.Sprintf("container %s is not running: %s", f.Container.Name, f.Reason)
	case f.Exit != nil:
		return fmt.Sprintf("container %s terminated with exit code %d", f.Container.Name, f.Exit.ExitCode)
	}
	for _, c := range podstate.Containers(pod) {
		switch {
		case c.Ready:
		case c.State.Waiting != nil && c.State.Waiting.Reason == "ContainerCreating":
			return fmt.Sprintf("container %s is not running: ContainerCreating", c.Name)
		case c.State.Running != nil && probed(pod, c.Name):
			return fmt.Sprintf("container %s is running, but its readiness probe fails", c.Name)
		}
	}
	if c := podstate.Condition(pod, corev1.PodReady); c != nil && c.Status != corev1.ConditionTrue && c.Message != "" {
		return "not ready: " + c.Message
	}
	return "not ready"
}

func probed(pod *corev1.Pod, container string) bool {
	for i := range pod.Spec.Containers {
		if c := &pod.Spec.Containers[i]; c.Name == container {
			return c.ReadinessProbe != nil || c.StartupProbe != nil
		}
	}
	return false
}

// absent says why a pod that the selector matches is not among a port's endpoints.
func (f *Facts) absent(pod *corev1.Pod, p *corev1.ServicePort) string {
	switch {
	case podstate.Terminal(pod):
		return "has terminated (" + string(pod.Status.Phase) + ")"
	case pod.Spec.NodeName == "":
		return fmt.Sprintf("is not scheduled yet: see `muster explain pod %s -n %s`", pod.Name, pod.Namespace)
	case pod.Status.PodIP == "":
		return "has no IP address yet: " + podNotReady(pod)
	case p != nil && p.TargetPort.StrVal != "" && routecheck.TargetPort(pod, *p) == 0:
		_, offered := routecheck.Declared(pod)
		return fmt.Sprintf("has no port named %s; it declares %s", p.TargetPort.StrVal, offered)
	}
	return "is not in an EndpointSlice yet: check that a controller manager is running, with `muster health` on the servers"
}
