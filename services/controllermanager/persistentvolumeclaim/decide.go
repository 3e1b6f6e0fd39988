// Package persistentvolumeclaim binds and provisions PersistentVolumeClaims (PVCs) with immediate binding,
// reports why a PVC is pending and since when it is unused, expands volumes, and protects PVCs in use from
// deletion.
package persistentvolumeclaim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/csimigration"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

// eventInterval is how often a pending PVC's event is repeated. Events expire after an hour.
const eventInterval = 15 * time.Minute

// Observed is the input of Decide.
type Observed struct {
	Claim *corev1.PersistentVolumeClaim
	// Volume that the claim names; nil if there is none.
	Volume *corev1.PersistentVolume
	// Free are the unbound volumes that have the PVC's class, and the volumes that refer to the PVC.
	Free []*corev1.PersistentVolume
	// Class of the claim, and the cluster's default one; nil if there is none.
	Class, Default *storagev1.StorageClass
	// Pods that use the claim.
	Pods []*corev1.Pod
	Now  time.Time
	// Disks returns the nodes on which a local volume can be provisioned.
	Disks func() []Disk
	// Origin resolves the data source of an unbound PVC, or explains why it cannot be copied now.
	Origin func() (volumes.Origin, error)
	// Cloning names a PVC that is still being cloned from this deleted PVC.
	Cloning string
}

// Disk is a node with its available local storage.
type Disk struct {
	Node      *corev1.Node
	Available int64
}

// Event to record for the claim.
type Event struct {
	Type, Reason, Message string
	// Finding is the cause of a failure, if any.
	Finding finding.Finding
}

// Err returns the message, with the finding if there is one.
func (e Event) Err() error {
	message := errors.New(e.Message)
	if e.Finding.Code == "" {
		return message
	}
	return e.Finding.Wrap(message)
}

// Plan is the desired state of a PVC and its volume.
type Plan struct {
	// Claim and Volume are the desired objects, or the observed ones if nothing changes.
	Claim  *corev1.PersistentVolumeClaim
	Volume *corev1.PersistentVolume
	// New is true if the volume must be created.
	New bool
	// Unchanged are the objects of the data source, whose versions are preconditions.
	Unchanged []sdk.AnyObject
	Events    []Event
	// RequeueAfter is the delay until the next reconcile, or 0 for none.
	RequeueAfter time.Duration
}

// Decide plans the next step for a claim. It changes no object that it is given.
func Decide(o Observed) Plan {
	d := &decision{Observed: o, plan: Plan{Claim: o.Claim, Volume: o.Volume}}
	switch _, completed := o.Claim.Annotations[volumebinding.AnnotationBindCompleted]; {
	case o.Claim.DeletionTimestamp != nil:
		d.release()
	case completed:
		d.syncBound()
	case o.Claim.Spec.VolumeName != "":
		d.bindNamed()
	default:
		d.find()
	}
	d.migrate()
	return d.plan
}

type decision struct {
	Observed
	plan Plan
}

// edit returns the planned PVC as a copy that may be modified.
func (d *decision) edit() *corev1.PersistentVolumeClaim {
	if d.plan.Claim == d.Claim {
		d.plan.Claim = d.Claim.DeepCopy()
	}
	return d.plan.Claim
}

// migrate hands a PVC that was annotated with an in-tree provisioner over to the CSI driver's sidecars.
func (d *decision) migrate() {
	annotations := d.plan.Claim.Annotations
	provisioner := cmp.Or(annotations[volumebinding.AnnotationProvisioner], annotations[volumebinding.AnnotationBetaProvisioner])
	if driver := csimigration.Driver(provisioner); driver != provisioner && annotations[volumebinding.AnnotationMigratedTo] != driver {
		d.edit().Annotations[volumebinding.AnnotationMigratedTo] = driver
	}
}

