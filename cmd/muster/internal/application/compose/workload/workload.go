// Package workload reads the pods, the containers and the rollout of a project's Deployment, DaemonSet, Job or CronJob.
package workload

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// Service is one service of a workload.
type Service struct {
	Name      string                 `json:"name"`
	Container string                 `json:"container"`
	DependsOn []translate.Dependency `json:"dependsOn,omitempty"`
	// Retries is true if Docker would restart the service after a failure.
	Retries bool `json:"retries,omitempty"`
}

// Template returns nil for an object that is not a workload.
func Template(o sdk.Object) *corev1.PodTemplateSpec {
	switch w := o.(type) {
	case *appsv1.Deployment:
		return &w.Spec.Template
	case *appsv1.DaemonSet:
		return &w.Spec.Template
	case *batchv1.Job:
		return &w.Spec.Template
	case *batchv1.CronJob:
		return &w.Spec.JobTemplate.Spec.Template
	}
	return nil
}

// IsScheduled reports whether a workload is a CronJob.
func IsScheduled(w sdk.Object) bool { return watched.KeyOf(w).Kind == "CronJob" }

// Pods returns a workload's pods, oldest first.
func Pods(s watched.Snapshot, w sdk.Object) []*corev1.Pod {
	pods := slices.DeleteFunc(watched.All[*corev1.Pod](s), func(pod *corev1.Pod) bool { return !controls(s, w, pod) })
	slices.SortStableFunc(pods, func(a, b *corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	return pods
}

// LatestPods is Pods without the completed pods of earlier runs, which stay while the present run fails.
func LatestPods(s watched.Snapshot, w sdk.Object) []*corev1.Pod {
	current := ProgressOf(s, w).Current
	return slices.DeleteFunc(Pods(s, w), func(pod *corev1.Pod) bool {
		return len(current) > 0 && podstate.KeptCompleted(pod) && !slices.Contains(current, pod)
	})
}

// Replicas is LatestPods without the pods that others have replaced.
func Replicas(s watched.Snapshot, w sdk.Object) []*corev1.Pod {
	pods := LatestPods(s, w)
	if watched.KeyOf(w).Kind == "Job" || !slices.ContainsFunc(pods, podstate.Replica) {
		return pods
	}
	return slices.DeleteFunc(pods, func(pod *corev1.Pod) bool { return !podstate.Replica(pod) })
}

// controls reports whether a workload controls a pod, directly or through a ReplicaSet or a Job.
func controls(s watched.Snapshot, w sdk.Object, pod *corev1.Pod) bool {
	owner := metav1.GetControllerOfNoCopy(pod)
	if owner == nil || owner.UID == w.GetUID() {
		return owner != nil
	}
	if parent := s[watched.Key{Kind: owner.Kind, Name: owner.Name}]; parent != nil && parent.GetUID() == owner.UID {
		return metav1.IsControlledBy(parent, w)
	}
	deployment, isDeployment := w.(*appsv1.Deployment)
	if !isDeployment || owner.Kind != "ReplicaSet" {
		return false
	}
	// Each kind has a separate watch, so a snapshot can have a pod without its ReplicaSet.
	selector, err := metav1.LabelSelectorAsSelector(deployment.Spec.Selector)
	return err == nil && selector.Matches(labels.Set(pod.Labels))
}

// Terminating reports whether a pod is being deleted.
func Terminating(pod *corev1.Pod) bool { return pod.DeletionTimestamp != nil }

// ServiceLabel returns the label that a service's objects share, or "" for an object of the whole project.
func ServiceLabel(o metav1.Object) string { return o.GetLabels()[translate.LabelService] }
