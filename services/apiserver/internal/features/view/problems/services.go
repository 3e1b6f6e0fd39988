package problems

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func (s *scan) services() {
	for service := range each[corev1.Service](s, services, s.namespace) {
		if service.DeletionTimestamp != nil {
			continue
		}
		if len(service.Spec.Selector) > 0 && service.Spec.Type != corev1.ServiceTypeExternalName && s.source.MayList(pods.resource, service.Namespace) {
			s.endpoints(service)
		}
		if service.Spec.Type == corev1.ServiceTypeLoadBalancer && len(service.Status.LoadBalancer.Ingress) == 0 {
			s.loadBalancer(service)
		}
	}
}

// endpoints finds out why a Service has no ready endpoint. Pods that are starting, and workloads that are
// scaled to zero, are no problem.
func (s *scan) endpoints(service *corev1.Service) {
	r, selected := services.of(service), false
	var cause *problem
	for m := range s.space(r.namespace).pods.matching(service.Spec.Selector) {
		if m.works() {
			s.namedPorts(service)
			// Of several ports, some are often unused.
			if kind := service.Spec.Type; len(service.Spec.Ports) == 1 && (kind == corev1.ServiceTypeLoadBalancer || kind == corev1.ServiceTypeNodePort) {
				s.numericPort(service, service.Spec.Ports[0])
			}
			return
		}
		if selected = true; cause == nil || m.problem != nil && m.problem.health > cause.health {
			cause = m.problem
		}
	}
	if !selected {
		for m := range s.templates(r.namespace).matching(service.Spec.Selector) {
			selected, cause = true, cmp.Or(cause, m.problem)
		}
	}
	if cause != nil {
		s.backends[r] = cause
		s.blame(cause, r)
	} else if !selected && s.past(service.CreationTimestamp.Time, shortGrace) {
		s.emptySelector(service)
	}
}

func (s *scan) emptySelector(service *corev1.Service) {
	r := services.of(service)
	p := &problem{cause: "NoMatchingPods", subject: r, since: modified(service), title: "Service " + r.name + " selects no pods",
		explanation: "No pod has the labels " + selectorText(service.Spec.Selector) + ".",
		next:        "Deploy the application, or correct the Service's selector.", command: shell("kubectl get pods -n %s --show-labels", r.namespace)}
	near, key := s.space(r.namespace).pods.nearest(r.name, service.Spec.Selector)
	if near != nil {
		if value, ok := near.Labels.Lookup(key); ok {
			p.explanation += fmt.Sprintf(" Pod %s nearly matches: it has %s=%s.", near.Name, key, value)
		} else {
			p.explanation += fmt.Sprintf(" Pod %s nearly matches, but has no label %s.", near.Name, key)
		}
		p.next, p.command = "Correct the Service's selector, or the pods' labels.", r.edit()
	}
	// Operators and charts create Services that are empty on purpose. Those matter only if a route uses them.
	s.backends[r] = p
	if service.Spec.Type == corev1.ServiceTypeLoadBalancer || near != nil && len(service.OwnerReferences) == 0 && service.Spec.ClusterIP != corev1.ClusterIPNone {
		s.report(p)
	}
}

func (s *scan) loadBalancer(service *corev1.Service) {
	r := services.of(service)
	p := &problem{cause: "LoadBalancerPending", subject: r, since: modified(service), title: "Service " + r.name + " has no external address",
		explanation: "No load balancer controller has assigned an address.", next: "Check the Service's requested address, ports and loadBalancerClass, and the address pool.", command: r.explain()}
	period := longGrace
	for _, c := range service.Status.Conditions {
		if c.Status == metav1.ConditionFalse {
			p.explanation, p.since, period = sentence(c.Message), c.LastTransitionTime.Time, grace
			if c.Reason == "NoEndpoints" || c.Reason == "NoLocalEndpoints" { // The pods are the cause, if anything is.
				return
			}
		}
	}
	if s.past(p.since, period) {
		s.report(p)
	}
}