func (d *decision) event(kind, reason, format string, args ...any) {
	d.plan.Events = append(d.plan.Events, Event{Type: kind, Reason: reason, Message: fmt.Sprintf(format, args...)})
}

// wait records why the PVC is pending, and requeues it.
func (d *decision) wait(kind, reason, format string, args ...any) {
	d.event(kind, reason, format, args...)
	d.plan.RequeueAfter = eventInterval
}

// release removes the protection finalizer from a deleted PVC once no pod or clone uses it.
func (d *decision) release() {
	if d.Cloning != "" {
		d.wait(corev1.EventTypeNormal, "DeletePending", "the volume is being cloned to PersistentVolumeClaim %q", d.Cloning)
		return
	}
	if !slices.ContainsFunc(d.Pods, func(p *corev1.Pod) bool { return Uses(p, d.Claim) }) {
		d.plan.Claim = without(d.Claim, volumebinding.ClaimProtection)
	}
}

// Uses reports whether the pod blocks the PVC's deletion. An unscheduled pod does not, since it will not find
// the PVC. Nor does a terminated pod that owns the PVC, since it may be waiting for the PVC's deletion.
func Uses(pod *corev1.Pod, claim *corev1.PersistentVolumeClaim) bool {
	if pod.Spec.NodeName == "" || !slices.Contains(volumebinding.ClaimNames(pod), claim.Name) {
		return false
	}
	ended := podstate.Terminal(pod) || (pod.DeletionTimestamp != nil && ptr.Deref(pod.DeletionGracePeriodSeconds, 1) == 0)
	return !ended || !metav1.IsControlledBy(claim, pod)
}

func without(claim *corev1.PersistentVolumeClaim, finalizer string) *corev1.PersistentVolumeClaim {
	if !slices.Contains(claim.Finalizers, finalizer) {
		return claim
	}
	claim = claim.DeepCopy()
	claim.Finalizers = slices.DeleteFunc(claim.Finalizers, func(f string) bool { return f == finalizer })
	return claim
}

// find binds the PVC to an existing volume, or provisions one.
func (d *decision) find() {
	delayed := d.Class != nil && ptr.Deref(d.Class.VolumeBindingMode, storagev1.VolumeBindingImmediate) == storagev1.VolumeBindingWaitForFirstConsumer
	fitting := slices.DeleteFunc(slices.Clone(d.Free), func(v *corev1.PersistentVolume) bool {
		return !volumebinding.AccessModesMatch(d.Claim, v) || !volumebinding.CanBind(d.Claim, v.Name)
	})
	for _, v := range fitting {
		if volumebinding.ClaimedBy(v, d.Claim) && !volumebinding.VolumeModesMatch(d.Claim, v) {
			d.event(corev1.EventTypeWarning, "VolumeMismatch", "Cannot bind PersistentVolume %q to requested PersistentVolumeClaim due to incompatible volumeMode.", v.Name)
		}
	}
	// With WaitForFirstConsumer, or if the volume must start with data, only a pre-bound volume matches.
	preBoundOnly := delayed || volumebinding.NeedsData(d.Claim, d.Class)
	volume, err := volumebinding.BestMatch(d.Claim, fitting, func(v *corev1.PersistentVolume) bool { return !preBoundOnly || v.Spec.ClaimRef != nil })
	class := volumebinding.ClaimClass(d.Claim)
	switch {
	case err != nil:
		d.wait(corev1.EventTypeWarning, "FailedBinding", "%v", err)
	case volume != nil:
		d.bind(volume)
	case !volumebinding.HasClass(d.Claim) && d.Default != nil:
		d.edit().Spec.StorageClassName = &d.Default.Name
	case class == "":
		d.wait(corev1.EventTypeNormal, "FailedBinding", "no persistent volumes available for this claim and no storage class is set")
	case d.Class == nil:
		d.waitForClass(class)
	case d.requested():
		d.provisionRequested()
	case volumebinding.Copies(d.Claim, d.Class):
		d.provisionLocal()
	case delayed && (d.Class.Provisioner == volumebinding.LocalProvisioner || !volumebinding.HasSelectedNode(d.Claim)):
		d.waitForPod()
	default:
		d.provision()
	}
}

