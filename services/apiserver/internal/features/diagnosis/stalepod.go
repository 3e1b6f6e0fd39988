package diagnosis

import (
	"fmt"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// adviseReplacement says that a StatefulSet's failing pod has an earlier template. As in Kubernetes, the controller waits for
// such a pod to become ready, so a corrected template never runs (kubernetes/kubernetes#67250).
func (s *podRules) adviseReplacement(found *problem, p *podGroup) {
	if p.workload.kind != statefulSets || !podstate.Active(p.pod) || podstate.Ready(p.pod) {
		return
	}
	set, _ := get[appsv1.StatefulSet](s.scan, p.workload)
	if set == nil || !awaitsDeletion(set, p.pod) || s.updateFails(set) || s.holdsDeletedClaim(p.pod) {
		return
	}
	found.explanation += fmt.Sprintf(" Pod %s has an earlier template than its StatefulSet, which does not replace the pod.", p.pod.Name)
	found.next = "If the new template corrects the problem, delete the pod. Otherwise: " + found.next
	found.command = pods.of(p.pod).action(advice.Delete, "delete").or(found.command)
}

// awaitsDeletion reports whether only the deletion of an unready pod gives the pod the current template.
func awaitsDeletion(set *appsv1.StatefulSet, pod *corev1.Pod) bool {
	progress := rollout.ProgressOf(set)
	revision := pod.Labels[appsv1.ControllerRevisionHashLabelKey]
	if !progress.Observed || set.Status.UpdateRevision == "" || revision == set.Status.UpdateRevision {
		return false
	}
	if progress.OnDelete {
		return true
	}
	ordinal, _ := strconv.Atoi(pod.Labels[appsv1.PodIndexLabel])
	if set.Spec.Ordinals != nil {
		ordinal -= int(set.Spec.Ordinals.Start)
	}
	partition := int(progress.Desired - progress.ToUpdate)
	return ordinal >= partition && set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement
}

// updateFails reports whether a pod with the current template does not work either.
func (s *podRules) updateFails(set *appsv1.StatefulSet) bool {
	for m := range s.space(set.Namespace).pods.matching(map[string]string{appsv1.ControllerRevisionHashLabelKey: set.Status.UpdateRevision}) {
		if !m.works() {
			return true
		}
	}
	return false
}

// holdsDeletedClaim reports whether a PVC would disappear with the pod.
func (s *podRules) holdsDeletedClaim(pod *corev1.Pod) bool {
	for _, name := range volumebinding.ClaimNames(pod) {
		claim, _ := get[corev1.PersistentVolumeClaim](s.scan, ref{claims, pod.Namespace, name})
		if claim != nil && volumebinding.Holds(pod, claim) {
			return true
		}
	}
	return false
}
