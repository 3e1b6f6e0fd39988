// Package persistentvolume maintains the phase of PersistentVolumes and applies their reclaim policy.
package persistentvolume

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/csimigration"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// Event to record for the volume.
type Event struct{ Reason, Message string }

// Plan is the desired state of a volume.
type Plan struct {
	// Volume is the desired object.
	Volume *corev1.PersistentVolume
	// Delete requests the volume's deletion. A finalizer ensures that its data is deleted too.
	Delete bool
	// Warning to record; nil for none.
	Warning *Event
}

// Decide plans the next step for a volume, and modifies no object. claim is the PVC with the UID in claimRef,
// or nil if that is gone. orphaned is true for a local volume of a deleted node.
func Decide(volume *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim, orphaned bool) Plan {
	d := &decision{Plan{Volume: volume.DeepCopy()}}
	d.migrate()
	switch ref := volume.Spec.ClaimRef; {
	case ref == nil || ref.UID == "":
		d.phase(corev1.VolumeAvailable)
	case claim == nil:
		d.release()
	case claim.Spec.VolumeName == "":
		// The PVC controller or the scheduler is about to bind them.
	case claim.Spec.VolumeName == volume.Name:
		d.phase(corev1.VolumeBound)
	default:
		d.unbind()
	}
	d.protect()
	if orphaned && d.Volume.DeletionTimestamp != nil && !slices.Contains(d.Volume.Finalizers, volumebinding.VolumeProtection) {
		d.abandon()
	}
	return d.Plan
}

type decision struct{ Plan }

func (d *decision) phase(phase corev1.PersistentVolumePhase) {
	if d.Volume.Status.Phase != phase {
		d.Volume.Status.Phase, d.Volume.Status.Reason, d.Volume.Status.Message = phase, "", ""
	}
}

// migrate hands a volume of an in-tree provisioner over to the CSI driver's sidecars.
func (d *decision) migrate() {
	provisioner := d.Volume.Annotations[volumebinding.AnnotationProvisionedBy]
	if driver := csimigration.Driver(provisioner); driver != provisioner {
		d.Volume.Annotations[volumebinding.AnnotationMigratedTo] = driver
		drop(d.Volume, volumebinding.InTreeDeletionProtection)
	}
}

// release applies the reclaim policy to a volume whose PVC is gone.
func (d *decision) release() {
	if d.Volume.Status.Phase == corev1.VolumeFailed {
		return // As in Kubernetes, a failed volume stays for inspection.
	}
	d.phase(corev1.VolumeReleased)
	switch d.Volume.Spec.PersistentVolumeReclaimPolicy {
	case corev1.PersistentVolumeReclaimDelete:
		if volumebinding.LocalHost(d.Volume) != "" {
			d.Delete = d.Volume.DeletionTimestamp == nil && !d.hasCopies()
		} else if !externallyDeleted(d.Volume) {
			d.fail("VolumeFailedDelete", "no provisioner can delete the data of a statically provisioned volume: delete the data and then the PersistentVolume, or set the reclaim policy to Retain")
		}
	case corev1.PersistentVolumeReclaimRecycle:
		d.fail("VolumeFailedRecycle", "the reclaim policy Recycle is deprecated and not supported: delete the volume's data and then the PersistentVolume")
	}
}

// hasCopies reports whether the controller localvolume has yet to decide on the volume's copies, which may be its only data.
func (d *decision) hasCopies() bool { return localvolume.PlacementOf(d.Volume).HasCopies() }

// externallyDeleted reports whether an external provisioner or driver deletes the volume.
func externallyDeleted(volume *corev1.PersistentVolume) bool {
	_, made := volume.Annotations[volumebinding.AnnotationProvisionedBy]
	return made || volume.Annotations[volumebinding.AnnotationMigratedTo] != "" || volume.Spec.CSI != nil || volume.Spec.FlexVolume != nil
}

func (d *decision) fail(reason, message string) {
	d.phase(corev1.VolumeFailed)
	d.Volume.Status.Message = message
	d.Warning = &Event{Reason: reason, Message: message}
}

// unbind releases a volume whose PVC is bound to another one.
func (d *decision) unbind() {
	_, made := d.Volume.Annotations[volumebinding.AnnotationProvisionedBy]
	if made && d.Volume.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete {
		d.release()
		return
	}
	if metav1.HasAnnotation(d.Volume.ObjectMeta, volumebinding.AnnotationBoundByController) {
		delete(d.Volume.Annotations, volumebinding.AnnotationBoundByController)
		d.Volume.Spec.ClaimRef = nil
	} else {
		d.Volume.Spec.ClaimRef.UID = "" // A user pre-bound it to a PVC of that name.
	}
	d.phase(corev1.VolumeAvailable)
}

// abandon removes the data finalizer from a volume whose node no longer exists.
func (d *decision) abandon() {
	if drop(d.Volume, volumebinding.LocalData) {
		d.Warning = &Event{Reason: "VolumeAbandoned", Message: "The node " + volumebinding.LocalHost(d.Volume) + " has left the cluster. The volume's data remains on the node's disk."}
	}
}

// drop removes a finalizer, and reports whether it was present.
func drop(volume *corev1.PersistentVolume, finalizer string) bool {
	before := len(volume.Finalizers)
	volume.Finalizers = slices.DeleteFunc(volume.Finalizers, func(f string) bool { return f == finalizer })
	return len(volume.Finalizers) < before
}

// protect maintains the protection finalizer, which blocks the deletion of a bound volume.
func (d *decision) protect() {
	has := slices.Contains(d.Volume.Finalizers, volumebinding.VolumeProtection)
	switch bound := d.Volume.Status.Phase == corev1.VolumeBound; {
	case has && !bound && d.Volume.DeletionTimestamp != nil && !d.hasCopies():
		drop(d.Volume, volumebinding.VolumeProtection)
	case !has && bound && d.Volume.DeletionTimestamp == nil:
		d.Volume.Finalizers = append(d.Volume.Finalizers, volumebinding.VolumeProtection)
	}
}
