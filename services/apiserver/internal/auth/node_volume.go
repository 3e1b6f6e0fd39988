package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
)

// Muster's nodes manage the volumes on their own disks, as a CSI driver would. Kubernetes gives its nodes
// none of these permissions.
//
// A node describes a volume's directory in these annotations.
const (
	pathAnnotation = "muster.io/path"
	sizeAnnotation = "muster.io/size-limit"
)

// nodeVolumes lets a node watch its local volumes, and update them as restrictedVolume allows.
func (a *Authorizer) nodeVolumes(r Request) (bool, string) {
	node := r.User.NodeName()
	switch r.Verb {
	case "list", "watch":
		if why := a.lacksHost(node); why != "" {
			return false, why
		}
		if r.Fields != nil {
			if host, ok := r.Fields.RequiresExactMatch(volumebinding.HostField); ok && host == access.HostLabel(node) {
				return true, ""
			}
		}
		return false, "can only list/watch persistentvolumes with " + volumebinding.HostField + " field selector"
	case "update", "patch":
		if r.Subresource == "" && a.graph.IsLocal(node, r.Name) {
			return true, ""
		}
		return false, unrelated(node)
	}
	if r.Verb == "get" && r.Subresource == "" && (a.graph.IsLocal(node, r.Name) || a.graph.MayHaveCopy(node, r.Name)) {
		return true, ""
	}
	return a.nodeGets(r)
}

// lacksHost returns why a node can have no local volumes, or "".
func (a *Authorizer) lacksHost(node string) string {
	if host := access.HostLabel(node); !a.graph.IsHost(node, host) {
		return fmt.Sprintf("local volumes on the host %q belong to the oldest Node whose name is shortened to that, which is not %q", host, node)
	}
	return ""
}

// restrictedVolume allows a node only to record where a volume's data is, that the data is complete, lost or
// deleted, how often it updates the standby, and that it runs without a lease.
func (a *Authorizer) restrictedVolume(node string, old, obj metav1.Object) string {
	was, _ := old.(*corev1.PersistentVolume)
	now, _ := obj.(*corev1.PersistentVolume)
	if was == nil || now == nil {
		return ""
	}
	// The request may have been authorized before a promotion. A former primary that could still disarm the
	// volume would lift its fence.
	if !a.graph.IsHost(node, volumebinding.LocalHost(was)) {
		return unrelated(node)
	}
	if slices.Contains(now.Finalizers, volumebinding.LocalData) && !slices.Contains(was.Finalizers, volumebinding.LocalData) {
		return fmt.Sprintf("node %q cannot add finalizers to a volume", node)
	}
	own := []string{pathAnnotation, sizeAnnotation, localvolume.AnnotationDisarmed, localvolume.AnnotationDataLost, localvolume.AnnotationLengthened}
	settable := strings.Join(own, ", ")
	if _, kept := now.Annotations[localvolume.AnnotationSource]; !kept {
		own = append(own, localvolume.AnnotationSource)
	}
	was, now = was.DeepCopy(), now.DeepCopy()
	for _, pv := range []*corev1.PersistentVolume{was, now} {
		pv.ResourceVersion, pv.ManagedFields = "", nil
		pv.Finalizers = slices.DeleteFunc(pv.Finalizers, func(f string) bool { return f == volumebinding.LocalData })
		maps.DeleteFunc(pv.Annotations, func(key, _ string) bool { return slices.Contains(own, key) })
	}
	if !equality.Semantic.DeepEqual(was, now) {
		return fmt.Sprintf("node %q can only set a volume's annotations %s, and remove its annotation %s and its finalizer %s",
			node, settable, localvolume.AnnotationSource, volumebinding.LocalData)
	}
	return ""
}

// nodeCapacity lets a node publish its own CSIStorageCapacity.
func (a *Authorizer) nodeCapacity(r Request) (bool, string) {
	switch {
	case !matches(nodeOwned, r.Verb):
		return false, "can only get, create, update, patch, or delete its CSIStorageCapacity"
	case r.Namespace != metav1.NamespaceSystem:
		return false, "can only access CSIStorageCapacities in the namespace " + metav1.NamespaceSystem
	case r.Verb != "create" && r.Name != volumebinding.CapacityName(r.User.NodeName()):
		return false, "can only access the CSIStorageCapacity " + volumebinding.CapacityName(r.User.NodeName())
	}
	return true, ""
}

// restrictedCapacity prevents a node from publishing capacity for other nodes.
func (a *Authorizer) restrictedCapacity(node string, obj metav1.Object) string {
	capacity, _ := obj.(*storagev1.CSIStorageCapacity)
	if capacity == nil {
		return ""
	}
	own := &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelHostname: access.HostLabel(node)}}
	if capacity.Name != volumebinding.CapacityName(node) || !equality.Semantic.DeepEqual(capacity.NodeTopology, own) {
		return fmt.Sprintf("node %q can only publish its own storage capacity, named %s", node, volumebinding.CapacityName(node))
	}
	return a.lacksHost(node)
}
