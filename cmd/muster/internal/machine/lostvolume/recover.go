package lostvolume

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/sdk"
)

const (
	pollInterval = 500 * time.Millisecond
	// waitLimit limits the wait for a node to report a loss, and for a PVC's pods to terminate.
	waitLimit = 3 * time.Minute
)

// poll calls done until it returns true or an error. pending describes what has not happened by waitLimit.
func poll(ctx context.Context, pending string, done func() (bool, error)) error {
	for end := time.Now().Add(waitLimit); time.Now().Before(end); {
		if finished, err := done(); finished || err != nil {
			return err
		}
		if !wait.Sleep(ctx, pollInterval) {
			return context.Cause(ctx)
		}
	}
	return errors.New(pending)
}

// each calls do with the current state of each volume that is still on its node. One failure does not stop the others.
func (p Plan) each(ctx context.Context, client *sdk.Client, do func(volume) error) error {
	var failures []error
	for _, v := range p {
		pv, err := sdk.Get[*corev1.PersistentVolume](ctx, client, "", v.pv.Name)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err == nil && volumebinding.LocalHost(pv) == volumebinding.LocalHost(v.pv) {
			v.pv = pv
			err = do(v)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("recover volume %s: %w", v, err))
		}
	}
	return errors.Join(failures...)
}

// AwaitLoss waits until a reinstalled node has confirmed that it lacks the data.
func (p Plan) AwaitLoss(ctx context.Context, client *sdk.Client) error {
	return poll(ctx, "the node has not reported which volumes it has lost: see `muster volume list -A`", func() (bool, error) {
		reported := true
		err := p.each(ctx, client, func(v volume) error {
			reported = reported && localvolume.DataLost(v.pv) != ""
			return nil
		})
		return reported, err
	})
}

// Promote promotes the standbys. The caller has made sure that the primary no longer writes.
func (p Plan) Promote(ctx context.Context, o volumeclient.Operator) error {
	return p.each(ctx, o.Client, func(v volume) error {
		if v.standby.IsZero() {
			return nil
		}
		return o.PromoteConfirmed(ctx, v.pv)
	})
}

// Restore gives the other PVCs a new volume, which is empty if there is no backup. The lost volumes' Node must be
// deleted, or must have reported the loss.
func (p Plan) Restore(ctx context.Context, o volumeclient.Operator) error {
	return p.each(ctx, o.Client, func(v volume) (err error) {
		switch {
		case !v.standby.IsZero():
			return errors.New("its standby was not promoted")
		case v.backup != nil:
			err = v.restore(ctx, o)
		case v.claim != nil:
			err = v.recreateClaim(ctx, o)
		}
		if err != nil {
			return err
		}
		return v.deleteLost(ctx, o.Client)
	})
}

// restore follows the restore of an interrupted command, if there is one.
func (v volume) restore(ctx context.Context, o volumeclient.Operator) error {
	into := &recoveryv1.GetProgressRequest{Namespace: v.claim.Namespace, Claim: v.claim.Name}
	now, err := recoveryv1.NewRecoveryServiceClient(o.Client.Conn()).GetProgress(ctx, into)
	if err != nil {
		return err
	}
	isRunning := now.GetPhase() == recoveryv1.Phase_PHASE_COPYING || now.GetPhase() == recoveryv1.Phase_PHASE_RESTARTING
	if !isRunning && now.GetVolume() == v.pv.Name {
		if _, err := volumeclient.Restore(ctx, o.Client, v.restoreRequest()); err != nil {
			return err
		}
	}
	result, err := volumeclient.AwaitRestore(ctx, o.Client, into, v.pv.Name, o.Out)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintln(o.Out, result.Text)
	return nil
}

