package storage

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/csimigration"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// These reasons follow kube-scheduler's; users and tools match on them.
const (
	reasonOncePod   = "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod"
	reasonOtherNode = "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOnce access mode in use on another node"
	reasonAffinity  = "node(s) didn't match PersistentVolume's node affinity"
	reasonNone      = "node(s) didn't find available persistent volumes to bind"
	reasonFull      = "node(s) did not have enough free storage"
	reasonZone      = "node(s) had no available volume zone"
	reasonLimit     = "node(s) exceed max volume count"
	reasonDisk      = "node(s) had no available disk"
)

// These reasons concern local volumes.
const (
	reasonStandby  = "node(s) had no second node with enough free storage for the standby"
	reasonOldAgent = "node(s) had an agent that cannot restore or replicate volumes"
	reasonHostname = "node(s) had a hostname label that local volumes cannot use"
)

// Binding pairs a PVC with its volume.
type Binding struct {
	// Claim and Volume are the objects after binding. With an external provisioner, Volume is nil, Claim
	// names the selected node, and the pod waits.
	Claim  *corev1.PersistentVolumeClaim
	Volume *corev1.PersistentVolume
	// New is true if the volume must be created.
	New bool
	// Before is the PVC before binding.
	Before *corev1.PersistentVolumeClaim

	volume *corev1.PersistentVolume // before binding
}

// Filter returns the reasons why the PVCs cannot be used on the node, or nil.
func (c *Claims) Filter(node *corev1.Node) []string {
	if c == nil {
		return nil
	}
	if c.others > 0 {
		return []string{reasonOncePod}
	}
	if c.diskConflict(node.Name) {
		return []string{reasonDisk}
	}
	if reason := c.choose(node); reason != "" {
		return []string{reason}
	}
	if driver, _ := c.exceededLimit(node.Name); driver != "" {
		return []string{reasonLimit}
	}
	if slices.ContainsFunc(c.held, func(by []string) bool { return !slices.Contains(by, node.Name) }) {
		return []string{reasonOtherNode}
	}
	return nil
}

// AvailableOn reports whether the PVCs could be used on the node if no other pod used them.
func (c *Claims) AvailableOn(node *corev1.Node) bool { return c == nil || c.choose(node) == "" }

// choose selects a volume on the node for each unbound PVC, and returns the reason if that fails.
func (c *Claims) choose(node *corev1.Node) string {
	if driver := c.missingDriver(node.Name); driver != "" {
		return driver + " CSI driver is not installed on the node"
	}
	if c.awaitsData && !hasVolumeData(node) {
		return reasonOldAgent
	}
	for _, v := range c.bound {
		c.culprit = v.Name
		if c.volumeCache.isElsewhere(v, node) || volumebinding.CheckNodeAffinity(v, node.Labels) != nil {
			return reasonAffinity
		}
		if !inZone(v, node) {
			return reasonZone
		}
	}
	var chosen map[string]*corev1.PersistentVolume
	size := int64(0) // the total size of new local volumes
	for i := range c.unbound {
		o := &c.unbound[i]
		o.chosen, o.capacity, c.unsatisfied = nil, -1, o
		if len(o.volumes) > 0 {
			v, err := volumebinding.BestMatch(o.claim, o.volumes, func(v *corev1.PersistentVolume) bool {
				return chosen[v.Name] == nil && volumebinding.CheckNodeAffinity(v, node.Labels) == nil
			})
			if err != nil {
				return reasonNone // Validation rejects invalid selectors.
			}
			if v != nil && !c.volumeCache.isElsewhere(v, node) {
				o.chosen = v
				if chosen == nil {
					chosen = map[string]*corev1.PersistentVolume{}
				}
				chosen[v.Name] = v
				continue
			}
		}
		if o.reserved {
			c.culprit = o.volumes[0].Name
			return reasonAffinity
		}
		if reason := c.volumeCache.provisions(o, node, &size); reason != "" {
			return reason
		}
	}
	if !c.standbyFits(node) {
		return reasonStandby
	}
	return ""
}

func hasVolumeData(node *corev1.Node) bool {
	return slices.Contains(node.Status.DeclaredFeatures, nodefeatures.VolumeData)
}

