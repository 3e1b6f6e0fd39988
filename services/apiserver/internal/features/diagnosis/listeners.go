package diagnosis

import (
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/internal/process/instant"
)

const (
	// maxInspectedPods limits the pods of one Service that are inspected, one of each controller.
	maxInspectedPods = 3
	// maxInternalPorts limits the ports in one search that receive no external traffic.
	maxInternalPorts = 2000
)

// refusal is a pod that refuses connections to a port.
type refusal struct {
	routecheck.Refusal
	pod  *corev1.Pod
	port uint16
}

// inspection is the state of a Service's port in its pods.
type inspection struct {
	// known is false if the nodes cannot inspect the pods.
	known bool
	// accepts is set if a pod accepts connections, or may still do so.
	accepts bool
	refusal *refusal
}

// targetPorts reports a Service none of whose TCP ports works. Of several ports, some are often unused.
func (s *serviceRules) targetPorts(service *corev1.Service) {
	if dockercompat.Enabled(service.Annotations, dockercompat.AllPorts) {
		return // Clients may use only ports that are not listed.
	}
	external := service.Spec.Type == corev1.ServiceTypeLoadBalancer || service.Spec.Type == corev1.ServiceTypeNodePort
	ports := service.Spec.Ports
	if len(ports) == 0 || len(ports) > maxSamples || service.Spec.ClusterIP == corev1.ClusterIPNone || (!external && s.inspected >= maxInternalPorts) {
		return
	}
	if len(ports) > 1 && slices.ContainsFunc(ports, func(p corev1.ServicePort) bool { return s.inspect(service, p, external).refusal == nil }) {
		return
	}
	s.targetPort(service, ports[0], external)
}

// targetPort returns the problem of a port to which the Service's ready pods accept no connections, or nil. external is set
// if the port receives traffic from outside the cluster.
func (s *serviceRules) targetPort(service *corev1.Service, port corev1.ServicePort, external bool) *problem {
	key := servicePort{services.of(service), port.Port, external}
	if p, done := s.ports[key]; done || s.backends[key.service] != nil {
		return p
	}
	var p *problem
	switch found := s.inspect(service, port, external); {
	case found.refusal != nil:
		p = s.reportRefusal(service, port, found, external)
	case !found.known && external:
		p = s.suspectPort(service, port)
	}
	s.ports[key] = p
	return p
}

// inspect returns what the nodes have reported of a port in one ready pod of each controller.
func (s *serviceRules) inspect(service *corev1.Service, port corev1.ServicePort, external bool) (found inspection) {
	if !routecheck.IsTCP(port) || !s.past(service.CreationTimestamp.Time, shortGrace) {
		return inspection{known: true}
	}
	for _, m := range s.workingPods(service) {
		summary, number := m.Summary(), targetOf(m, port)
		if number == 0 || !s.past(time.Unix(summary.Created, 0), shortGrace) {
			found.known, found.accepts = true, true
			continue
		}
		s.inspected++
		state := s.source.Port(PodPort{Node: summary.Node, Namespace: summary.Namespace, Pod: summary.Name, Port: number})
		if state.Silent {
			s.gaps.Miss("The ports of some pods were not checked, because their node did not respond.", finding.WrongPort, finding.NotListening)
		}
		found.known = found.known || state.Silent || !state.At.IsZero()
		if r := lastingRefusal(m, number, state, external); r == nil || !usesPodIP(service, r.pod) {
			found.accepts = true
		} else if found.refusal == nil {
			found.refusal = r
		}
	}
	return found
}

// usesPodIP reports whether a Service has the IP family of a pod's first address, which is the one that nodes inspect.
func usesPodIP(service *corev1.Service, pod *corev1.Pod) bool {
	family := corev1.IPv4Protocol
	if strings.Contains(pod.Status.PodIP, ":") {
		family = corev1.IPv6Protocol
	}
	return len(service.Spec.IPFamilies) == 0 || slices.Contains(service.Spec.IPFamilies, family)
}

// workingPods returns one working pod of each of the first few controllers that a Service selects.
func (s *scan) workingPods(service *corev1.Service) (found []*member) {
	if len(service.Spec.Selector) == 0 {
		return nil
	}
	for m := range s.space(service.Namespace).pods.matching(service.Spec.Selector) {
		owner := m.Summary().OwnerName
		if !m.works() || (owner != "" && slices.ContainsFunc(found, func(other *member) bool { return other.Summary().OwnerName == owner })) {
			continue
		}
		found = append(found, m)
		if len(found) == maxInspectedPods {
			break
		}
	}
	return found
}

// targetOf returns the number of a Service's target port in a pod, or 0 if the pod lacks a port with that name.
func targetOf(m *member, port corev1.ServicePort) uint16 {
	if port.TargetPort.Type == intstr.Int {
		return uint16(port.TargetPort.IntVal)
	}
	if pod := as[corev1.Pod](m.Object()); pod != nil {
		return routecheck.TargetPort(pod, port)
	}
	return 0
}

// lastingRefusal returns nil while the application may still be starting: without a readiness probe, a pod is ready
// before it listens. A Service of pods that listen on no port at all is usually a leftover, unless it is exposed.
func lastingRefusal(m *member, port uint16, state PortState, external bool) *refusal {
	if state.Refusal == nil {
		return nil
	}
	pod, why := as[corev1.Pod](m.Object()), routecheck.ExplainRefusal(port, state.Refusal.GetListeners())
	if pod == nil || (why.Cause == routecheck.NoListener && !external) {
		return nil
	}
	period := map[routecheck.RefusalCause]time.Duration{
		routecheck.OtherAddress: shortGrace, routecheck.OtherPort: grace, routecheck.NoListener: startGrace,
	}[why.Cause]
	if state.At.Sub(lastStart(pod)) < period {
		return nil
	}
	return &refusal{why, pod, port}
}

// lastStart returns when a pod last started a container.
func lastStart(pod *corev1.Pod) time.Time {
	at := pod.CreationTimestamp.Time
	for _, c := range podstate.Containers(pod) {
		if c.State.Running != nil {
			at = instant.Latest(at, c.State.Running.StartedAt.Time)
		}
	}
	return at
}

func (s *serviceRules) reportRefusal(service *corev1.Service, port corev1.ServicePort, found inspection, external bool) *problem {
	r, refused := services.of(service), found.refusal
	w, container := s.workloadOf(refused.pod), servingContainer(refused.pod, refused.port)
	c := refused.Refused(r.name, port.Port, refused.port, refused.pod.Name, w.name)
	p := problemOf(c, r, instant.Latest(modified(service), lastStart(refused.pod)), r.edit())
	switch {
	case c.Code == finding.NotListening:
		p.subject = w
		p.since = lastStart(refused.pod)
		p.command = w.edit()
		p.log = logOfRun(refused.pod, container)
	case found.accepts:
		p.next = "If the Service should not select this pod, correct the selector. Otherwise, " + refused.Remedy + "."
	}
	if !found.accepts && external { // An internal Service may have no client.
		p.health = failing
	}
	p = s.report(p)
	s.blame(p, r)
	s.blame(p, w)
	return p
}

// servingContainer returns the container that declares a port, or else the first.
func servingContainer(pod *corev1.Pod, port uint16) (name string) {
	for i, c := range pod.Spec.Containers {
		if i == 0 || slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.ContainerPort == int32(port) }) {
			name = c.Name
		}
	}
	return name
}
