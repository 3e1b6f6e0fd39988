package diagnosis

import (
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/model/workload"
)

// workloadOf returns the top controller of a pod: the Deployment rather than its ReplicaSet, and the CronJob rather than
// its Job. A pod without a controller is its own workload.
func (s *scan) workloadOf(pod metav1.Object) ref {
	owner := metav1.GetControllerOfNoCopy(pod)
	if owner == nil || owner.Kind == nodes.name {
		return pods.of(pod)
	}
	controller := ownerRef(pod.GetNamespace(), owner)
	if controller.kind != replicaSets && controller.kind != jobs {
		return controller
	}
	found := lookUp(s, controller)
	if found == nil {
		return conventionalWorkload(pod, controller)
	}
	parent := metav1.GetControllerOfNoCopy(found)
	if parent == nil || (controller.kind == jobs && parent.Kind != cronJobs.name) {
		return controller
	}
	return ownerRef(pod.GetNamespace(), parent)
}

// conventionalWorkload is for a pod whose controller was deleted, or is hidden from the caller.
func conventionalWorkload(pod metav1.Object, controller ref) ref {
	kindName, name := workload.Of(pod)
	for _, k := range []kind{deployments, cronJobs, argoRollouts} {
		if k.name == kindName {
			return ref{k, controller.namespace, name}
		}
	}
	return controller
}

func ownerRef(namespace string, owner *metav1.OwnerReference) ref {
	resource, _ := apimeta.UnsafeGuessKindToResource(schema.FromAPIVersionAndKind(owner.APIVersion, owner.Kind))
	return ref{kind{owner.Kind, resource.GroupResource().String()}, namespace, owner.Name}
}