// provisions returns why no volume can be provisioned for the PVC on the node, or "". size accumulates the
// pod's new local volumes.
func (b *Cache) provisions(o *unbound, node *corev1.Node, size *int64) string {
	if o.class.Provisioner == volumebinding.NoProvisioner || o.unsupported != nil || !volumebinding.Allowed(o.class.AllowedTopologies, node) {
		return reasonNone
	}
	wanted := volumebinding.Size(o.claim.Spec.Resources.Requests)
	if o.class.Provisioner == volumebinding.LocalProvisioner {
		if !b.isHost(node, node.Labels[corev1.LabelHostname]) {
			return reasonHostname
		}
		if volumebinding.NeedsVolumeData(o.claim, o.class) && !hasVolumeData(node) {
			return reasonOldAgent
		}
		o.capacity = max(b.local(node), 0)
		*size += wanted
		if *size > o.capacity {
			return reasonFull
		}
		return ""
	}
	if selected, ok := o.claim.Annotations[volumebinding.AnnotationSelectedNode]; ok {
		if selected != node.Name {
			return reasonNone // The volume is being provisioned for another node.
		}
		return ""
	}
	if d := b.drivers[o.class.Provisioner]; d == nil || !ptr.Deref(d.Spec.StorageCapacity, false) {
		return ""
	}
	report, ok := b.reports.largest(o.class.Name, node)
	if !ok {
		return reasonFull
	}
	o.capacity = report.limit
	if report.limit < wanted {
		return reasonFull
	}
	if total := report.object.Capacity; total != nil {
		o.capacity = total.Value()
	}
	return ""
}

// binding binds the PVC to the chosen volume or to a new local volume, or selects the node for an external
// provisioner.
func (o *unbound) binding(node *corev1.Node) Binding {
	b := Binding{Before: o.claim, volume: o.chosen}
	if o.chosen != nil {
		b.Claim, b.Volume = volumebinding.Bind(o.claim, o.chosen)
		return b
	}
	b.Claim = volumebinding.Provisioned(o.claim, csimigration.Driver(o.class.Provisioner), node.Name)
	if o.class.Provisioner == volumebinding.LocalProvisioner {
		b.New = true
		b.Claim, b.Volume = volumebinding.Bind(b.Claim, volumebinding.NewLocal(o.claim, o.class, node.Labels[corev1.LabelHostname]))
	}
	return b
}

// Assume records and returns the bindings to write for the pod's PVCs on the node. Forget reverts it.
func (b *Cache) Assume(pod types.UID, c *Claims, node *corev1.Node) []Binding {
	if c == nil || len(c.unbound) == 0 || c.others > 0 || c.choose(node) != "" {
		return nil
	}
	var assumed []Binding
	for i := range c.unbound {
		binding := c.unbound[i].binding(node)
		if binding.Volume != nil {
			b.put(binding.Volume.Name, binding.Volume)
		} else if maps.Equal(binding.Claim.Annotations, binding.Before.Annotations) {
			continue // The node is already selected.
		}
		assumed = append(assumed, binding)
		b.claims[keyOf(binding.Before)], b.pending[keyOf(binding.Before)] = binding.Claim, pod
	}
	if len(assumed) > 0 {
		b.assumed[pod] = assumed
	}
	return assumed
}

// Waits reports, after Assume, whether the pod must wait for a provisioner or for another pod's transaction.
func (c *Claims) Waits() bool {
	return c != nil && (c.Pending || slices.ContainsFunc(c.unbound, func(o unbound) bool {
		return o.chosen == nil && o.class.Provisioner != volumebinding.LocalProvisioner
	}))
}

// FinishBinding records that the pod's assumed bindings were stored.
func (b *Cache) FinishBinding(pod types.UID) {
	for _, binding := range b.assumed[pod] {
		delete(b.pending, keyOf(binding.Before))
	}
	delete(b.assumed, pod)
}

// Forget reverts the pod's assumed bindings, except for objects that were updated since.
func (b *Cache) Forget(pod types.UID) {
	for _, binding := range b.assumed[pod] {
		if k := keyOf(binding.Before); b.claims[k] == binding.Claim {
			b.claims[k] = binding.Before
		}
		if v := binding.Volume; v != nil && b.volumes[v.Name] == v {
			b.put(v.Name, binding.volume)
		}
	}
	b.FinishBinding(pod)
}
