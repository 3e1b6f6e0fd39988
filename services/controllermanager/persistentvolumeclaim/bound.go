package persistentvolumeclaim

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/csimigration"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// syncBound reconciles a PVC that has been bound.
func (d *decision) syncBound() {
	switch {
	case d.Claim.Spec.VolumeName == "":
		d.markLost("ClaimLost", "Bound claim has lost reference to PersistentVolume. Data on the volume is lost!")
	case d.Volume == nil:
		d.markLost("ClaimLost", "Bound claim has lost its PersistentVolume. Data on the volume is lost!")
	case d.Volume.Spec.ClaimRef != nil && !volumebinding.ClaimedBy(d.Volume, d.Claim):
		d.markLost("ClaimMisbound", "Two claims are bound to the same volume, this one is bound incorrectly")
	case d.Volume.Spec.ClaimRef == nil || d.Volume.Spec.ClaimRef.UID == "" || d.Claim.Status.Phase != corev1.ClaimBound || d.Volume.Status.Phase != corev1.VolumeBound:
		d.bind(d.Volume)
	default:
		d.protect()
		d.markUnused()
		d.expand()
		if volumebinding.LocalHost(d.Volume) != "" && ptr.Deref(d.Claim.Spec.VolumeAttributesClassName, "") != "" {
			d.event(corev1.EventTypeWarning, "VolumeModifyFailed", "the volume is a directory on a node's disk: volumeAttributesClassName is not supported; remove the field")
		}
	}
}

// markUnused maintains the condition whose lastTransitionTime says since when no pod has used the PVC.
func (d *decision) markUnused() {
	want := corev1.PersistentVolumeClaimCondition{
		Type: corev1.PersistentVolumeClaimUnused, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(d.Now),
		Reason: "NoPodsUsingPVC", Message: "No pods are currently referencing this PVC",
	}
	if slices.ContainsFunc(d.Pods, func(pod *corev1.Pod) bool { return !podstate.Stopped(pod) }) {
		want.Status, want.Reason, want.Message = corev1.ConditionFalse, "PodUsingPVC", "A pod is currently referencing this PVC"
	}
	conditions := d.Claim.Status.Conditions
	switch i := slices.IndexFunc(conditions, func(c corev1.PersistentVolumeClaimCondition) bool { return c.Type == want.Type }); {
	case i < 0:
		d.edit().Status.Conditions = append(slices.Clone(conditions), want)
	case conditions[i].Status != want.Status:
		d.edit().Status.Conditions[i] = want
	}
}

// markLost sets the phase Lost. If the volume reappears, for example from a backup, it is bound again.
func (d *decision) markLost(reason, message string) {
	if d.Claim.Status.Phase == corev1.ClaimLost {
		return
	}
	d.event(corev1.EventTypeWarning, reason, "%s", message)
	d.edit().Status = corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimLost, Conditions: d.Claim.Status.Conditions}
}

// protect adds the protection finalizer to a PVC that predates it.
func (d *decision) protect() {
	if !slices.Contains(d.Claim.Finalizers, volumebinding.ClaimProtection) {
		claim := d.edit()
		claim.Finalizers = append(claim.Finalizers, volumebinding.ClaimProtection)
	}
}

// resizeRetry is the requeue delay for an expansion that lacks capacity.
const resizeRetry = time.Minute

// expand grows the volume to the PVC's request. The node completes the resize and updates the PVC's status.
func (d *decision) expand() {
	wanted, has := volumebinding.Size(d.Claim.Spec.Resources.Requests), volumebinding.Size(d.Volume.Spec.Capacity)
	host := volumebinding.LocalHost(d.Volume)
	switch {
	case wanted <= has:
		return
	case host == "":
		d.awaitResizer()
		return
	}
	defer func() { d.plan.RequeueAfter = min(d.plan.RequeueAfter, resizeRetry) }()
	disks := d.Disks()
	if !slices.ContainsFunc(disks, func(disk Disk) bool { return disk.Node.Labels[corev1.LabelHostname] == host }) {
		d.wait(corev1.EventTypeWarning, "VolumeResizeFailed", "node %s, which hosts the volume, is not ready", host)
		return
	}
	hosts := volumebinding.LocalHosts(d.Volume) // The standby grows too.
	for _, disk := range disks {
		if host := disk.Node.Labels[corev1.LabelHostname]; slices.Contains(hosts, host) && disk.Available < wanted-has {
			d.wait(corev1.EventTypeWarning, "VolumeResizeFailed", "node %s has %s of free storage, but the expansion requires %s", host, volumebinding.Bytes(disk.Available>>20<<20), volumebinding.Bytes(wanted-has))
			return
		}
	}
	size := d.Claim.Spec.Resources.Requests[corev1.ResourceStorage]
	d.plan.Volume = d.Volume.DeepCopy()
	d.plan.Volume.Spec.Capacity = corev1.ResourceList{corev1.ResourceStorage: size}
	status := &d.edit().Status
	status.AllocatedResources = corev1.ResourceList{corev1.ResourceStorage: size}
	status.AllocatedResourceStatuses = map[corev1.ResourceName]corev1.ClaimResourceStatus{corev1.ResourceStorage: corev1.PersistentVolumeClaimNodeResizePending}
	status.Conditions = append(slices.DeleteFunc(status.Conditions, resizes), corev1.PersistentVolumeClaimCondition{
		Type: corev1.PersistentVolumeClaimFileSystemResizePending, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(d.Now),
		Message: "Waiting for user to (re-)start a pod to finish file system resize of volume on node.",
	})
}

// resizerAnnotation names the CSI driver whose external resizer expands an in-tree volume.
const resizerAnnotation = "volume.kubernetes.io/storage-resizer"

func (d *decision) awaitResizer() {
	translated, err := csimigration.PersistentVolume(d.Volume)
	switch {
	case err != nil:
		d.wait(corev1.EventTypeWarning, "ExternalExpanding", "%v", err)
	case translated == d.Volume:
		d.wait(corev1.EventTypeNormal, "ExternalExpanding", "waiting for an external controller to expand this PVC")
	default:
		driver := translated.Spec.CSI.Driver
		metav1.SetMetaDataAnnotation(&d.edit().ObjectMeta, resizerAnnotation, driver)
		d.wait(corev1.EventTypeNormal, "ExternalExpanding", "CSI migration enabled for %s; waiting for external resizer to expand the pvc", driver)
	}
}

func resizes(c corev1.PersistentVolumeClaimCondition) bool {
	return slices.Contains([]corev1.PersistentVolumeClaimConditionType{
		corev1.PersistentVolumeClaimResizing, corev1.PersistentVolumeClaimFileSystemResizePending,
		corev1.PersistentVolumeClaimControllerResizeError, corev1.PersistentVolumeClaimNodeResizeError,
	}, c.Type)
}