func (d *decision) waitForClass(name string) {
	d.plan.Events = append(d.plan.Events, Event{
		Type:    corev1.EventTypeWarning,
		Reason:  "ProvisioningFailed",
		Message: fmt.Sprintf("storageclass.storage.k8s.io %q not found", name),
		Finding: finding.Finding{Code: finding.MissingStorageClass, Subject: finding.Subject{Kind: "StorageClass", Name: name}},
	})
	d.plan.RequeueAfter = eventInterval
}

func (d *decision) waitForPod() {
	if d.Class.Provisioner == volumebinding.LocalProvisioner {
		if err := volumebinding.LocalSupports(d.Claim, d.Class); err != nil {
			d.wait(corev1.EventTypeWarning, "ProvisioningFailed", "%v", err)
			return
		}
	}
	var names []string
	for _, pod := range d.Pods {
		if pod.Spec.NodeName == "" && !podstate.Terminal(pod) {
			names = append(names, pod.Name)
		}
	}
	slices.Sort(names)
	switch len(names) {
	case 0:
		d.wait(corev1.EventTypeNormal, "WaitForFirstConsumer", "waiting for first consumer to be created before binding")
	case 1:
		d.wait(corev1.EventTypeNormal, "WaitForPodScheduled", "waiting for pod %s to be scheduled", names[0])
	default:
		d.wait(corev1.EventTypeNormal, "WaitForPodScheduled", "waiting for pods %s to be scheduled", strings.Join(names, ","))
	}
}

func (d *decision) bind(volume *corev1.PersistentVolume) {
	d.plan.Claim, d.plan.Volume = volumebinding.Bind(d.Claim, volume)
}

// bindNamed binds the PVC to the volume in spec.volumeName.
func (d *decision) bindNamed() {
	switch {
	case d.Volume == nil:
		d.wait(corev1.EventTypeWarning, "FailedBinding", "volume %q not found", d.Claim.Spec.VolumeName)
	case d.Volume.Spec.ClaimRef != nil && !volumebinding.ClaimedBy(d.Volume, d.Claim):
		d.wait(corev1.EventTypeWarning, "FailedBinding", "volume %q already bound to a different claim.", d.Volume.Name)
	default:
		if reason := mismatch(d.Claim, d.Volume); reason != "" {
			d.wait(corev1.EventTypeWarning, "VolumeMismatch", "Cannot bind to requested volume %q: %s", d.Volume.Name, reason)
			return
		}
		d.bind(d.Volume)
	}
}

// mismatch returns Kubernetes' message if a volume does not satisfy the PVC. If the volume also refers to the
// PVC, class and size are ignored.
func mismatch(claim *corev1.PersistentVolumeClaim, volume *corev1.PersistentVolume) string {
	switch {
	case volume.DeletionTimestamp != nil:
		return fmt.Sprintf("the volume is marked for deletion %q", volume.Name)
	case !volumebinding.VolumeModesMatch(claim, volume):
		return "incompatible volumeMode"
	case volume.Spec.ClaimRef != nil:
		return ""
	case volumebinding.Size(volume.Spec.Capacity) < volumebinding.Size(claim.Spec.Resources.Requests):
		return "requested PV is too small"
	case volumebinding.VolumeClass(volume) != volumebinding.ClaimClass(claim):
		return "storageClassName does not match"
	case ptr.Deref(volume.Spec.VolumeAttributesClassName, "") != ptr.Deref(claim.Spec.VolumeAttributesClassName, ""):
		return "volumeAttributesClassName does not match"
	case !volumebinding.AccessModesMatch(claim, volume):
		return "incompatible accessMode"
	}
	return ""
}
