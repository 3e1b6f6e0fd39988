// Package replacement rejects an update that would stop a working pod although its replacement is known not to start.
//
// Only the scheduler and the nodes know all reasons, and a tenant can read neither nodes nor other namespaces' pods. The
// check therefore creates a probe: a pod with the replacement's placement and demands that starts no container. Whatever
// a probe cannot show counts as accepted.
package replacement

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/stopfirst"
)

// Update is what a deployment does to one workload. Even if it does not stop first, it may free capacity for other updates.
type Update struct {
	// Subject names the update in errors, such as "service db".
	Subject string
	// Next is the workload as the server would store it. It is the zero value if the old pods are only removed.
	Next prune.Object
	// Old has the pods before the update, in one namespace.
	Old []*corev1.Pod
	// StopsFirst is true if an old pod stops before a new pod starts.
	StopsFirst bool
	// Override says how to deploy despite a rejection.
	Override string
}

// StopsFirst reports whether a workload's own strategy stops an old pod before it starts a new pod.
func StopsFirst(w metav1.Object) bool {
	switch w := w.(type) {
	case *appsv1.Deployment:
		return !w.Spec.Paused && (w.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType || allowsUnavailable(w))
	case *appsv1.StatefulSet:
		strategy := w.Spec.UpdateStrategy
		partition := ptr.Deref(ptr.Deref(strategy.RollingUpdate, appsv1.RollingUpdateStatefulSetStrategy{}).Partition, 0)
		return strategy.Type != appsv1.OnDeleteStatefulSetStrategyType && partition < ptr.Deref(w.Spec.Replicas, 1)
	case *appsv1.DaemonSet:
		return w.Spec.UpdateStrategy.Type != appsv1.OnDeleteDaemonSetStrategyType && stopfirst.DaemonSet(w)
	case *batchv1.Job: // Its template is immutable.
		return true
	}
	return false
}

func allowsUnavailable(d *appsv1.Deployment) bool {
	rolling := d.Spec.Strategy.RollingUpdate
	if rolling == nil {
		return false
	}
	replicas := int(ptr.Deref(d.Spec.Replicas, 1))
	surge, _ := intstr.GetScaledValueFromIntOrPercent(rolling.MaxSurge, replicas, true) // The server has validated both.
	unavailable, _ := intstr.GetScaledValueFromIntOrPercent(rolling.MaxUnavailable, replicas, false)
	return unavailable > 0 || surge == 0
}

// replicas returns the number of pods that the update starts.
func (u Update) replicas() int {
	switch w := u.Next.Object.(type) {
	case *appsv1.Deployment:
		return int(ptr.Deref(w.Spec.Replicas, 1))
	case *appsv1.StatefulSet:
		return int(ptr.Deref(w.Spec.Replicas, 1))
	case *appsv1.DaemonSet:
		return len(u.Old)
	case *batchv1.Job:
		return int(ptr.Deref(w.Spec.Parallelism, 1))
	}
	return 0
}

func (u Update) isDaemonSet() bool {
	_, is := u.Next.Object.(*appsv1.DaemonSet)
	return is
}

// atRisk returns a working pod that stops before its replacement starts, or nil.
func (u Update) atRisk() *corev1.Pod {
	i := slices.IndexFunc(u.Old, func(pod *corev1.Pod) bool { return podstate.Serving(pod) && pod.Spec.NodeName != "" })
	if i < 0 || !u.StopsFirst || u.replicas() == 0 {
		return nil
	}
	return u.Old[i]
}

// newPod returns the replacement, with the defaults that pods get and templates do not.
func (u Update) newPod() *corev1.Pod {
	template := u.Next.Template().DeepCopy()
	pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	if set, isSet := u.Next.Object.(*appsv1.StatefulSet); isSet {
		u.addClaims(pod, set)
	}
	for _, containers := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range containers {
			defaultRequests(&containers[i].Resources)
		}
	}
	return pod
}

// addClaims mounts the PVCs of the ordinal that a StatefulSet replaces.
func (u Update) addClaims(pod *corev1.Pod, set *appsv1.StatefulSet) {
	name := set.Name + "-0"
	if old := u.atRisk(); old != nil && metav1.IsControlledBy(old, set) {
		name = old.Name
	}
	for _, template := range set.Spec.VolumeClaimTemplates {
		source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: template.Name + "-" + name}}
		pod.Spec.Volumes = slices.DeleteFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == template.Name })
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: template.Name, VolumeSource: source})
	}
}

func defaultRequests(r *corev1.ResourceRequirements) {
	if r.Requests == nil {
		r.Requests = corev1.ResourceList{}
	}
	for name, limit := range r.Limits {
		if _, isSet := r.Requests[name]; !isSet {
			r.Requests[name] = limit
		}
	}
}
