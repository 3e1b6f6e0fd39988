package prune

import (
	"cmp"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/stopfirst"
)

// Contended names a volume or a host port that an old workload must give up before another workload in its namespace
// starts, or returns "". A database's lock file does not stop a second writer in another PID namespace.
func Contended(old, next Object) string {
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

// MayContend reports whether a workload has a volume or a host port that Contended could name.
func MayContend(o Object) bool {
	if !runsPods(o) {
		return false
	}
	spec := &o.Template().Spec
	return len(hostPorts(spec)) > 0 || len(poddata.Of(spec)) > 0
}

// runsPods reports whether an object keeps at least one pod running.
func runsPods(o Object) bool {
	switch w := o.Object.(type) {
	case *appsv1.Deployment:
		return ptr.Deref(w.Spec.Replicas, 1) > 0 || w.Status.Replicas > 0
	case *appsv1.StatefulSet:
		return ptr.Deref(w.Spec.Replicas, 1) > 0 || w.Status.Replicas > 0
	}
	return IsWorkload(o.Kind) && !o.is("CronJob.batch") && o.Template() != nil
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
