package env

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/pod/runstate"
)

// Downward resolves the downward API of a pod, for variables and volumes.
type Downward struct {
	State *runstate.State
	// Allocatable is what the node has for pods.
	Allocatable corev1.ResourceList
}

var subscript = regexp.MustCompile(`^metadata\.(labels|annotations)\['(.*)'\]$`)

// Field implements volume.Source.
func (d Downward) Field(pod *corev1.Pod, ref *corev1.ObjectFieldSelector) (string, error) {
	if m := subscript.FindStringSubmatch(ref.FieldPath); m != nil {
		if m[1] == "labels" {
			return pod.Labels[m[2]], nil
		}
		return pod.Annotations[m[2]], nil
	}
	switch ref.FieldPath {
	case "metadata.name":
		return pod.Name, nil
	case "metadata.namespace":
		return pod.Namespace, nil
	case "metadata.uid":
		return string(pod.UID), nil
	case "metadata.labels":
		return formatMap(pod.Labels), nil
	case "metadata.annotations":
		return formatMap(pod.Annotations), nil
	case "spec.nodeName":
		return pod.Spec.NodeName, nil
	case "spec.serviceAccountName":
		return pod.Spec.ServiceAccountName, nil
	case "status.hostIP", "status.hostIPs":
		return addresses(d.State.NodeIPs(), ref.FieldPath == "status.hostIPs"), nil
	case "status.podIP", "status.podIPs":
		return addresses(d.State.IPs(pod), ref.FieldPath == "status.podIPs"), nil
	}
	return "", fmt.Errorf("unsupported fieldPath: %v", ref.FieldPath)
}

func addresses(list []netip.Addr, all bool) string {
	var out []string
	for _, ip := range list {
		if all || len(out) == 0 {
			out = append(out, ip.String())
		}
	}
	return strings.Join(out, ",")
}

func formatMap(m map[string]string) string {
	var lines []string
	for k, v := range m {
		lines = append(lines, k+"="+strconv.Quote(v))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// Resource implements volume.Source. An unset limit defaults to the node's allocatable amount.
func (d Downward) Resource(pod *corev1.Pod, ref *corev1.ResourceFieldSelector) (string, error) {
	c := podspec.Container(pod, ref.ContainerName)
	if c == nil {
		return "", fmt.Errorf("container %s not found", ref.ContainerName)
	}
	kind, name, _ := strings.Cut(ref.Resource, ".")
	list := c.Resources.Limits
	if kind == "requests" {
		list = c.Resources.Requests
	} else if kind != "limits" {
		return "", fmt.Errorf("unsupported container resource : %v", ref.Resource)
	}
	q, ok := list[corev1.ResourceName(name)]
	if !ok && kind == "limits" {
		q = resources.Limit(pod, c, corev1.ResourceName(name))
		if q.IsZero() {
			q = d.Allocatable[corev1.ResourceName(name)]
		}
	}
	divisor := ref.Divisor
	if divisor.IsZero() {
		divisor = resource.MustParse("1")
	}
	if name == string(corev1.ResourceCPU) {
		return strconv.FormatInt(ceilDiv(q.MilliValue(), divisor.MilliValue()), 10), nil
	}
	return strconv.FormatInt(ceilDiv(q.Value(), divisor.Value()), 10), nil
}

func ceilDiv(a, b int64) int64 { return (a + b - 1) / b }
