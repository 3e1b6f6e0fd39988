package core

import (
	"slices"
	"unique"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// owner is a ReplicaSet, StatefulSet or ReplicationController. The zero value is none. It is
// compared on every node for every pod, so it is a handle and not a string.
type owner = unique.Handle[types.UID]

func replicaOwner(pod *corev1.Pod) owner {
	ref := metav1.GetControllerOfNoCopy(pod)
	switch {
	case ref == nil:
	case ref.APIVersion == "apps/v1" && (ref.Kind == "ReplicaSet" || ref.Kind == "StatefulSet"),
		ref.APIVersion == "v1" && ref.Kind == "ReplicationController":
		return unique.Make(ref.UID)
	}
	return owner{}
}

// replicas are an owner's pods on one node that are not terminating.
type replicas struct {
	of   owner
	pods int
}

func (n *Node) replicasOf(o owner) int {
	for _, r := range n.replicas {
		if r.of == o {
			return r.pods
		}
	}
	return 0
}

func (n *Node) addReplicas(o owner, pods int) {
	i := slices.IndexFunc(n.replicas, func(r replicas) bool { return r.of == o })
	if i < 0 {
		i, n.replicas = len(n.replicas), append(n.replicas, replicas{of: o})
	}
	n.replicas[i].pods += pods
	if n.replicas[i].pods == 0 {
		n.replicas = slices.Delete(n.replicas, i, i+1)
	}
}
