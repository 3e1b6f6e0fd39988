package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/finding"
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
		owner, sample = m.Summary().OwnerName, append(sample, pod)
	}
	return sample
}

// declared returns the ports of pods by name and by number, and as text.
func declared(pods ...*corev1.Pod) (has map[intstr.IntOrString]bool, text string) {
	has = map[intstr.IntOrString]bool{}
	var texts []string
	for _, pod := range pods {
		for _, c := range slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers) {
			for _, port := range c.Ports {
				number := intstr.FromInt32(port.ContainerPort)
				if !has[number] && len(texts) < maxSamples {
					texts = append(texts, portText(port.Name, port.ContainerPort))
				}
				has[number], has[intstr.FromString(port.Name)] = true, true
			}
		}
	}
	return has, cmp.Or(enumerate(texts), "no ports")
}

func portText(name string, number int32) string {
	if name == "" {
		return fmt.Sprint(number)
	}
	return fmt.Sprintf("%d (%s)", number, name)
}

// namedPorts reports a Service none of whose named target ports exists in its pods.
func (s *serviceRules) namedPorts(service *corev1.Service) {
	ports := service.Spec.Ports
	if len(ports) == 0 || slices.ContainsFunc(ports, func(p corev1.ServicePort) bool { return p.TargetPort.Type != intstr.String }) {
		return
	}
	sample := s.sample(service)
	has, offered := declared(sample...)
	if sample == nil || slices.ContainsFunc(ports, func(p corev1.ServicePort) bool { return has[p.TargetPort] }) {
		return
	}
	r := services.of(service)
	s.backends[r] = s.report(&problem{cause: finding.WrongPort, subject: r, since: modified(service), title: "Service " + r.name + " targets a port that its pods lack",
		explanation: fmt.Sprintf("No pod has a port named %s. The pods declare %s.", ports[0].TargetPort.StrVal, offered),
		next:        "Correct the Service's targetPort, or name the container's port.", command: r.edit()})
}

// suspectPort reports a port that receives external traffic, and whose targetPort contradicts the specs of all its pods.
// A process may listen on ports that it does not declare, so this is only for pods that their node cannot inspect.
func (s *serviceRules) suspectPort(service *corev1.Service, port corev1.ServicePort) *problem {
	r := services.of(service)
	if port.TargetPort.Type != intstr.Int || !s.past(modified(service), shortGrace) {
		return nil
	}
	sample := s.sample(service)
	if sample == nil || slices.ContainsFunc(sample, func(pod *corev1.Pod) bool { return !contradicts(pod, port) }) {
		return nil
	}
	_, offered := declared(sample...)
	return s.report(&problem{cause: finding.WrongPort, suspected: true, subject: r, since: latest(modified(service), sample[0].CreationTimestamp.Time),
		title:       "Service " + r.name + " probably targets the wrong port",
		explanation: fmt.Sprintf("The Service forwards port %d to port %d, but its pods declare only %s.", port.Port, port.TargetPort.IntVal, offered),
		next:        fmt.Sprintf("Correct the Service's targetPort. If the application does listen on %d, add that port to the container's ports.", port.TargetPort.IntVal),
		command:     r.edit()})
}

// contradicts reports whether each container of a pod declares another port for its application, and nothing in
// the pod mentions the target port. A probe must confirm a declared port, unless targetPort was left at its default.
func contradicts(pod *corev1.Pod, port corev1.ServicePort) bool {
	has, _ := declared(pod)
	if has[port.TargetPort] || condition(pod, corev1.PodReady).Status != corev1.ConditionTrue {
		return false
	}
	confirmed, number := port.TargetPort.IntVal == port.Port, port.TargetPort.String()
	mentions := func(text string) bool {
		return slices.Contains(strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' }), number)
	}
	for _, c := range pod.Spec.Containers {
		if !slices.ContainsFunc(c.Ports, servesApplication) || slices.ContainsFunc(slices.Concat(c.Command, c.Args), mentions) ||
			slices.ContainsFunc(c.Env, func(v corev1.EnvVar) bool { return mentions(v.Value) }) {
			return false
		}
		for _, probe := range probes(&c) {
			if probed, ok := probePort(probe); ok && probed == port.TargetPort {
				return false
			} else if ok && has[probed] {
				confirmed = true
			}
		}
	}
	return confirmed
}

// servesApplication reports whether a port's name does not suggest a side channel.
func servesApplication(port corev1.ContainerPort) bool {
	return !slices.ContainsFunc([]string{"metric", "prom", "health", "probe", "admin", "manage", "debug"}, func(word string) bool {
		return strings.Contains(port.Name, word)
	})
}

// probes returns a container's probes, which may be nil.
func probes(c *corev1.Container) []*corev1.Probe {
	return []*corev1.Probe{c.ReadinessProbe, c.LivenessProbe, c.StartupProbe}
}

func probePort(probe *corev1.Probe) (port intstr.IntOrString, ok bool) {
	switch {
	case probe == nil:
	case probe.HTTPGet != nil:
		return probe.HTTPGet.Port, true
	case probe.TCPSocket != nil:
		return probe.TCPSocket.Port, true
	case probe.GRPC != nil:
		return intstr.FromInt32(probe.GRPC.Port), true
	}
	return port, false
}
