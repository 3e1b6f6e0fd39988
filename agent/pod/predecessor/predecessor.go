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
		switch precedes, err := n.precedes(ctx, api, pod, includes); {
		case err != nil:
			return "", err
		case precedes:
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

// precedes reports whether the pod takes the neighbor's place. includes has the members of the pod's workload.
func (n Neighbor) precedes(ctx context.Context, api API, pod *corev1.Pod, includes membership) (bool, error) {
	if n.Pod == nil {
		return true, nil
	}
	// The workload is read first, because a node may read it only while the neighbor exists.
	deleted, err := workloadDeleted(ctx, api, n.Pod)
	if deleted || err != nil {
		return deleted, err
	}
	other, leaving, err := n.current(ctx, api)
	if err != nil {
		return false, err
	}
	if metav1.GetControllerOfNoCopy(other) == nil {
		// A ReplicaSet releases and replaces a pod whose labels no longer match, and that pod keeps running.
		return leaving || (hasSameCreator(pod, other) && !includes(other)), nil
	}
	return leaving && (includes(other) || inOtherStatefulSet(pod, other)), nil
}

// current returns the neighbor's latest version, and whether it no longer counts as a replica. After a node has returned,
// its cache can receive a new pod before the deletion of the old pod, so only the servers can say that a neighbor stays.
func (n Neighbor) current(ctx context.Context, api API) (pod *corev1.Pod, leaving bool, err error) {
	if n.Gone || !podstate.Active(n.Pod) {
		return n.Pod, true, nil
	}
	stored, err := api.Pod(ctx, n.Pod.Namespace, n.Name)
	switch {
	case apierrors.IsNotFound(err), err == nil && stored.UID != n.Pod.UID:
		return n.Pod, true, nil
	case err != nil:
		return nil, false, err
	}
	return stored, !podstate.Active(stored), nil
}