// recreateClaim replaces the PVC with one that has no volume. A StatefulSet may create that PVC first.
func (v volume) recreateClaim(ctx context.Context, o volumeclient.Operator) error {
	old := v.claim
	err := sdk.Delete[*corev1.PersistentVolumeClaim](ctx, o.Client, old.Namespace, old.Name, sdk.DeleteOptions{UID: old.UID})
	if err != nil && !isGone(err) {
		return err
	}
	err = poll(ctx, "the PVC is still terminating", func() (bool, error) {
		now, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, o.Client, old.Namespace, old.Name)
		if apierrors.IsNotFound(err) || (err == nil && now.UID != old.UID) {
			return true, nil
		}
		return false, errors.Join(err, deleteUsers(ctx, o.Client, old))
	})
	if err != nil || old.DeletionTimestamp != nil {
		return err
	}
	if _, err := sdk.Create(ctx, o.Client, withoutVolume(old)); err != nil && !apierrors.IsAlreadyExists(err) {
		return err
	}
	_, _ = fmt.Fprintf(o.Out, "PVC %s now gets an empty volume\n", v)
	return nil
}

func isGone(err error) bool { return apierrors.IsNotFound(err) || apierrors.IsConflict(err) }

// deleteUsers deletes the pods that keep a PVC from terminating.
func deleteUsers(ctx context.Context, client *sdk.Client, claim *corev1.PersistentVolumeClaim) error {
	for pod, err := range sdk.All[*corev1.Pod](ctx, client, sdk.ListOptions{Namespace: claim.Namespace}) {
		if err != nil {
			return err
		}
		if pod.Spec.NodeName == "" || pod.DeletionTimestamp != nil || !slices.Contains(volumebinding.ClaimNames(pod), claim.Name) {
			continue
		}
		if err := sdk.Delete[*corev1.Pod](ctx, client, pod.Namespace, pod.Name, sdk.DeleteOptions{UID: pod.UID}); err != nil && !isGone(err) {
			return err
		}
	}
	return nil
}

func withoutVolume(old *corev1.PersistentVolumeClaim) *corev1.PersistentVolumeClaim {
	old = old.DeepCopy()
	claim := &corev1.PersistentVolumeClaim{Spec: old.Spec,
		Namespace: old.Namespace, Name: old.Name, Labels: old.Labels, Annotations: old.Annotations, OwnerReferences: old.OwnerReferences}
	claim.Spec.VolumeName, claim.Spec.DataSource, claim.Spec.DataSourceRef = "", nil, nil
	for _, key := range []string{
		volumebinding.AnnotationBindCompleted, volumebinding.AnnotationBoundByController, volumebinding.AnnotationSelectedNode,
		localvolume.AnnotationProvisionOn, localvolume.AnnotationRestore, localvolume.AnnotationRestoring,
	} {
		delete(claim.Annotations, key)
	}
	return claim
}

// deleteLost deletes the lost volume, with the PVC to which a restore has bound it. A standby may have writes that the
// backup lacks, so such a volume stays.
func (v volume) deleteLost(ctx context.Context, client *sdk.Client) error {
	pv, err := sdk.Get[*corev1.PersistentVolume](ctx, client, "", v.pv.Name)
	if apierrors.IsNotFound(err) || (err == nil && v.backup != nil && localvolume.PlacementOf(pv).HasCopies()) {
		return nil
	}
	if err != nil {
		return err
	}
	holder, err := claimOf(ctx, client, pv)
	if err != nil {
		return err
	}
	if holder != nil {
		if v.backup == nil || holder.UID == v.claim.UID {
			return fmt.Errorf("PVC %s still uses the lost volume", holder.Name)
		}
		err := sdk.Delete[*corev1.PersistentVolumeClaim](ctx, client, holder.Namespace, holder.Name, sdk.DeleteOptions{UID: holder.UID})
		if err != nil && !isGone(err) {
			return err
		}
	}
	if err := sdk.Delete[*corev1.PersistentVolume](ctx, client, "", pv.Name, sdk.DeleteOptions{UID: pv.UID}); !isGone(err) {
		return err
	}
	return nil
}

// Gather moves the recovered volumes to a node. Their data is safe wherever it is.
func (p Plan) Gather(ctx context.Context, o volumeclient.Operator, node string) error {
	var failures []error
	for _, v := range p {
		if !v.hasSource() {
			continue
		}
		pv, err := o.Find(ctx, v.claim.Namespace, "pvc/"+v.claim.Name)
		if err == nil {
			err = o.Move(ctx, pv, node)
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}
