// Package predecessor finds the pod that must stop before a new pod starts, so that their data has one writer.
package predecessor

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/podstate"
)

// API reads from the servers, not from a cache. A missing object is a Kubernetes NotFound error.
type API interface {
	Pod(ctx context.Context, namespace, name string) (*corev1.Pod, error)
	// Controller returns a ReplicaSet, Deployment, DaemonSet or Job, and nil for any other kind.
	Controller(ctx context.Context, namespace string, ref *metav1.OwnerReference) (metav1.Object, error)
}

// Neighbor is another pod of the namespace on this node, which runs containers or may still start some.
type Neighbor struct {
	Name string
	// Pod is nil if the pod was deleted before this agent started. Such a pod may write to any data, for any workload.
	Pod *corev1.Pod
	// Gone is true if the pod is no longer in the API.
	Gone bool
}

// Find returns the name of a neighbor that the pod replaces and that can write to the pod's data, or "". It calls the
// API only if a neighbor can write to that data.
func Find(ctx context.Context, api API, pod *corev1.Pod, neighbors []Neighbor) (string, error) {
	data := poddata.Of(&pod.Spec)
	writers := slices.DeleteFunc(slices.Clone(neighbors), func(n Neighbor) bool { return !n.writes(data) })
	if len(writers) == 0 {
		return "", nil
	}
	// Two pods have one name after a forced deletion, as in a StatefulSet.
	if slices.ContainsFunc(writers, func(n Neighbor) bool { return n.Name == pod.Name }) {
		return pod.Name, nil
	}
	includes, err := stopFirstWorkload(ctx, api, pod)
	if includes == nil {
		return "", err
	}
	for _, n := range writers {
		if n.Pod != nil && !includes(n.Pod) {
			continue
		}
		switch leaving, err := n.leaving(ctx, api); {
		case err != nil:
			return "", err
		case leaving:
			return n.Name, nil
		}
	}
	return "", nil
}

func (n Neighbor) writes(data []poddata.Location) bool {
	if n.Pod == nil {
		return len(data) > 0
	}
	return slices.ContainsFunc(poddata.Of(&n.Pod.Spec), func(l poddata.Location) bool {
		return l.Writable && slices.ContainsFunc(data, l.Overlaps)
	})
}

// leaving reports whether the neighbor no longer counts as a replica. After a node has returned, its cache can receive
// a new pod before the deletion of the old pod, so only the servers can say that a neighbor stays.
func (n Neighbor) leaving(ctx context.Context, api API) (bool, error) {
	if n.Gone || n.Pod == nil || !podstate.Active(n.Pod) {
		return true, nil
	}
	stored, err := api.Pod(ctx, n.Pod.Namespace, n.Name)
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	return stored.UID != n.Pod.UID || !podstate.Active(stored), nil
}
