package volumesnapshot

import (
	"context"
	"fmt"
	"slices"
	"time"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
)

// rejectedDelay is the requeue delay after the API server has rejected a content.
const rejectedDelay = 30 * time.Second

// syncSnapshot binds a snapshot to its content, and deletes the content with the snapshot.
func (s *served) syncSnapshot(ctx context.Context, req controller.Request) (time.Duration, error) {
	s.wakeClaims(req)
	snapshot, ok := s.snapshots.Get(req.Namespace, req.Name)
	if !ok {
		return 0, nil
	}
	content, err := confirmed(ctx, s.cfg.Client, s.contents, "", contentName(snapshot))
	marked := metav1.HasAnnotation(snapshot.ObjectMeta, annotationLocal)
	switch {
	case err != nil || (content != nil && !isLocal(content)):
		return 0, err
	case snapshot.DeletionTimestamp != nil:
		if content == nil && !marked {
			return 0, nil
		}
		return 0, s.finalize(ctx, snapshot, content)
	case content != nil:
		return 0, s.bind(ctx, snapshot, content)
	case claimName(snapshot) != "" && statusOf(snapshot).BoundVolumeSnapshotContentName == nil:
		err := s.createContent(ctx, snapshot)
		if apierrors.IsInvalid(err) || apierrors.IsForbidden(err) { // By admission.
			return rejectedDelay, s.report(ctx, snapshot, "SnapshotContentCreationFailed", err.Error())
		}
		return 0, err
	case marked || !s.mayBeForeign(snapshot):
		return 0, s.report(ctx, snapshot, "SnapshotContentMissing", "VolumeSnapshotContent is missing")
	}
	return 0, nil
}

// report records why a snapshot has no content. An existing error stays in the status, because the
// snapshot-controller would replace each new message with its own.
func (s *served) report(ctx context.Context, snapshot *snapshotv1.VolumeSnapshot, reason, message string) error {
	s.cfg.Events.EventAbout(snapshot, corev1.EventTypeWarning, reason, "%s", message)
	status := statusOf(snapshot)
	if status.Error != nil {
		return nil
	}
	failed := snapshot.DeepCopy()
	status.Error, status.ReadyToUse = newError(message), new(false)
	failed.Status = &status
	return s.commit(ctx, new(sdk.Transaction).UpdateStatus(failed))
}

// source returns a snapshot's PVC and its volume, or an error for the user.
func (s *served) source(snapshot *snapshotv1.VolumeSnapshot) (*corev1.PersistentVolumeClaim, *corev1.PersistentVolume, error) {
	claim, ok := s.cache.Claims.Get(snapshot.Namespace, claimName(snapshot))
	if !ok {
		return nil, nil, fmt.Errorf("PersistentVolumeClaim %q not found", claimName(snapshot))
	}
	volume, ok := s.cache.Volumes.Get("", claim.Spec.VolumeName)
	if !ok || !volumebinding.Bound(claim) || !volumebinding.ClaimedBy(volume, claim) {
		return nil, nil, fmt.Errorf("PersistentVolumeClaim %q is not bound yet", claim.Name)
	}
	return claim, volume, nil
}

// createContent creates the content of a PVC's snapshot, and protects the PVC in the same transaction.
func (s *served) createContent(ctx context.Context, snapshot *snapshotv1.VolumeSnapshot) error {
	claim, volume, err := s.source(snapshot)
	var class *snapshotv1.VolumeSnapshotClass
	switch {
	case err != nil && s.mayBeForeign(snapshot), err == nil && volumebinding.LocalHost(volume) == "" && s.mayBeForeign(snapshot):
		return nil
	case err != nil:
	case volumebinding.LocalHost(volume) == "":
		err = fmt.Errorf("PersistentVolumeClaim %q does not have a local volume; use a VolumeSnapshotClass of its CSI driver", claim.Name)
	case claim.DeletionTimestamp != nil && !slices.Contains(claim.Finalizers, claimFinalizer):
		err = fmt.Errorf("PersistentVolumeClaim %q is being deleted", claim.Name)
	default:
		class, err = s.classOf(snapshot)
	}
	if err != nil {
		return s.report(ctx, snapshot, "SnapshotContentCreationFailed", err.Error())
	}
	content := &snapshotv1.VolumeSnapshotContent{
		Name: contentName(snapshot), Finalizers: []string{contentFinalizer},
		Spec: snapshotv1.VolumeSnapshotContentSpec{
			VolumeSnapshotRef: corev1.ObjectReference{
				APIVersion: snapshotv1.SchemeGroupVersion.String(), Kind: "VolumeSnapshot",
				Namespace: snapshot.Namespace, Name: snapshot.Name, UID: snapshot.UID, ResourceVersion: snapshot.ResourceVersion,
			},
			Driver: class.Driver, DeletionPolicy: class.DeletionPolicy, VolumeSnapshotClassName: &class.Name,
			Source:           snapshotv1.VolumeSnapshotContentSource{VolumeHandle: &volume.Spec.CSI.VolumeHandle},
			SourceVolumeMode: new(corev1.PersistentVolumeFilesystem),
		},
	}
	bound, protected := withFinalizers(snapshot, content), claim.DeepCopy()
	bound.Spec.VolumeSnapshotClassName = &class.Name
	protect(&protected.ObjectMeta, claimFinalizer)
	// The PVC is written even if it is unchanged, in case its finalizer is being removed.
	if err := s.commit(ctx, new(sdk.Transaction).Update(bound).Update(protected).Create(content, sdk.Lenient(nil))); err != nil {
		return err
	}
	s.cfg.Events.EventAbout(snapshot, corev1.EventTypeNormal, "CreatingSnapshot", "Waiting for node %s to take the snapshot", volumebinding.LocalHost(volume))
	return nil
}

