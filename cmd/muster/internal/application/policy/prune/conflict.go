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

// Conflicts decides which obsolete workloads must stop before a workload in their namespace starts.
type Conflicts struct {
	// UndeclaredPorts is true if a pod on the host network can listen on ports that it does not declare.
	UndeclaredPorts bool
	// Idle is true if a workload without pods counts, because a command or a schedule can start it.
	Idle bool
	// IgnoreReaders is true if a read-only mount cannot keep a PVC from another workload.
	IgnoreReaders bool
}

// Needs names a volume or a host port that next needs from an old workload, or returns "". live is the stored version of
// next, or the zero value. What live already shares with the old workload is no conflict.
func (c Conflicts) Needs(old, live, next Object) string {
	shared := c.contended(old, live)
	for _, needed := range c.contended(old, next) {
		if !slices.Contains(shared, needed) {
			return needed
		}
	}
	return ""
}

// contended names what two workloads both need.
func (c Conflicts) contended(old, next Object) []string {
	counts := func(o Object) bool { return runsPods(o) || (c.Idle && o.Template() != nil) }
	if !counts(old) || !counts(next) {
		return nil
	}
	nextSpec := &next.Template().Spec
	return append(c.contendedPorts(&old.Template().Spec, nextSpec), c.contendedData(old, nextSpec)...)
}

func (c Conflicts) contendedPorts(old, next *corev1.PodSpec) (names []string) {
	for _, port := range hostPorts(next) {
		if slices.Contains(hostPorts(old), port) {
			names = append(names, "the host port "+port)
		}
	}
	usesNodePorts := func(spec *corev1.PodSpec) bool { return spec.HostNetwork || len(hostPorts(spec)) > 0 }
	if c.UndeclaredPorts && (old.HostNetwork || next.HostNetwork) && usesNodePorts(old) && usesNodePorts(next) {
		names = append(names, "the ports of the host network")
	}
	return names
}

// contendedData is needed because a database's lock file does not stop a second writer in another PID namespace.
func (c Conflicts) contendedData(old Object, next *corev1.PodSpec) (names []string) {
	if d, ok := old.Object.(*appsv1.Deployment); ok && ptr.Deref(d.Spec.Replicas, 1) > 1 && !stopfirst.Deployment(d) {
		return nil // Its replicas share their data anyway.
	}
	oldSpec := &old.Template().Spec
	for _, location := range poddata.Written(next) {
		if slices.ContainsFunc(poddata.Written(oldSpec), location.Overlaps) {
			names = append(names, "the path "+location.Path)
		}
	}
	for _, location := range poddata.Of(next) {
		if location.Kind != poddata.Claim || !location.Writable || !usesClaim(old, location.Name) {
			continue
		}
		writes := func(l poddata.Location) bool { return l.Writable && l.Overlaps(location) }
		if !c.IgnoreReaders || slices.ContainsFunc(poddata.Of(oldSpec), writes) {
			names = append(names, "the PVC "+location.Name)
		}
	}
	return names
}

// MayContend reports whether a workload has a volume or a host port that it could need from another workload.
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
