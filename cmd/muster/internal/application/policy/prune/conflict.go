package prune

import (
	"cmp"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/stopfirst"
)

// Conflicts decides which obsolete workloads must stop before a workload in their namespace starts.
type Conflicts struct {
	// UndeclaredPorts is true if a pod on the host network can listen on ports that it does not declare.
	UndeclaredPorts bool
}

// Needs names a volume or a host port that next needs from an old workload, or returns "". live is the stored version of
// next, or the zero value. What live already shares with the old workload is no conflict.
func (c Conflicts) Needs(old, live, next Object) string {
	if needed := c.contended(old, next); needed != c.contended(old, live) {
		return needed
	}
	return ""
}

// contended names what two workloads both need. A database's lock file does not stop a second writer in another PID namespace.
func (c Conflicts) contended(old, next Object) string {
	if !runsPods(old) || !runsPods(next) {
		return ""
	}
	oldSpec := &old.Template().Spec
	nextSpec := &next.Template().Spec
	for _, port := range hostPorts(nextSpec) {
		if slices.Contains(hostPorts(oldSpec), port) {
			return "the host port " + port
		}
	}
	usesNodePorts := func(spec *corev1.PodSpec) bool { return spec.HostNetwork || len(hostPorts(spec)) > 0 }
	if c.UndeclaredPorts && (oldSpec.HostNetwork || nextSpec.HostNetwork) && usesNodePorts(oldSpec) && usesNodePorts(nextSpec) {
		return "the ports of the host network"
	}
	if d, ok := old.Object.(*appsv1.Deployment); ok && ptr.Deref(d.Spec.Replicas, 1) > 1 && !stopfirst.Deployment(d) {
		return "" // Its replicas share their data anyway.
	}
	for _, location := range poddata.Written(nextSpec) {
		if slices.ContainsFunc(poddata.Written(oldSpec), location.Overlaps) {
			return "the path " + location.Path
		}
	}
	for _, location := range poddata.Of(nextSpec) {
		if location.Kind == poddata.Claim && location.Writable && usesClaim(old, location.Name) {
			return "the PVC " + location.Name
		}
	}
	return ""
}

// MayContend reports whether a workload has a volume or a host port that it could need from another workload.
func MayContend(o Object) bool {
	if !runsPods(o) {
		return false
	}
	spec := &o.Template().Spec
	return len(hostPorts(spec)) > 0 || len(poddata.Of(spec)) > 0
}

// runsPods reports whether an object runs at least one pod. A Job may run again.
func runsPods(o Object) bool {
	switch w := o.Object.(type) {
	case *appsv1.Deployment:
		return ptr.Deref(w.Spec.Replicas, 1) > 0 || w.Status.Replicas > 0
	case *appsv1.StatefulSet:
		return ptr.Deref(w.Spec.Replicas, 1) > 0 || w.Status.Replicas > 0
	case *batchv1.CronJob:
		return len(w.Status.Active) > 0
	}
	return o.Template() != nil
}

func hostPorts(spec *corev1.PodSpec) (ports []string) {
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		for _, p := range c.Ports {
			if p.HostPort != 0 || spec.HostNetwork {
				ports = append(ports, fmt.Sprintf("%d/%s", cmp.Or(p.HostPort, p.ContainerPort), cmp.Or(p.Protocol, corev1.ProtocolTCP)))
			}
		}
	}
	return ports
}
