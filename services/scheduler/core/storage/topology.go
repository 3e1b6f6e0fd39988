package storage

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// zoneLabels returns the labels that place a volume in zones or regions. Each is followed by the node label
// to use if the node lacks it.
func zoneLabels() [4][2]string {
	return [4][2]string{
		{corev1.LabelTopologyZone, corev1.LabelTopologyZone}, {corev1.LabelFailureDomainBetaZone, corev1.LabelTopologyZone},
		{corev1.LabelTopologyRegion, corev1.LabelTopologyRegion}, {corev1.LabelFailureDomainBetaRegion, corev1.LabelTopologyRegion},
	}
}

// inZone reports whether a node matches a volume's zone and region labels. A node without any such label
// matches every volume.
func inZone(volume *corev1.PersistentVolume, node *corev1.Node) bool {
	if len(volume.Labels) == 0 {
		return true
	}
	labelled, matches := false, true
	for _, label := range zoneLabels() {
		have, ok := node.Labels[label[0]]
		labelled = labelled || ok
		if !ok {
			have = node.Labels[label[1]]
		}
		// A volume in several zones separates them with two underscores.
		if want := volume.Labels[label[0]]; want != "" && !slices.Contains(strings.Split(want, "__"), have) {
			matches = false
		}
	}
	return matches || !labelled
}