func withFinalizers(snapshot *snapshotv1.VolumeSnapshot, content *snapshotv1.VolumeSnapshotContent) *snapshotv1.VolumeSnapshot {
	out := snapshot.DeepCopy()
	metav1.SetMetaDataAnnotation(&out.ObjectMeta, annotationLocal, "true")
	protect(&out.ObjectMeta, sourceFinalizer)
	if content.Spec.DeletionPolicy == snapshotv1.VolumeSnapshotContentDelete {
		protect(&out.ObjectMeta, boundFinalizer)
	}
	return out
}

// bind completes the binding of a snapshot and its content, and then copies the content's status.
func (s *served) bind(ctx context.Context, snapshot *snapshotv1.VolumeSnapshot, content *snapshotv1.VolumeSnapshotContent) error {
	bound := content.DeepCopy()
	if bound.Spec.VolumeSnapshotRef.UID == "" && content.Spec.Source.SnapshotHandle != nil {
		bound.Spec.VolumeSnapshotRef.UID = snapshot.UID
	}
	if !belongs(bound, snapshot) {
		return s.report(ctx, snapshot, "SnapshotContentMisbound", fmt.Sprintf("VolumeSnapshotContent [%s] is bound to a different snapshot", content.Name))
	}
	var tx sdk.Transaction
	update(&tx, content, bound)
	update(&tx, snapshot, withFinalizers(snapshot, content))
	if status := mirror(content); tx.Len() == 0 && !equality.Semantic.DeepEqual(snapshot.Status, status) {
		current := snapshot.DeepCopy()
		current.Status = status
		tx.UpdateStatus(current)
	}
	return s.commit(ctx, &tx)
}

// finalize deletes or retains the content of a deleted snapshot, and removes the snapshot's finalizers.
func (s *served) finalize(ctx context.Context, snapshot *snapshotv1.VolumeSnapshot, content *snapshotv1.VolumeSnapshotContent) error {
	var tx sdk.Transaction
	released := snapshot.DeepCopy()
	unprotect(&released.ObjectMeta, sourceFinalizer)
	keep := false
	if content != nil && belongs(content, snapshot) {
		if claims := s.cache.Awaiting(snapshot.Namespace, snapshot.Name); len(claims) > 0 && content.DeletionTimestamp == nil {
			s.cfg.Events.EventAbout(snapshot, corev1.EventTypeWarning, "SnapshotDeletePending", "Snapshot is being used to restore PersistentVolumeClaim %q", claims[0].Name)
			return nil
		}
		marked := content.DeepCopy()
		metav1.SetMetaDataAnnotation(&marked.ObjectMeta, annotationDeleted, "yes")
		keep = content.Spec.DeletionPolicy == snapshotv1.VolumeSnapshotContentDelete
		if keep && content.DeletionTimestamp == nil {
			tx.Update(marked, sdk.Lenient(nil)).Delete(content) // The update fails if the policy has changed.
		} else {
			update(&tx, content, marked)
		}
	}
	if !keep {
		unprotect(&released.ObjectMeta, boundFinalizer)
	}
	update(&tx, snapshot, released)
	return s.commit(ctx, &tx)
}

// releaseClaim removes the finalizer from a local volume's PVC once no snapshot needs the PVC.
func (s *served) releaseClaim(ctx context.Context, req controller.Request) (time.Duration, error) {
	claim, ok := s.cache.Claims.Get(req.Namespace, req.Name)
	if !ok || !slices.Contains(claim.Finalizers, claimFinalizer) ||
		slices.ContainsFunc(s.unfinishedOf(req.Namespace, req.Name), func(v *snapshotv1.VolumeSnapshot) bool { return statusOf(v).Error == nil }) {
		return 0, nil
	}
	if volume, ok := s.cache.Volumes.Get("", claim.Spec.VolumeName); ok && volumebinding.LocalHost(volume) == "" {
		return 0, nil
	}
	// The cache may lack a snapshot that was just created, and the PVC may already be deleted.
	for snapshot, err := range sdk.All[*snapshotv1.VolumeSnapshot](ctx, s.cfg.Client, sdk.ListOptions{Namespace: req.Namespace}) {
		if err != nil {
			return 0, err
		}
		if claimName(snapshot) != req.Name || !unfinished(snapshot) {
			continue
		}
		// A failed snapshot does not need the PVC, unless its error is from before its content was created.
		content, err := confirmed(ctx, s.cfg.Client, s.contents, "", contentName(snapshot))
		if err != nil || statusOf(snapshot).Error == nil || (content != nil && pending(content)) {
			return time.Second, err
		}
	}
	released := claim.DeepCopy()
	unprotect(&released.ObjectMeta, claimFinalizer)
	return 0, s.commit(ctx, new(sdk.Transaction).Update(released))
}
