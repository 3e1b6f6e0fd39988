package auth

import (
	"iter"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/corefile"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The store's names of resources outside the core group.
const (
	resourceClaims    = "resourceclaims.resource.k8s.io"
	resourceSlices    = "resourceslices.resource.k8s.io"
	volumeAttachments = "volumeattachments.storage.k8s.io"
)

// graph determines which objects a node needs, from this member's local state.
type graph struct{ store *state.Store }

// NodeReads reports whether a pod that is bound to the node refers to the object, or the object to the node.
// It scans the pods of the namespace or, for a PersistentVolume and its Secrets, the pods of all namespaces.
func (g graph) NodeReads(node, resource, namespace, name string) bool {
	view := g.store.View()
	if resource == "configmaps" && namespace == corefile.Namespace && name == corefile.Name {
		return true // Every node serves DNS from it.
	}
	switch resource {
	case "secrets", "configmaps", "persistentvolumeclaims", "serviceaccounts", "pods", resourceClaims:
		for pod := range podsOn(view, node, namespace) {
			if (resource == "pods" && pod.Name == name) || (resource != "pods" && Refers(pod, resource, name)) {
				return true
			}
		}
		return (resource == "persistentvolumeclaims" && claimsFrom(view, node, namespace, name)) ||
			(resource == "secrets" && mountsWithSecret(view, node, namespace, name))
	case replicaSets, deployments, daemonSets, jobs:
		return controlsPodOn(view, node, resource, namespace, name)
	case volumeAttachments:
		return attachedTo(view, node, name)
	case resourceSlices:
		return sliceOf(view, node, name)
	case "persistentvolumes":
		return nodeMounts(view, node, name)
	case podCertificateRequests:
		return requestedBy(view, node, namespace, name)
	}
	return false
}

// podsOn yields the pods that are bound to a node, in a namespace or in all ("").
func podsOn(view state.View, node, namespace string) iter.Seq[*corev1.Pod] {
	want := "spec.nodeName=" + node // as the objects are indexed
	return func(yield func(*corev1.Pod) bool) {
		for e := range view.List("pods", namespace) {
			if !slices.Contains(e.Index(), want) {
				continue
			}
			var pod corev1.Pod
			// A pod that cannot be decoded refers to nothing.
			if pod.Unmarshal(e.Value()) == nil && !yield(&pod) {
				return
			}
		}
	}
}

// nodeMounts reports whether a pod on the node has a PVC that is bound to the volume. A node may also learn that
// the PVC's volume does not exist.
func nodeMounts(view state.View, node, volume string) bool {
	var pv corev1.PersistentVolume
	exists := stored(view, "persistentvolumes", "", volume, &pv)
	for pod := range podsOn(view, node, "") {
		for _, name := range References(pod, "persistentvolumeclaims") {
			if volumeOf(view, pod.Namespace, name) == volume && (!exists || boundTo(&pv, pod.Namespace, name)) {
				return true
			}
		}
	}
	return false
}

// boundTo reports whether a volume refers to a PVC. Only that proves the binding, because a PVC's author can name
// any volume.
func boundTo(pv *corev1.PersistentVolume, namespace, claim string) bool {
	ref := pv.Spec.ClaimRef
	return ref != nil && ref.Namespace == namespace && ref.Name == claim
}

// volumeOf returns the volume that a PVC is bound to.
func volumeOf(view state.View, namespace, name string) string {
	var claim corev1.PersistentVolumeClaim
	e, ok := view.Get(state.Key{Resource: "persistentvolumeclaims", Namespace: namespace, Name: name})
	if !ok || claim.Unmarshal(e.Value()) != nil {
		return ""
	}
	return claim.Spec.VolumeName
}

// claimsFrom reports whether a PVC is bound to a local volume of the node.
func claimsFrom(view state.View, node, namespace, name string) bool {
	volume := volumeOf(view, namespace, name)
	return volume != "" && isLocalVolume(view, node, volume)
}

// IsLocal reports whether a volume is available only on this node.
func (g graph) IsLocal(node, volume string) bool { return isLocalVolume(g.store.View(), node, volume) }

func isLocalVolume(view state.View, node, volume string) bool {
	e, ok := view.Get(state.Key{Resource: "persistentvolumes", Name: volume})
	host, own := enrollment.HostOf(view, node)
	return ok && own && slices.Contains(e.Index(), volumebinding.HostField+"="+host) // as the objects are indexed
}

// IsHost reports whether a host, as local volumes name it, refers to the node.
func (g graph) IsHost(node, host string) bool {
	own, ok := enrollment.HostOf(g.store.View(), node)
	return ok && own == host
}
