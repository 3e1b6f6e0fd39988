// Package storage implements volume binding for the scheduler. It matches a pod's PersistentVolumeClaims
// (PVCs) with bound, available or newly provisioned volumes on a node. Like core, it is pure.
package storage

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/csimigration"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
)

// key is a claim's namespace and name.
type key = types.NamespacedName

func keyOf(claim *corev1.PersistentVolumeClaim) key {
	return key{Namespace: claim.Namespace, Name: claim.Name}
}

// Cache holds the observed PVCs, volumes and StorageClasses, overlaid with assumed bindings, so that no
// volume or capacity is allocated twice. It is not safe for concurrent use, and modifies no object.
type Cache struct {
	claims  map[key]*corev1.PersistentVolumeClaim
	volumes map[string]*corev1.PersistentVolume
	// free holds the unbound volumes, by volumebinding.OfferedTo key and name.
	free map[string]map[string]*corev1.PersistentVolume
	// allocated is the total size of each node's local volumes and standbys, by hostname.
	allocated map[string]int64
	// hosts has the nodes by the hostname label of their names.
	hosts   map[string][]*corev1.Node
	classes map[string]*storagev1.StorageClass
	drivers map[string]*storagev1.CSIDriver
	reports reports
	users   map[key]int // the number of assigned pods that use each PVC
	// usedOn counts those pods by node.
	usedOn  map[key]map[string]int
	assumed map[types.UID][]Binding
	pending map[key]types.UID // PVCs being bound, and for which pod
	// rejected counts, by unbound PVC and node, how often the provisioner gave up.
	rejected map[key]map[string]int

	translated  map[string]*corev1.PersistentVolume // the CSI form of in-tree volumes
	csiNodes    map[string]*storagev1.CSINode
	attachments map[string]map[string]*storagev1.VolumeAttachment // by node and name
	uses        map[string]map[use]int                            // of the assigned pods, by node
}

// NewCache returns an empty cache.
func NewCache() *Cache {
	return &Cache{
		claims: map[key]*corev1.PersistentVolumeClaim{}, volumes: map[string]*corev1.PersistentVolume{},
		free: map[string]map[string]*corev1.PersistentVolume{}, allocated: map[string]int64{}, hosts: map[string][]*corev1.Node{},
		classes: map[string]*storagev1.StorageClass{}, drivers: map[string]*storagev1.CSIDriver{}, reports: newReports(),
		users: map[key]int{}, usedOn: map[key]map[string]int{}, assumed: map[types.UID][]Binding{}, pending: map[key]types.UID{},
		rejected: map[key]map[string]int{}, translated: map[string]*corev1.PersistentVolume{}, csiNodes: map[string]*storagev1.CSINode{},
		attachments: map[string]map[string]*storagev1.VolumeAttachment{}, uses: map[string]map[use]int{},
	}
}

// SetClaim records a PVC change. As for the other kinds, now is nil after a deletion.
func (b *Cache) SetClaim(old, now *corev1.PersistentVolumeClaim) {
	if now == nil {
		delete(b.claims, keyOf(old))
		delete(b.rejected, keyOf(old))
		return
	}
	b.claims[keyOf(now)] = now
	if now.Spec.VolumeName != "" {
		delete(b.rejected, keyOf(now))
	} else if old != nil && volumebinding.HasSelectedNode(old) && !volumebinding.HasSelectedNode(now) {
		tally(b.rejected, keyOf(now), old.Annotations[volumebinding.AnnotationSelectedNode], 1)
	}
}

// SetVolume records a PersistentVolume change.
func (b *Cache) SetVolume(old, now *corev1.PersistentVolume) {
	if now == nil {
		b.put(old.Name, nil)
		return
	}
	b.put(now.Name, now)
}

// put stores a volume, or removes it if volume is nil.
func (b *Cache) put(name string, volume *corev1.PersistentVolume) {
	if old := b.volumes[name]; old != nil {
		delete(b.volumes, name)
		delete(b.translated, name)
		for _, to := range volumebinding.OfferedTo(old) {
			delete(b.free[to], name)
			if len(b.free[to]) == 0 {
				delete(b.free, to)
			}
		}
		b.allocate(old, -1)
	}
	if volume == nil {
		return
	}
	b.volumes[name] = volume
	if csi, err := csimigration.PersistentVolume(volume); err == nil && csi != volume { // The agent reports an error.
		b.translated[name] = csi
	}
	b.allocate(volume, 1)
	if volume.Status.Phase == corev1.VolumeBound || volume.Status.Phase == corev1.VolumeReleased || volume.DeletionTimestamp != nil {
		return
	}
	for _, to := range volumebinding.OfferedTo(volume) {
		if b.free[to] == nil {
			b.free[to] = map[string]*corev1.PersistentVolume{}
		}
		b.free[to][name] = volume
	}
}

