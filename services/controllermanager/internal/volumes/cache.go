// Package volumes indexes PersistentVolumeClaims (PVCs) and PersistentVolumes, and updates both atomically.
package volumes

import (
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	offerIndex   = "volumes by claim, or by class if they have none"
	hostIndex    = "local volumes by host"
	copyIndex    = "local volumes by the hosts of all their copies"
	cloneIndex   = "claims by the claim that is their data source"
	restoreIndex = "claims without a volume, by the snapshot that is their data source"
	claimIndex   = "pods by claim"
	unboundIndex = "claims without a volume, by class"
)

// Cache is shared by the PVC and PersistentVolume controllers.
type Cache struct {
	Claims   *informer.Informer[*corev1.PersistentVolumeClaim]
	Volumes  *informer.Informer[*corev1.PersistentVolume]
	Classes  *informer.Informer[*storagev1.StorageClass]
	pods     *informer.Informer[*corev1.Pod]
	nodes    *informer.Informer[*corev1.Node]
	capacity *informer.Informer[*storagev1.CSIStorageCapacity]
}

// NewCache returns the cache with its indexes. Call it before the caches run.
func NewCache(caches *controller.Caches) Cache {
	c := Cache{
		Claims:   controller.Cache[*corev1.PersistentVolumeClaim](caches),
		Volumes:  controller.Cache[*corev1.PersistentVolume](caches),
		Classes:  controller.Cache[*storagev1.StorageClass](caches),
		pods:     controller.Cache[*corev1.Pod](caches),
		nodes:    controller.Cache[*corev1.Node](caches),
		capacity: controller.Cache[*storagev1.CSIStorageCapacity](caches),
	}
	c.Volumes.AddIndex(offerIndex, func(v *corev1.PersistentVolume) []string {
		// The phase does not matter: a volume populator hands a bound volume over to another PVC.
		if ref := v.Spec.ClaimRef; ref != nil {
			return []string{ref.Namespace + "/" + ref.Name}
		}
		return volumebinding.OfferedTo(v)
	})
	c.Volumes.AddIndex(hostIndex, func(v *corev1.PersistentVolume) []string { return nonEmpty(volumebinding.LocalHost(v)) })
	c.Volumes.AddIndex(copyIndex, volumebinding.LocalHosts)
	c.Claims.AddIndex(cloneIndex, func(claim *corev1.PersistentVolumeClaim) []string {
		return inNamespace(claim.Namespace, volumebinding.SourceClaim(claim))
	})
	c.Claims.AddIndex(restoreIndex, func(claim *corev1.PersistentVolumeClaim) []string {
		if claim.Spec.VolumeName != "" || claim.DeletionTimestamp != nil {
			return nil
		}
		return inNamespace(claim.Namespace, volumebinding.SourceSnapshot(claim))
	})
	c.nodes.AddIndex(hostIndex, func(n *corev1.Node) []string { return []string{access.HostLabel(n.Name)} })
	c.capacity.AddIndex(hostIndex, func(r *storagev1.CSIStorageCapacity) []string {
		if r.StorageClassName != volumebinding.LocalClass || r.NodeTopology == nil {
			return nil
		}
		return nonEmpty(r.NodeTopology.MatchLabels[corev1.LabelHostname])
	})
	c.pods.AddIndex(claimIndex, func(pod *corev1.Pod) []string {
		var keys []string
		for _, name := range volumebinding.ClaimNames(pod) {
			keys = append(keys, pod.Namespace+"/"+name)
		}
		return keys
	})
	c.Claims.AddIndex(unboundIndex, func(claim *corev1.PersistentVolumeClaim) []string {
		if volumebinding.Bound(claim) {
			return nil
		}
		return []string{volumebinding.ClaimClass(claim)}
	})
	return c
}

func nonEmpty(value string) []string {
	if value == "" {
		return nil
	}
	return []string{value}
}

func inNamespace(namespace, name string) []string {
	if name == "" {
		return nil
	}
	return []string{namespace + "/" + name}
}

// Clones returns the PVCs whose data source is the named PVC.
func (c Cache) Clones(namespace, claim string) []*corev1.PersistentVolumeClaim {
	return c.Claims.ByIndex(cloneIndex, namespace+"/"+claim)
}

// Awaiting returns the unbound PVCs whose data source is the named VolumeSnapshot.
func (c Cache) Awaiting(namespace, snapshot string) []*corev1.PersistentVolumeClaim {
	return c.Claims.ByIndex(restoreIndex, namespace+"/"+snapshot)
}

// Free returns the volumes that are candidates for an unbound PVC.
func (c Cache) Free(claim *corev1.PersistentVolumeClaim) []*corev1.PersistentVolume {
	return c.Volumes.ByIndexAny(offerIndex, volumebinding.Offers(claim)...)
}

// ReservedFor returns the volumes whose claimRef has the PVC's name.
func (c Cache) ReservedFor(claim *corev1.PersistentVolumeClaim) []*corev1.PersistentVolume {
	return c.Volumes.ByIndex(offerIndex, claim.Namespace+"/"+claim.Name)
}

// Unbound returns the PVCs without a volume that have one of the classes. The empty name stands for no class.
func (c Cache) Unbound(classes ...string) []*corev1.PersistentVolumeClaim {
	return c.Claims.ByIndexAny(unboundIndex, classes...)
}

// Users returns the pods that use a claim.
func (c Cache) Users(namespace, claim string) []*corev1.Pod {
	return c.pods.ByIndex(claimIndex, namespace+"/"+claim)
}

// On returns the volumes on the disk of a host.
func (c Cache) On(host string) []*corev1.PersistentVolume {
	return c.Volumes.ByIndex(hostIndex, host)
}

// HasHost reports whether any node has the host name.
func (c Cache) HasHost(host string) bool { return len(c.nodes.ByIndex(hostIndex, host)) > 0 }

// NodeOf returns the node that a host refers to, or nil.
func (c Cache) NodeOf(host string) *corev1.Node {
	return access.HostOwner(host, c.nodes.ByIndex(hostIndex, host))
}

// Available returns the unallocated capacity of a host's local storage. Standbys and the targets of moves
// count with their full size.
func (c Cache) Available(host string) int64 {
	allocated := int64(0)
	for _, v := range c.Volumes.ByIndex(copyIndex, host) {
		allocated += volumebinding.Size(v.Spec.Capacity)
	}
	var report *storagev1.CSIStorageCapacity
	for _, r := range c.capacity.ByIndex(hostIndex, host) {
		report = r
	}
	return volumebinding.LocalAvailable(report, allocated)
}

// Nodes returns the nodes on which local volumes can be provisioned. Each one's hostname label is its host.
func (c Cache) Nodes() []*corev1.Node {
	var out []*corev1.Node
	for _, n := range c.nodes.List() {
		owner := c.NodeOf(n.Labels[corev1.LabelHostname])
		if owner != nil && owner.Name == n.Name && !n.Spec.Unschedulable && nodestate.Ready(n) {
			out = append(out, n)
		}
	}
	return out
}

// DefaultClass returns the newest of the classes that are marked as default, as Kubernetes
// does; nil if none is.
func (c Cache) DefaultClass() *storagev1.StorageClass {
	var best *storagev1.StorageClass
	for _, class := range c.Classes.List() {
		if !volumebinding.IsDefault(class) {
			continue
		}
		if best == nil || best.CreationTimestamp.Before(&class.CreationTimestamp) ||
			(best.CreationTimestamp.Equal(&class.CreationTimestamp) && class.Name < best.Name) {
			best = class
		}
	}
	return best
}
