package csi

import (
	"context"
	"errors"
	"fmt"
	"slices"

	csipb "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/volume/kubeletdir"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// notRequiredAnnotation is set on a PVC by the resizer if nodes have nothing to expand.
const notRequiredAnnotation = "volume.kubernetes.io/node-expansion-not-required"

// expansionState is what a node remembers about a volume's size.
type expansionState struct {
	// size is the size in bytes on this node, or 0 if it is unknown.
	size int64
	// failed is true after a final error. offlineOnly is true if the driver cannot expand the volume in use.
	failed, offlineOnly bool
}

// expansionKind says how an expansion is reported in the PVC's status.
type expansionKind int

const (
	noExpansion expansionKind = iota
	// tracked reports progress and errors, so that the user can recover from a failure.
	tracked
	// legacy reports only success, for a resizer that does not set allocatedResources.
	legacy
	// catchUp reports nothing: another node has already finished the expansion of a shared volume.
	catchUp
)

// planExpansion decides whether the node must expand a volume, and to which size.
func planExpansion(claim *corev1.PersistentVolumeClaim, pv *corev1.PersistentVolume, sizeHere int64) (expansionKind, resource.Quantity) {
	capacity := claim.Status.Capacity.Storage()
	switch phase := claim.Status.AllocatedResourceStatuses[corev1.ResourceStorage]; {
	case phase == corev1.PersistentVolumeClaimNodeResizePending, phase == corev1.PersistentVolumeClaimNodeResizeInProgress:
		return tracked, *claim.Status.AllocatedResources.Storage()
	case phase != "":
	case claim.Status.AllocatedResources == nil && capacity.Cmp(*pv.Spec.Capacity.Storage()) < 0:
		return legacy, *pv.Spec.Capacity.Storage()
	case sizeHere > 0 && sizeHere < capacity.Value() && slices.Contains(claim.Spec.AccessModes, corev1.ReadWriteMany) &&
		!metav1.HasAnnotation(claim.ObjectMeta, notRequiredAnnotation):
		return catchUp, *capacity
	}
	return noExpansion, resource.Quantity{}
}

// PendingSize returns the size to which a node must expand a single-node volume, and whether an expansion is due.
func PendingSize(claim *corev1.PersistentVolumeClaim, pv *corev1.PersistentVolume) (resource.Quantity, bool) {
	kind, size := planExpansion(claim, pv, 0)
	return size, kind != noExpansion
}

// expandOnline expands a volume that a running pod uses.
func (m *Manager) expandOnline(ctx context.Context, j *job) error {
	if j.volume.expansion.offlineOnly {
		return nil
	}
	c, err := m.connect(ctx, j.Source.Driver)
	if err != nil {
		return nil //nolint:nilerr // No expansion is known to be due, and the next refresh checks again.
	}
	defer c.close()
	err = m.expander.expand(ctx, c, j)
	if err == nil || errors.Is(err, errUnchecked) || ctx.Err() != nil {
		return nil
	}
	m.cfg.Events.Event(j.pod, corev1.EventTypeWarning, "VolumeResizeFailed", "NodeExpandVolume.NodeExpandVolume failed for volume %q : %v", j.Name, err)
	return err
}

var errUnchecked = errors.New("check whether the volume must be expanded")

// expander expands volumes on the node, and reports the progress in their PVCs.
type expander struct {
	nodeName string
	api      *sdk.Client
	events   Events
	pods     kubeletdir.Pods
}

// expand expands a published volume if its PVC asks for that.
func (e *expander) expand(ctx context.Context, c *client, j *job) error {
	if j.Claim == "" || !c.can[csipb.NodeServiceCapability_RPC_EXPAND_VOLUME] {
		return nil
	}
	claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, e.api, j.Namespace, j.Claim)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnchecked, err)
	}
	pv, err := sdk.Get[*corev1.PersistentVolume](ctx, e.api, "", j.Name)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnchecked, err)
	}
	state := &j.volume.expansion
	kind, size := planExpansion(claim, pv, state.size)
	if state.size == 0 {
		state.size = claim.Status.Capacity.Storage().Value()
	}
	switch {
	case kind == noExpansion || claim.Spec.VolumeName != j.Name:
		return nil
	case j.ReadOnly:
		e.announce(j, claim, corev1.EventTypeWarning, "FileSystemResizeFailed", "failed for volume %q requested read-only file system", j.Name)
		return nil
	case kind == tracked:
		if claim, err = e.updateClaim(ctx, claim, func(s *corev1.PersistentVolumeClaimStatus) {
			s.AllocatedResourceStatuses[corev1.ResourceStorage] = corev1.PersistentVolumeClaimNodeResizeInProgress
		}); err != nil {
			return err
		}
	}
	if err := e.callExpand(ctx, c, j, pv, size); err != nil {
		return e.expansionFailed(ctx, j, claim, kind, err)
	}
	*state = expansionState{size: size.Value()}
	e.announce(j, claim, corev1.EventTypeNormal, "FileSystemResizeSuccessful", "succeeded for volume %q %s", j.Name, e.nodeName)
	j.volume.measure.send()
	if kind != catchUp {
		_, err = e.updateClaim(ctx, claim, func(s *corev1.PersistentVolumeClaimStatus) { volumebinding.MarkResized(s, size) })
	}
	return err
}

