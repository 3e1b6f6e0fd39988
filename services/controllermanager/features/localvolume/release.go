package localvolume

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	model "github.com/musterhq/muster/internal/model/localvolume"
)

// releaseFallback is how long the deletion of a PersistentVolume waits for the node that it would rather hear from.
const releaseFallback = time.Minute

// doomed reports whether a PersistentVolume is deleted as soon as its placement lists no copies.
func (v volume) doomed() bool {
	if v.DeletionTimestamp != nil {
		return v.Status.Phase != corev1.VolumeBound
	}
	return v.Status.Phase == corev1.VolumeReleased && v.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete
}

// release decides on the copies of a doomed volume, which is alone in its group. Their nodes delete them with the
// PersistentVolume, so the primary first proves that they are not the only data.
func (d *decision) release() []Step {
	v := d.volumes[0]
	if !v.HasCopies() {
		return nil
	}
	gone := d.node == nil || v.lost() || v.filling()
	drop := d.write(nil, func(v *volume) { v.Standby, v.Move, v.Armed, v.Problem = "", nil, false, "" })
	drop.Write[0] = decode(drop.Write[0]).edit(func(v *volume) { v.Former = nil })
	drop.Calls, drop.Waiting = []Call{{Alive, d.host}}, "The deletion is waiting, because another node may have the only copy: "
	switch {
	case v.DeletionTimestamp == nil && gone:
		return []Step{d.retain()}
	case v.DeletionTimestamp == nil && !ready(d.node):
		return d.report(fmt.Sprintf("%snode %s is not Ready. To keep the data, run `muster volume promote pv/%s`", drop.Waiting, d.host, v.Name))
	case v.DeletionTimestamp == nil:
		return []Step{drop}
	case gone || !ready(d.node):
		return d.setCopiesAside(0)
	case v.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete:
		return append(d.setCopiesAside(releaseFallback), drop)
	}
	drop.Delay = releaseFallback
	return append(d.setCopiesAside(0), drop)
}

func (d *decision) retain() Step {
	event := warning("VolumeRetained", "The PVC was deleted, but node %s no longer has the data, and another node may have the only copy. "+
		"The reclaim policy is now Retain. Promote the standby with `muster volume promote pv/%s`, or delete the PersistentVolume",
		d.host, d.volumes[0].Name)
	return d.write(event, func(v *volume) {
		v.Spec.PersistentVolumeReclaimPolicy, v.Problem = corev1.PersistentVolumeReclaimRetain, ""
	})
}

// setCopiesAside retires the other nodes without the primary's lineage, so that they keep their data.
func (d *decision) setCopiesAside(delay time.Duration) (steps []Step) {
	v := d.volumes[0]
	if v.Standby != "" || v.Move != nil {
		s := d.write(nil, func(v *volume) { v.Standby, v.Move, v.Armed = "", nil, false })
		s.Delay = delay
		return []Step{s}
	}
	for _, f := range v.Former {
		s := d.write(nil, func(v *volume) { v.forget(f.Node) })
		s.Delay = delay
		switch node := d.cluster.Node(f.Node); {
		case node == nil || f.Diverged: // No node deletes the directory of a former primary without the PersistentVolume.
		case ready(node):
			s.Calls = []Call{{Retire, f.Node}}
			s.Event = warning("VolumeDataSetAside", "Node %s keeps its copy of the deleted volume in .diverged in its volumes directory", f.Node)
		default:
			steps = append(steps, d.awaitFormer(f)...)
			continue
		}
		steps = append(steps, s)
	}
	return steps
}

// awaitFormer explains the wait for the last former node.
func (d *decision) awaitFormer(f model.Former) []Step {
	if len(d.volumes[0].Former) > 1 || ready(d.node) && !d.lost() {
		return nil
	}
	return d.report(fmt.Sprintf("The deletion is waiting, because node %s may have the only copy, and is not Ready", f.Node))
}
