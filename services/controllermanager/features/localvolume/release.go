package localvolume

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	model "github.com/musterhq/muster/internal/model/localvolume"
)

// releaseFallback delays the second of two ways to release the copies of a deleted PersistentVolume, so that it applies
// only if the node that the first way depends on does not respond.
const releaseFallback = time.Minute

// awaitsDeletion reports whether a PersistentVolume is deleted as soon as its placement lists no copies.
func (v volume) awaitsDeletion() bool {
	if v.DeletionTimestamp != nil {
		return v.Status.Phase != corev1.VolumeBound
	}
	return v.Status.Phase == corev1.VolumeReleased && v.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete
}

// release decides on the copies of a volume that awaits deletion, and so is alone in its group. Their nodes delete them with the
// PersistentVolume, so the primary first proves that they are not the only data.
func (d *decision) release() []Step {
	v := d.volumes[0]
	if !v.HasCopies() {
		return nil
	}
	primaryLacksData := d.node == nil || v.lost() || v.awaitsData()
	if v.DeletionTimestamp == nil {
		switch {
		case primaryLacksData:
			return []Step{d.retain()}
		case !ready(d.node):
			err := fmt.Errorf("node %s is not Ready. To keep the data, run `muster volume promote pv/%s`", d.host, v.Name)
			return d.report(problemOf(model.ProblemDeletionWaiting, err))
		}
		return []Step{d.dropCopies(0)}
	}
	switch {
	case primaryLacksData || !ready(d.node):
		return d.setCopiesAside(0)
	case v.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete:
		return append(d.setCopiesAside(releaseFallback), d.dropCopies(0))
	}
	return append(d.setCopiesAside(0), d.dropCopies(releaseFallback))
}

// dropCopies removes all other nodes from the placement, once the primary has confirmed that it has the data.
func (d *decision) dropCopies(delay time.Duration) Step {
	s := d.write(nil, func(v *volume) {
		v.removeReceivers()
		v.clearProblem()
	})
	// The first edit has listed the standby and the move's target as former nodes.
	s.Write[0] = decode(s.Write[0]).edit(func(v *volume) { v.Former = nil })
	s.Delay = delay
	s.Calls = []Call{{Alive, d.host}}
	s.Waiting = model.ProblemDeletionWaiting
	return s
}

// removeReceivers ends the replication to the standby and to the target of a move.
func (v *volume) removeReceivers() {
	v.Standby = ""
	v.Move = nil
	v.Armed = false
}

func (d *decision) retain() Step {
	event := warning("VolumeRetained", "The PVC was deleted, but node %s no longer has the data, and another node may have the only copy. "+
		"The reclaim policy is now Retain. Promote the standby with `muster volume promote pv/%s`, or delete the PersistentVolume",
		d.host, d.volumes[0].Name)
	return d.write(event, func(v *volume) {
		v.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
		v.clearProblem()
	})
}

// setCopiesAside retires the other nodes without the primary's lineage, so that they keep their data.
func (d *decision) setCopiesAside(delay time.Duration) (steps []Step) {
	v := d.volumes[0]
	if v.Standby != "" || v.Move != nil {
		s := d.write(nil, (*volume).removeReceivers)
		s.Delay = delay
		return []Step{s}
	}
	for _, f := range v.Former {
		s := d.write(nil, func(v *volume) { v.removeFormer(f.Node) })
		s.Delay = delay
		node := d.cluster.Node(f.Node)
		switch {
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
	primaryHasData := ready(d.node) && !d.lost()
	if len(d.volumes[0].Former) > 1 || primaryHasData {
		return nil
	}
	return d.report(problemf(model.ProblemDeletionWaiting, "The deletion is waiting, because node %s may have the only copy, and is not Ready", f.Node))
}
