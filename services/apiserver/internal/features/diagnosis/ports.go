package diagnosis

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/internal/process/instant"
)

// maxSamples limits the pods, containers and ports that a rule compares with each other.
const maxSamples = 20

// sample returns one pod of each controller that a Service selects, or nil if there are too many.
func (s *serviceRules) sample(service *corev1.Service) (sample []*corev1.Pod) {
	if len(service.Spec.Selector) == 0 {
		return nil
	}
	owner := ""
	for m := range s.space(service.Namespace).pods.matching(service.Spec.Selector) {
		if owner != "" && m.Summary().OwnerName == owner {
			continue
		}
		pod := as[corev1.Pod](m.Object())
		if pod == nil || len(sample) == maxSamples {
			return nil
		}
		owner = m.Summary().OwnerName
		sample = append(sample, pod)
	}
	return sample
}

// namedPorts reports a Service none of whose named target ports exists in its pods.
func (s *serviceRules) namedPorts(service *corev1.Service) {
	if slices.ContainsFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return p.TargetPort.Type != intstr.String }) {
		return // No pod needs to be decoded.
	}
	if c := routecheck.MissingPortName(service, s.sample(service), service.Spec.Ports...); c != nil {
		r := services.of(service)
		s.backends[r] = s.report(problemOf(c, r, modified(service), r.edit()))
	}
}

// suspectPort reports a port that receives external traffic, and whose targetPort contradicts the specs of all its pods.
func (s *serviceRules) suspectPort(service *corev1.Service, port corev1.ServicePort) *problem {
	if !s.past(modified(service), shortGrace) {
		return nil
	}
	sample := s.sample(service)
	c := routecheck.SuspectPort(service, sample, port)
	if c == nil {
		return nil
	}
	r := services.of(service)
	p := problemOf(c, r, instant.Latest(modified(service), sample[0].CreationTimestamp.Time), r.edit())
	p.suspected = true
	return s.report(p)
}

// declared returns the ports of a pod by name and by number, and as text.
func declared(pod *corev1.Pod) (has map[intstr.IntOrString]bool, text string) {
	return routecheck.Declared(pod)
}

// probes returns a container's probes, which may be nil.
func probes(c *corev1.Container) []*corev1.Probe {
	return []*corev1.Probe{c.ReadinessProbe, c.LivenessProbe, c.StartupProbe}
}
