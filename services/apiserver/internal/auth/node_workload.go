package auth

import (
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The store's names of the workloads that a node may get. The agent reads their strategy, to decide whether a pod
// waits for its predecessor.
const (
	replicaSets = "replicasets.apps"
	deployments = "deployments.apps"
	daemonSets  = "daemonsets.apps"
	jobs        = "jobs.batch"
)

// controlsPodOn reports whether a workload controls a pod on the node, directly or through a ReplicaSet.
func controlsPodOn(view state.View, node, resource, namespace, name string) bool {
	for pod := range podsOn(view, node, namespace) {
		owner := metav1.GetControllerOfNoCopy(pod)
		if resource == deployments && resourceOf(owner) == replicaSets {
			var set appsv1.ReplicaSet
			if stored(view, replicaSets, namespace, owner.Name, &set) {
				owner = metav1.GetControllerOfNoCopy(&set)
			}
		}
		if resourceOf(owner) == resource && owner.Name == name {
			return true
		}
	}
	return false
}

// resourceOf returns the resource of a workload that a node may get, and otherwise "".
func resourceOf(owner *metav1.OwnerReference) string {
	if owner == nil {
		return ""
	}
	switch owner.APIVersion + " " + owner.Kind {
	case "apps/v1 ReplicaSet":
		return replicaSets
	case "apps/v1 Deployment":
		return deployments
	case "apps/v1 DaemonSet":
		return daemonSets
	case "batch/v1 Job":
		return jobs
	}
	return ""
}
