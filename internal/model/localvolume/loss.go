package localvolume

import corev1 "k8s.io/api/core/v1"

// AnnotationDataLost says why the primary cannot read the volume's data, although its node runs. Only the primary
// writes it, and removes it when the data is back.
const AnnotationDataLost = "muster.io/data-lost"

// PromoteLost precedes the epoch in an AnnotationPromote that does not confirm that the primary's node is off. Such a
// request applies only while that node is Ready and has lost data.
const PromoteLost = "lost-"

// AnnotationNoStandbys on a cordoned Node has the standbys that it keeps replaced or removed.
const AnnotationNoStandbys = "muster.io/no-standbys"

// DataLost returns why the primary has lost a volume's data, or "". A volume that waits for its data has not lost it.
func DataLost(pv *corev1.PersistentVolume) string {
	if pv.Annotations[AnnotationSource] != "" {
		return ""
	}
	return pv.Annotations[AnnotationDataLost]
}

// LossAdvice says how to recover a volume whose primary has lost the data, without a final period.
func LossAdvice(pv *corev1.PersistentVolume) string {
	const repair = "Mount the disk or restore the directory if you can. "
	standby := PlacementOf(pv).Standby
	if standby == "" {
		return repair + "The volume has no standby, so otherwise restore a backup, or a snapshot that is still on the node"
	}
	name := "pv/" + pv.Name
	if ref := pv.Spec.ClaimRef; ref != nil && pv.Status.Phase == corev1.VolumeBound {
		name = ref.Name + " -n " + ref.Namespace
	}
	return repair + "Otherwise promote the standby on node " + standby + " with `muster volume promote " + name + "`"
}

// HasCopies reports whether nodes other than the primary may have some of a volume's data. Such a PersistentVolume
// is not deleted until the controller has decided what happens to that data.
func (p Placement) HasCopies() bool { return p.Standby != "" || p.Move != nil || len(p.Former) > 0 }
