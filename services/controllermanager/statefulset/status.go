package statefulset

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/podstate"
)

// available reports whether the pod is running and has been ready for minReadySeconds.
func (d *decision) available(pod *corev1.Pod) bool {
	available, wait := podstate.Available(pod, d.Set.Spec.MinReadySeconds, d.Now)
	d.requeueAfter(wait)
	return available && running(pod) && pod.DeletionTimestamp == nil
}

func running(pod *corev1.Pod) bool { return pod.Status.Phase == corev1.PodRunning }

// status counts the pods. Terminating pods count as replicas and may be ready, but belong to no revision.
func (d *decision) status(l limits) appsv1.StatefulSetStatus {
	s := appsv1.StatefulSetStatus{
		ObservedGeneration: d.Set.Generation,
		CollisionCount:     d.Set.Status.CollisionCount,
		Conditions:         d.Set.Status.Conditions,
		CurrentRevision:    d.Current.Name,
		UpdateRevision:     d.Update.Name,
	}
	// Kubernetes reports 0 too. Waiting for a new generation keeps an upgrade from writing to every StatefulSet.
	if s.CollisionCount == nil && d.Set.Status.ObservedGeneration != d.Set.Generation {
		s.CollisionCount = new(int32)
	}
	for _, pod := range d.Pods {
		s.Replicas++
		if running(pod) && podstate.Ready(pod) {
			s.ReadyReplicas++
			available, wait := podstate.Available(pod, d.Set.Spec.MinReadySeconds, d.Now)
			d.requeueAfter(wait)
			if available {
				s.AvailableReplicas++
			}
		}
		if pod.DeletionTimestamp != nil {
			continue
		}
		if revisionOf(pod) == d.Current.Name {
			s.CurrentReplicas++
		}
		if revisionOf(pod) == d.Update.Name {
			s.UpdatedReplicas++
		}
	}
	if d.Rollout.Withheld() {
		d.withhold(&s, l)
		return s
	}
	// The update is complete when all pods are ready.
	if n := ptr.Deref(d.Set.Spec.Replicas, 1); s.Replicas == n && s.UpdatedReplicas == n && s.ReadyReplicas == n {
		s.CurrentRevision = s.UpdateRevision
		s.CurrentReplicas = s.UpdatedReplicas
	}
	return s
}
