package predecessor

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/stopfirst"
)

// membership reports whether a pod belongs to a workload.
type membership func(*corev1.Pod) bool

// stopFirstWorkload returns the members of the pod's workload, or nil if the workload does not stop first. Membership
// follows the selector, so that it includes the pods of other revisions, and of a workload that was deleted and
// created again.
func stopFirstWorkload(ctx context.Context, api API, pod *corev1.Pod) (membership, error) {
	owner := metav1.GetControllerOfNoCopy(pod)
	if owner == nil {
		return nil, nil
	}
	if owner.Kind == "StatefulSet" { // Each pod replaces only the pod with its name.
		return func(other *corev1.Pod) bool { return other.Name == pod.Name }, nil
	}
	workload, err := topController(ctx, api, pod.Namespace, owner)
	if apierrors.IsForbidden(err) || apierrors.IsNotFound(err) {
		// The workload was deleted, or the node may not read it. A needless wait is better than a second writer.
		return func(*corev1.Pod) bool { return true }, nil
	}
	if err != nil {
		return nil, fmt.Errorf("get the workload of %s %s: %w", owner.Kind, owner.Name, err)
	}
	if job, ok := workload.(*batchv1.Job); ok {
		return membersOfJob(job), nil
	}
	given := stopFirstSelector(workload)
	if given == nil {
		return nil, nil
	}
	selector, err := metav1.LabelSelectorAsSelector(given)
	if err != nil {
		return nil, fmt.Errorf("read the selector of %s: %w", workload.GetName(), err)
	}
	return func(other *corev1.Pod) bool { return selector.Matches(labels.Set(other.Labels)) }, nil
}

// membersOfJob ignores the selector, which has the UID of one Job. A Job replaces a deleted Job of the same name, and a
// CronJob's run replaces the previous run. That run's Job is gone and its pods do not name the CronJob, so any Job counts.
func membersOfJob(job *batchv1.Job) membership {
	if !stopfirst.Job(job) {
		return nil
	}
	parent := metav1.GetControllerOfNoCopy(job)
	scheduled := parent != nil && parent.Kind == "CronJob"
	return func(other *corev1.Pod) bool {
		ref := metav1.GetControllerOfNoCopy(other)
		return ref != nil && ref.Kind == "Job" && (scheduled || ref.Name == job.Name)
	}
}

// topController returns the pod's controller, or the controller of its ReplicaSet.
func topController(ctx context.Context, api API, namespace string, owner *metav1.OwnerReference) (metav1.Object, error) {
	controller, err := api.Controller(ctx, namespace, owner)
	if err != nil {
		return nil, err
	}
	if set, ok := controller.(*appsv1.ReplicaSet); ok {
		if parent := metav1.GetControllerOfNoCopy(set); parent != nil {
			return api.Controller(ctx, namespace, parent)
		}
	}
	return controller, nil
}

// workloadDeleted reports whether a controller above the pod was deleted. The same workload, or a workload with another
// name, can create a new pod before the garbage collector has deleted this pod.
func workloadDeleted(ctx context.Context, api API, pod *corev1.Pod) (bool, error) {
	owner := metav1.GetControllerOfNoCopy(pod)
	for depth := 0; depth < 2 && owner != nil; depth++ { // A ReplicaSet, and its Deployment.
		controller, err := api.Controller(ctx, pod.Namespace, owner)
		switch {
		case apierrors.IsNotFound(err):
			return true, nil
		case apierrors.IsForbidden(err):
			return false, nil
		case err != nil, controller == nil:
			return false, err
		case controller.GetUID() != owner.UID, controller.GetDeletionTimestamp() != nil:
			return true, nil
		}
		owner = metav1.GetControllerOfNoCopy(controller)
	}
	return false, nil
}

// inOtherStatefulSet reports whether a StatefulSet controls only the other pod. A node may not read StatefulSets, so it
// must assume that this one was deleted.
func inOtherStatefulSet(pod, other *corev1.Pod) bool {
	owner := metav1.GetControllerOfNoCopy(other)
	return owner.Kind == "StatefulSet" && owner.UID != metav1.GetControllerOfNoCopy(pod).UID
}

// hasSameCreator reports whether the ReplicaSet of a pod has also created another pod.
func hasSameCreator(pod, other *corev1.Pod) bool {
	return metav1.GetControllerOfNoCopy(pod).Kind == "ReplicaSet" && other.GenerateName == pod.GenerateName
}

func stopFirstSelector(workload metav1.Object) *metav1.LabelSelector {
	switch w := workload.(type) {
	case *appsv1.Deployment:
		if stopfirst.Deployment(w) {
			return w.Spec.Selector
		}
	case *appsv1.ReplicaSet:
		if stopfirst.ReplicaSet(w) {
			return w.Spec.Selector
		}
	case *appsv1.DaemonSet:
		if stopfirst.DaemonSet(w) {
			return w.Spec.Selector
		}
	}
	return nil
}
