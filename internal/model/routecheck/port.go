package routecheck

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
)

// TargetPort returns the number of a Service's target port in a pod, or 0 if the pod lacks a port with that name.
func TargetPort(pod *corev1.Pod, port corev1.ServicePort) uint16 {
	if port.TargetPort.Type == intstr.Int {
		return uint16(port.TargetPort.IntVal)
	}
	for _, p := range portsOf(pod) {
		if p.Name == port.TargetPort.StrVal {
			return uint16(p.ContainerPort)
		}
	}
	return 0
}

// Declared returns the ports of pods by name and by number, and as text.
func Declared(pods ...*corev1.Pod) (has map[intstr.IntOrString]bool, text string) {
	has = map[intstr.IntOrString]bool{}
	var texts []string
	for _, pod := range pods {
		for _, port := range portsOf(pod) {
			number := intstr.FromInt32(port.ContainerPort)
			if !has[number] {
				texts = append(texts, describePort(port.Name, port.ContainerPort))
			}
			has[number] = true
			has[intstr.FromString(port.Name)] = true
		}
	}
	return has, portList(texts)
}

func portsOf(pod *corev1.Pod) (ports []corev1.ContainerPort) {
	for _, c := range slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers) {
		ports = append(ports, c.Ports...)
	}
	return ports
}

// MissingPortName finds that all the given ports of a Service target a name that none of its pods declares.
func MissingPortName(service *corev1.Service, pods []*corev1.Pod, ports ...corev1.ServicePort) *Cause {
	has, offered := Declared(pods...)
	resolves := func(p corev1.ServicePort) bool { return p.TargetPort.Type == intstr.Int || has[p.TargetPort] }
	if len(pods) == 0 || len(ports) == 0 || slices.ContainsFunc(ports, resolves) {
		return nil
	}
	return &Cause{
		Code: finding.WrongPort, Subject: serviceNamed(service.Name),
		Title:       "Service " + service.Name + " targets a port that its pods lack",
		Explanation: fmt.Sprintf("No pod has a port named %s. The pods declare %s.", ports[0].TargetPort.StrVal, offered),
		NextStep:    "Correct the Service's targetPort, or name the container's port.",
	}
}

// SuspectPort finds a numeric targetPort that contradicts the specs of all pods. A process may listen on ports that it
// does not declare, so this is only for pods that no node has inspected.
func SuspectPort(service *corev1.Service, pods []*corev1.Pod, port corev1.ServicePort) *Cause {
	plausible := func(pod *corev1.Pod) bool { return !contradicts(pod, port) }
	if port.TargetPort.Type != intstr.Int || len(pods) == 0 || slices.ContainsFunc(pods, plausible) {
		return nil
	}
	_, offered := Declared(pods...)
	target := port.TargetPort.IntVal
	return &Cause{
		Code: finding.WrongPort, Severity: finding.Degraded, Subject: serviceNamed(service.Name),
		Title:       "Service " + service.Name + " probably targets the wrong port",
		Explanation: fmt.Sprintf("The Service forwards port %d to port %d, but its pods declare only %s.", port.Port, target, offered),
		NextStep:    fmt.Sprintf("Correct the Service's targetPort. If the application does listen on %d, add that port to the container's ports.", target),
	}
}

// contradicts reports whether each container of a pod declares another port for its application, and nothing in
// the pod mentions the target port. A probe must confirm a declared port, unless targetPort was left at its default.
func contradicts(pod *corev1.Pod, port corev1.ServicePort) bool {
	has, _ := Declared(pod)
	if has[port.TargetPort] || !podstate.Ready(pod) {
		return false
	}
	confirmed := port.TargetPort.IntVal == port.Port
	for _, c := range pod.Spec.Containers {
		if !slices.ContainsFunc(c.Ports, servesApplication) || mentions(&c, port.TargetPort.String()) {
			return false
		}
		for _, probe := range []*corev1.Probe{c.ReadinessProbe, c.LivenessProbe, c.StartupProbe} {
			probed, ok := probePort(probe)
			if ok && probed == port.TargetPort {
				return false
			}
			if ok && has[probed] {
				confirmed = true
			}
		}
	}
	return confirmed
}

// mentions reports whether a container's command, arguments or environment contain a number.
func mentions(c *corev1.Container, number string) bool {
	texts := slices.Concat(c.Command, c.Args)
	for _, v := range c.Env {
		texts = append(texts, v.Value)
	}
	numbers := strings.FieldsFunc(strings.Join(texts, " "), func(r rune) bool { return r < '0' || r > '9' })
	return slices.Contains(numbers, number)
}

// servesApplication reports whether a port's name does not suggest a side channel.
func servesApplication(port corev1.ContainerPort) bool {
	return !slices.ContainsFunc([]string{"metric", "prom", "health", "probe", "admin", "manage", "debug"}, func(word string) bool {
		return strings.Contains(port.Name, word)
	})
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
