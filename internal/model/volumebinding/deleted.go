package volumebinding

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Held is a deleted PVC that exists only because pods use it. When the last of these pods is removed, the PVC
// disappears and the reclaim policy applies. No new pod can start with the PVC, so each replaced pod brings that
// closer, and it does not matter how many pods use the PVC.
//
// A deleted PersistentVolume alone is not held by a pod: its PVC keeps it, and new pods can use it.
type Held struct {
	Claim *corev1.PersistentVolumeClaim
	// Volume is nil if the caller cannot read it.
	Volume *corev1.PersistentVolume
}

// Holds reports whether the pod keeps a deleted PVC with data from disappearing. A pod that has ended or is
// terminating still does. An unscheduled pod does not, and a PVC that the pod owns is meant to end with the pod:
// a generic ephemeral volume, or a PVC of a StatefulSet that scales down with the retention policy Delete.
func Holds(pod *corev1.Pod, claim *corev1.PersistentVolumeClaim) bool {
	if claim.DeletionTimestamp == nil || claim.Status.Phase != corev1.ClaimBound {
		return false
	}
	if pod.Spec.NodeName == "" || pod.Namespace != claim.Namespace || metav1.IsControlledBy(claim, pod) {
		return false
	}
	return slices.ContainsFunc(pod.Spec.Volumes, func(volume corev1.Volume) bool {
		return volume.PersistentVolumeClaim != nil && volume.PersistentVolumeClaim.ClaimName == claim.Name
	})
}

// HeldBy returns the deleted PVCs that the pod holds. claim and volume look an object up by name, in the pod's
// namespace for a PVC, and return nil if they do not find it.
func HeldBy(pod *corev1.Pod, claim func(string) *corev1.PersistentVolumeClaim, volume func(string) *corev1.PersistentVolume) []Held {
	var held []Held
	for _, name := range ClaimNames(pod) {
		if c := claim(name); c != nil && Holds(pod, c) {
			held = append(held, Held{Claim: c, Volume: volume(c.Spec.VolumeName)})
		}
	}
	return held
}

// Destroys reports whether the data is deleted with the PVC, which is assumed for an unknown volume. Otherwise the
// data survives, but a replacement pod still does not get it: that pod stays pending, or starts with an empty volume.
func (h Held) Destroys() bool {
	return h.Volume == nil || h.Volume.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete
}

// Consequence says what happens when the pods are replaced, without a final period.
func (h Held) Consequence() string {
	deleted := fmt.Sprintf("PersistentVolumeClaim %s/%s was deleted, and exists only while its pods do", h.Claim.Namespace, h.Claim.Name)
	switch {
	case h.Volume == nil:
		return deleted + ": replacing them deletes its data, unless the reclaim policy is Retain"
	case h.Destroys():
		return deleted + ": replacing them deletes its data"
	}
	return deleted + ": its data is retained, but new pods do not get it"
}

// RescueGuide names the procedure that turns a held PVC into a normal one.
const RescueGuide = `"Rescue a deleted PVC" in the manual`

// Rescue says how to keep the data, without a final period.
func (h Held) Rescue() string {
	if !h.Destroys() {
		return "To bind PersistentVolume " + h.Volume.Name + " to a new PVC, follow " + RescueGuide
	}
	return "To keep the data, set the reclaim policy Retain with `" + RetainCommand(h.Claim.Spec.VolumeName) +
		"`, or ask an administrator to; then follow " + RescueGuide
}

// String returns the consequence and the rescue, for an error, an event or a condition.
func (h Held) String() string { return h.Consequence() + ". " + h.Rescue() }

// RetainCommand returns the command that makes a PersistentVolume's data outlive its PVC.
func RetainCommand(volume string) string {
	return "kubectl patch pv " + volume + ` -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`
}
