package attachdetach

import (
	"slices"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/storage/ephemeral"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
	"github.com/musterhq/muster/services/controllermanager/podgc"
)

const (
	nodeIndex   = "node"
	volumeIndex = "CSI volume"
)

// cache has the indexes that keep the work for one node independent of the cluster's size.
type cache struct {
	volumes.Cache
	pods        lookup.ByNode
	nodes       *informer.Informer[*corev1.Node]
	drivers     *informer.Informer[*storagev1.CSIDriver]
	attachments *informer.Informer[*storagev1.VolumeAttachment]
	locks       *informer.Informer[*coordinationv1.Lease]
	quarantine  *podgc.Quarantine
}

func lockSelection() controller.Selection {
	return controller.Selection{Namespace: metav1.NamespaceSystem, LabelSelector: lockLabel}
}

func newCache(caches *controller.Caches) cache {
	c := cache{
		Cache: volumes.NewCache(caches), pods: lookup.Nodes(caches), nodes: controller.Cache[*corev1.Node](caches),
		drivers: controller.Cache[*storagev1.CSIDriver](caches), attachments: controller.Cache[*storagev1.VolumeAttachment](caches),
		locks: controller.SelectedCache[*coordinationv1.Lease](caches, lockSelection()),
	}
	c.quarantine = podgc.NewQuarantine(c.nodes)
	c.pods.AddIndex(volumeIndex, func(pod *corev1.Pod) (ids []string) {
		for _, v := range inline(pod) {
			ids = append(ids, string(v.ID()))
		}
		return ids
	})
	c.Volumes.AddIndex(volumeIndex, func(pv *corev1.PersistentVolume) []string {
		if v, ok := persistent(pv); ok {
			return []string{string(v.ID())}
		}
		return nil
	})
	c.attachments.AddIndex(nodeIndex, func(a *storagev1.VolumeAttachment) []string { return []string{a.Spec.NodeName} })
	c.attachments.AddIndex(volumeIndex, func(a *storagev1.VolumeAttachment) []string {
		// An ID has slashes, so it is not the name of a PersistentVolume.
		return []string{a.Annotations[volumeAnnotation], ptr.Deref(a.Spec.Source.PersistentVolumeName, "")}
	})
	c.locks.AddIndex(nodeIndex, func(lock *coordinationv1.Lease) []string { return []string{holder(lock)} })
	return c
}

func holder(lock *coordinationv1.Lease) string { return ptr.Deref(lock.Spec.HolderIdentity, "") }

func (c cache) observe(name string) Observed {
	o := Observed{Attachments: map[corev1.UniqueVolumeName]*storagev1.VolumeAttachment{}, Now: time.Now()}
	o.Node, _ = c.nodes.Get("", name)
	o.Holders = func(v Volume) *Holders { return c.holders(v, name) }
	for _, attachment := range c.attachments.ByIndex(nodeIndex, name) {
		if id := c.identify(attachment); id != "" {
			o.Attachments[id] = attachment
		}
	}
	if o.Node == nil && len(o.Attachments) > 0 {
		o.Quarantine = c.quarantine.Left(name)
	}
	position := map[corev1.UniqueVolumeName]int{}
	for _, pod := range c.pods.On(name) {
		for _, v := range c.needs(pod) {
			i, ok := position[v.ID()]
			if !ok {
				i, position[v.ID()] = len(o.Wanted), len(o.Wanted)
				o.Wanted = append(o.Wanted, Wanted{Volume: v})
			}
			if w := &o.Wanted[i]; !slices.Contains(w.Pods, pod) {
				w.Pods = append(w.Pods, pod)
			}
		}
	}
	return o
}

// needs returns the volumes that must be attached for a pod. A driver without a CSIDriver requires attachment.
func (c cache) needs(pod *corev1.Pod) []Volume {
	if podstate.Stopped(pod) {
		return nil
	}
	needed := inline(pod)
	for i := range pod.Spec.Volumes {
		if v, ok := c.claimed(pod, &pod.Spec.Volumes[i]); ok {
			needed = append(needed, v)
		}
	}
	return slices.DeleteFunc(needed, func(v Volume) bool {
		driver, ok := c.drivers.Get("", v.Spec.CSI.Driver)
		return ok && !ptr.Deref(driver.Spec.AttachRequired, true)
	})
}

// claimed returns the CSI volume that is bound to the PVC of a pod's volume. Both sides of the binding must
// agree, because a PVC can name any PersistentVolume.
func (c cache) claimed(pod *corev1.Pod, source *corev1.Volume) (Volume, bool) {
	name, _ := volumebinding.ClaimName(pod, source)
	claim, ok := c.Claims.Get(pod.Namespace, name)
	if !ok || !volumebinding.Bound(claim) || (source.Ephemeral != nil && ephemeral.VolumeIsForPod(pod, claim) != nil) {
		return Volume{}, false
	}
	pv, ok := c.Volumes.Get("", claim.Spec.VolumeName)
	if !ok || pv.Spec.ClaimRef == nil || pv.Spec.ClaimRef.UID != claim.UID {
		return Volume{}, false
	}
	return persistent(pv)
}

// identify returns the ID of an attachment's volume, or "" if the controller must leave the attachment alone.
// The controller adopts an attachment that a client created under kubelet's name, for example from a backup.
func (c cache) identify(a *storagev1.VolumeAttachment) corev1.UniqueVolumeName {
	if id := a.Annotations[volumeAnnotation]; id != "" {
		return corev1.UniqueVolumeName(id)
	}
	if pv, ok := c.Volumes.Get("", ptr.Deref(a.Spec.Source.PersistentVolumeName, "")); ok {
		if v, ok := persistent(pv); ok && v.attachmentName(a.Spec.NodeName) == a.Name {
			return v.ID()
		}
	}
	return ""
}

// holders implements Observed.Holders for a node.
func (c cache) holders(v Volume, node string) *Holders {
	var nodes []string
	if lock, ok := c.locks.Get(metav1.NamespaceSystem, v.lockName()); ok && holder(lock) != node {
		nodes = append(nodes, holder(lock))
	}
	// Attachments have no lock if they were adopted, or if the access modes have changed.
	for _, a := range c.attachments.ByIndexAny(volumeIndex, string(v.ID()), v.Name) {
		if a.Spec.NodeName != node && c.identify(a) == v.ID() {
			nodes = append(nodes, a.Spec.NodeName)
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	h := &Holders{Pods: slices.DeleteFunc(c.users(string(v.ID())), func(pod *corev1.Pod) bool {
		return podstate.Stopped(pod) || !slices.Contains(nodes, pod.Spec.NodeName)
	})}
	for _, name := range nodes {
		if other, ok := c.nodes.Get("", name); ok {
			h.Nodes = append(h.Nodes, other)
		}
	}
	return h
}

// users returns the pods that refer to the volume with the ID.
func (c cache) users(id string) []*corev1.Pod {
	pods := c.pods.ByIndex(volumeIndex, id)
	for _, pv := range c.Volumes.ByIndex(volumeIndex, id) {
		pods = append(pods, c.usersOf(pv)...)
	}
	return pods
}

func (c cache) usersOf(pv *corev1.PersistentVolume) []*corev1.Pod {
	if ref := pv.Spec.ClaimRef; ref != nil {
		return c.Users(ref.Namespace, ref.Name)
	}
	return nil
}