func (e *expander) callExpand(ctx context.Context, c *client, j *job, pv *corev1.PersistentVolume, size resource.Quantity) error {
	ref := j.Source.NodeExpandSecretRef
	if pv.Spec.CSI != nil { // An administrator may have added the reference since the volume was mounted.
		ref = pv.Spec.CSI.NodeExpandSecretRef
	}
	secrets, err := readSecret(ctx, e.api, ref)
	if err != nil {
		return err
	}
	staging := j.volume.Staging
	if staging == "" { // Kubelet passes the path even to drivers that do not stage.
		staging = j.stagingPath(e.pods.Root())
	}
	_, err = c.NodeExpandVolume(ctx, &csipb.NodeExpandVolumeRequest{
		VolumeId: j.volume.Handle, VolumePath: j.Target, StagingTargetPath: staging,
		CapacityRange: &csipb.CapacityRange{RequiredBytes: size.Value()}, VolumeCapability: c.capability(&j.Spec, nil), Secrets: secrets,
	})
	return err
}

// expansionFailed records a final error in the PVC. An expansion that is marked infeasible is not retried until
// the resizer starts another.
func (e *expander) expansionFailed(ctx context.Context, j *job, claim *corev1.PersistentVolumeClaim, kind expansionKind, cause error) error {
	state, code := &j.volume.expansion, status.Code(cause)
	var err error
	if kind == tracked && isFinal(cause) {
		abandoned := state.failed && !claim.Spec.Resources.Requests.Storage().Equal(*claim.Status.AllocatedResources.Storage())
		infeasible := abandoned || code == codes.InvalidArgument || code == codes.OutOfRange || code == codes.NotFound
		state.failed = true
		_, err = e.updateClaim(ctx, claim, func(s *corev1.PersistentVolumeClaimStatus) { markFailed(s, cause, infeasible) })
	}
	if code == codes.FailedPrecondition { // The pod can use the volume at its old size.
		state.offlineOnly = true
		return nil
	}
	return errors.Join(cause, err)
}

func markFailed(s *corev1.PersistentVolumeClaimStatus, cause error, infeasible bool) {
	if infeasible {
		s.AllocatedResourceStatuses[corev1.ResourceStorage] = corev1.PersistentVolumeClaimNodeResizeInfeasible
	}
	if !slices.ContainsFunc(s.Conditions, func(c corev1.PersistentVolumeClaimCondition) bool {
		return c.Type == corev1.PersistentVolumeClaimNodeResizeError
	}) {
		s.Conditions = append(s.Conditions, corev1.PersistentVolumeClaimCondition{
			Type: corev1.PersistentVolumeClaimNodeResizeError, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now(),
			Message: fmt.Sprintf("failed to expand pvc with %v", cause),
		})
	}
}

// updateClaim changes a PVC's status. It retries a conflict unless the expansion itself has moved on.
func (e *expander) updateClaim(ctx context.Context, claim *corev1.PersistentVolumeClaim, change func(*corev1.PersistentVolumeClaimStatus)) (*corev1.PersistentVolumeClaim, error) {
	for {
		changed := claim.DeepCopy()
		change(&changed.Status)
		stored, err := sdk.UpdateStatus(ctx, e.api, changed)
		if err == nil {
			return stored, nil
		}
		if apierrors.IsConflict(err) {
			now, getErr := sdk.Get[*corev1.PersistentVolumeClaim](ctx, e.api, claim.Namespace, claim.Name)
			if getErr == nil && now.ResourceVersion != claim.ResourceVersion && sameExpansion(now, claim) {
				claim = now
				continue
			}
		}
		return nil, fmt.Errorf("update the status of PVC %s/%s: %w", claim.Namespace, claim.Name, err)
	}
}

func sameExpansion(a, b *corev1.PersistentVolumeClaim) bool {
	return a.UID == b.UID && a.Status.AllocatedResources.Storage().Equal(*b.Status.AllocatedResources.Storage()) &&
		a.Status.AllocatedResourceStatuses[corev1.ResourceStorage] == b.Status.AllocatedResourceStatuses[corev1.ResourceStorage]
}

// announce records an event on both the pod and the PVC, with kubelet's wording.
func (e *expander) announce(j *job, claim *corev1.PersistentVolumeClaim, eventType, reason, format string, args ...any) {
	for _, obj := range []sdk.Object{j.pod, claim} {
		e.events.Event(obj, eventType, reason, "MountVolume.NodeExpandVolume "+format, args...)
	}
}
