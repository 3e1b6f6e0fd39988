package storage

import (
	"maps"
	"math"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/csimigration"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// csiVolume identifies a volume of a CSI driver. A PVC stands in for a volume that is yet to be provisioned.
type csiVolume struct {
	driver, handle string
	claim          key
}

// use is a pod's reference to a PVC or to an in-tree disk.
type use struct {
	claim key
	disk  csiVolume
	// exclusive is true for a disk that no other pod on the node may use, and reader for a GCE disk that
	// other readers may share.
	exclusive, reader bool
}

// isDisk reports whether a volume is an in-tree disk that counts for its CSI driver's attach limit.
func isDisk(v *corev1.Volume) bool {
	return v.AWSElasticBlockStore != nil || v.GCEPersistentDisk != nil || v.AzureDisk != nil || v.Cinder != nil || v.PortworxVolume != nil
}

func useOf(pod *corev1.Pod, v *corev1.Volume) (use, bool) {
	if name, ok := volumebinding.ClaimName(pod, v); ok {
		return use{claim: key{Namespace: pod.Namespace, Name: name}}, true
	}
	if !isDisk(v) {
		return use{}, false
	}
	pv, err := csimigration.InlineVolume(v, pod.Namespace)
	if err != nil || pv == nil {
		return use{}, false // The agent reports the error.
	}
	gce := v.GCEPersistentDisk
	return use{disk: idOf(pv), exclusive: v.AWSElasticBlockStore != nil || (gce != nil && !gce.ReadOnly), reader: gce != nil && gce.ReadOnly}, true
}

// idOf returns the zero value for a volume that is nil or has no CSI source.
func idOf(pv *corev1.PersistentVolume) csiVolume {
	if pv == nil || pv.Spec.CSI == nil {
		return csiVolume{}
	}
	return csiVolume{driver: pv.Spec.CSI.Driver, handle: pv.Spec.CSI.VolumeHandle}
}

// volume returns a PersistentVolume, translated if it is of an in-tree type, or nil.
func (b *Cache) volume(name string) *corev1.PersistentVolume {
	if pv, ok := b.translated[name]; ok {
		return pv
	}
	return b.volumes[name]
}

// volumeOf returns the CSI volume behind a use, or the zero value.
func (b *Cache) volumeOf(u use) csiVolume {
	claim, ok := b.claims[u.claim]
	if !ok {
		return u.disk
	}
	if pv := b.volume(claim.Spec.VolumeName); pv != nil {
		return idOf(pv)
	}
	if class, ok := b.classes[volumebinding.ClaimClass(claim)]; ok {
		return csiVolume{driver: csimigration.Driver(class.Provisioner), claim: u.claim}
	}
	return csiVolume{}
}

// SetCSINode records a CSINode change.
func (b *Cache) SetCSINode(old, now *storagev1.CSINode) { set(b.csiNodes, old, now) }

// SetAttachment records a VolumeAttachment change.
func (b *Cache) SetAttachment(old, now *storagev1.VolumeAttachment) {
	if old != nil {
		delete(b.attachments[old.Spec.NodeName], old.Name)
		if len(b.attachments[old.Spec.NodeName]) == 0 {
			delete(b.attachments, old.Spec.NodeName)
		}
	}
	if now != nil {
		if b.attachments[now.Spec.NodeName] == nil {
			b.attachments[now.Spec.NodeName] = map[string]*storagev1.VolumeAttachment{}
		}
		b.attachments[now.Spec.NodeName][now.Name] = now
	}
}

func (b *Cache) attachedVolume(a *storagev1.VolumeAttachment) csiVolume {
	if spec := a.Spec.Source.InlineVolumeSpec; spec != nil && spec.CSI != nil {
		return csiVolume{driver: spec.CSI.Driver, handle: spec.CSI.VolumeHandle}
	}
	return idOf(b.volume(ptr.Deref(a.Spec.Source.PersistentVolumeName, "")))
}

// limit returns how many volumes a driver can attach to a node, and whether it is registered there.
func (b *Cache) limit(node, driver string) (limit int, registered bool) {
	limit = math.MaxInt
	if n, ok := b.csiNodes[node]; ok {
		for i := range n.Spec.Drivers {
			if d := &n.Spec.Drivers[i]; d.Name == driver {
				if d.Allocatable != nil && d.Allocatable.Count != nil {
					limit = int(*d.Allocatable.Count)
				}
				return limit, true
			}
		}
	}
	return limit, false
}

// missingDriver returns a driver of the pod's volumes that must be registered on the node but is not, or "".
func (c *Claims) missingDriver(node string) string {
	for _, v := range c.csi {
		if d := c.volumeCache.drivers[v.driver]; d != nil && ptr.Deref(d.Spec.PreventPodSchedulingIfMissing, false) {
			if _, registered := c.volumeCache.limit(node, v.driver); !registered {
				return v.driver
			}
		}
	}
	return ""
}

// usesOn returns the uses of the node's pods, as changed by Move.
func (c *Claims) usesOn(node string) map[use]int {
	uses := c.volumeCache.uses[node]
	if len(c.moved[node]) == 0 {
		return uses
	}
	out := make(map[use]int, len(uses))
	maps.Copy(out, uses)
	for u, n := range c.moved[node] {
		out[u] += n
		if out[u] <= 0 {
			delete(out, u)
		}
	}
	return out
}

// diskConflict reports whether a pod on the node uses one of the in-tree disks in a way that excludes this pod.
func (c *Claims) diskConflict(node string) bool {
	return slices.ContainsFunc(c.disks, func(u use) bool {
		uses := c.usesOn(node)
		return uses[use{disk: u.disk, exclusive: true}] > 0 || (u.exclusive && uses[use{disk: u.disk, reader: true}] > 0)
	})
}

// exceededLimit returns a driver whose attach limit the pod would exceed on the node, or "", and that limit.
// A VolumeAttachment counts even without a pod, because the volume is attached until it is deleted.
func (c *Claims) exceededLimit(node string) (driver string, limit int) {
	b := c.volumeCache
	var present map[csiVolume]bool
	for _, v := range c.csi {
		limit, _ := b.limit(node, v.driver)
		if limit == math.MaxInt || len(b.uses[node])+len(c.moved[node])+len(b.attachments[node])+len(c.csi) <= limit {
			continue
		}
		if present == nil {
			present = map[csiVolume]bool{}
			for u := range c.usesOn(node) {
				present[b.volumeOf(u)] = true
			}
			for _, a := range b.attachments[node] {
				present[b.attachedVolume(a)] = true
			}
		}
		if present[v] {
			continue
		}
		present[v] = true
		count := 0
		for other := range present {
			if other.driver == v.driver {
				count++
			}
		}
		if count > limit {
			return v.driver, limit
		}
	}
	return "", 0
}