func (b *Cache) allocate(volume *corev1.PersistentVolume, sign int64) {
	for _, host := range volumebinding.LocalHosts(volume) {
		b.allocated[host] += sign * volumebinding.Size(volume.Spec.Capacity)
		if b.allocated[host] == 0 {
			delete(b.allocated, host)
		}
	}
}

// SetNode records a Node, or its deletion if node is nil.
func (b *Cache) SetNode(name string, node *corev1.Node) {
	host := access.HostLabel(name)
	b.hosts[host] = slices.DeleteFunc(b.hosts[host], func(n *corev1.Node) bool { return n.Name == name })
	if node != nil {
		b.hosts[host] = append(b.hosts[host], node)
	} else if len(b.hosts[host]) == 0 {
		delete(b.hosts, host)
	}
}

// isHost reports whether a local volume's host refers to the node. The node's label does not prove that.
func (b *Cache) isHost(node *corev1.Node, host string) bool {
	rivals := b.hosts[host]
	return access.HostLabel(node.Name) == host && (len(rivals) < 2 || access.HostOwner(host, rivals).Name == node.Name)
}

// isElsewhere reports whether a volume is a local volume of another node.
func (b *Cache) isElsewhere(volume *corev1.PersistentVolume, node *corev1.Node) bool {
	host := volumebinding.LocalHost(volume)
	return host != "" && !b.isHost(node, host)
}

// SetClass records a StorageClass change.
func (b *Cache) SetClass(old, now *storagev1.StorageClass) { set(b.classes, old, now) }

// SetDriver records a CSIDriver change.
func (b *Cache) SetDriver(old, now *storagev1.CSIDriver) { set(b.drivers, old, now) }

// SetCapacity records a CSIStorageCapacity change.
func (b *Cache) SetCapacity(old, now *storagev1.CSIStorageCapacity) { b.reports.set(old, now) }

func set[T any, P interface {
	*T
	GetName() string
}](all map[string]P, old, now P) {
	if now == nil {
		delete(all, old.GetName())
		return
	}
	all[now.GetName()] = now
}

// Use records that a pod on a node uses its PVCs and in-tree disks.
func (b *Cache) Use(pod *corev1.Pod, node string) { b.count(pod, node, 1) }

// Release is the opposite of Use.
func (b *Cache) Release(pod *corev1.Pod, node string) { b.count(pod, node, -1) }

func (b *Cache) count(pod *corev1.Pod, node string, sign int) {
	for i := range pod.Spec.Volumes {
		u, ok := useOf(pod, &pod.Spec.Volumes[i])
		if !ok {
			continue
		}
		tally(b.uses, node, u, sign)
		if u.claim.Name == "" {
			continue
		}
		b.users[u.claim] += sign
		if b.users[u.claim] == 0 {
			delete(b.users, u.claim)
		}
		tally(b.usedOn, u.claim, node, sign)
	}
}

// tally adds to a counter in a nested map, which keeps no zeros and no empty maps.
func tally[A, B comparable](counts map[A]map[B]int, a A, b B, amount int) {
	if counts[a] == nil {
		counts[a] = map[B]int{}
	}
	counts[a][b] += amount
	if counts[a][b] == 0 {
		delete(counts[a], b)
	}
	if len(counts[a]) == 0 {
		delete(counts, a)
	}
}

// heldBy returns the nodes whose pods use a single-node PVC. Terminating pods count, because they can write
// until they stop, which on an unreachable node may take indefinitely.
func (b *Cache) heldBy(claim *corev1.PersistentVolumeClaim) []string {
	modes := claim.Spec.AccessModes
	if v, ok := b.volumes[claim.Spec.VolumeName]; ok {
		modes = v.Spec.AccessModes // Kubernetes attaches by these too. Unlike a PVC's, they are mutable.
	}
	if slices.Contains(modes, corev1.ReadWriteMany) || slices.Contains(modes, corev1.ReadOnlyMany) {
		return nil
	}
	return slices.Collect(maps.Keys(b.usedOn[keyOf(claim)]))
}
