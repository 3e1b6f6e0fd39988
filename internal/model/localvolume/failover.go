package localvolume

import (
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// CopyDiskFull is part of the error that a node reports while its disk is too full to receive a volume.
const CopyDiskFull = "not enough free disk space for the copy"

// AnnotationRestored on a Node is when the cluster was last restored from a backup, in RFC 3339.
const AnnotationRestored = "muster.io/restored-at"

// KnownSince returns since when the cluster has the full history of a node's volumes. A PersistentVolume that was
// last seen earlier may be missing although no client has deleted it.
func KnownSince(node *corev1.Node) time.Time {
	if restored, err := time.Parse(time.RFC3339, node.Annotations[AnnotationRestored]); err == nil && restored.After(node.CreationTimestamp.Time) {
		return restored
	}
	return node.CreationTimestamp.Time
}

// Disarmed reports whether the primary has forbidden automatic failover in the current term.
func Disarmed(pv *corev1.PersistentVolume) bool {
	term, ok := pv.Annotations[AnnotationDisarmed]
	return ok && term == strconv.FormatInt(PlacementOf(pv).Term, 10)
}

// Affinity returns the node affinity of a volume whose primary is host.
func Affinity(host string) *corev1.VolumeNodeAffinity {
	return &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
		MatchExpressions: []corev1.NodeSelectorRequirement{{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{host}}},
	}}}}
}
