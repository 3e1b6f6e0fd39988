package localvolume

import corev1 "k8s.io/api/core/v1"

// AnnotationSource holds a volume's Source. Pods wait while it is present, and it is removed once the data is
// complete and durable.
const AnnotationSource = "muster.io/data-source"

// AnnotationRestore on an unbound PVC gives the PVC's new volume a Source with Backup set. The annotation
// grants no access: the servers restore only what an administrator has requested for that PVC.
const AnnotationRestore = "muster.io/restore"

// Source is where a volume's first data comes from. Exactly one of the first four fields is set.
type Source struct {
	// Snapshot is the handle of a snapshot on the volume's node.
	Snapshot string `json:"snapshot,omitempty"`
	// Volume is the handle of a volume on the same node, which is cloned.
	Volume string `json:"volume,omitempty"`
	// Backup is true if a server sends the data from a backup.
	Backup bool `json:"backup,omitempty"`
	// Trash is the ID of an entry in the trash of the volume's node.
	Trash string `json:"trash,omitempty"`
	// Copy, with Trash, leaves the entry in the trash.
	Copy bool `json:"copy,omitempty"`
}

// SourceOf returns the source that a volume is waiting for.
func SourceOf(pv *corev1.PersistentVolume) (s Source, waiting bool) {
	waiting = decode(pv, AnnotationSource, &s)
	return s, waiting
}

// SetSource makes a volume wait for its data.
func SetSource(pv *corev1.PersistentVolume, s Source) { encode(pv, AnnotationSource, s) }
