package redeploy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

// Guard rejects a manifest that endangers data or cannot run, whether or not its own object exists.
func (a *Adapter) Guard(ctx context.Context, m manifest.Manifest) error {
	err := cmp.Or(rejectOwners(m), a.guardPods(ctx, m))
	if err == nil && isAutoscaler(m) {
		err = a.guardAutoscaler(ctx, m)
	}
	if err != nil {
		return fmt.Errorf("%s (%s): %w", m, m.From, err)
	}
	return nil
}

// rejectOwners returns an error if a manifest has ownerReferences. The garbage collector deletes an object whose owners'
// UIDs do not exist, as happens with a manifest that was exported from another cluster.
func rejectOwners(m manifest.Manifest) error {
	type owned struct {
		Metadata struct{ OwnerReferences []any }
	}
	var object struct {
		owned
		Spec struct{ VolumeClaimTemplates []owned }
	}
	_ = json.Unmarshal(m.JSON, &object) // The server reports invalid values.
	for _, o := range append(object.Spec.VolumeClaimTemplates, object.owned) {
		if len(o.Metadata.OwnerReferences) > 0 {
			return errors.New("remove ownerReferences, because the garbage collector could delete data without a confirmation")
		}
	}
	return nil
}

var errScaleDown = errors.New("this change can remove pods from a StatefulSet, and whenScaled: Delete would delete their PVCs: " +
	"first set whenScaled to Retain, or make the change with kubectl")

func deletesClaims(set *appsv1.StatefulSet) bool {
	policy := ptr.Deref(set.Spec.PersistentVolumeClaimRetentionPolicy, appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{})
	return policy.WhenScaled == appsv1.DeletePersistentVolumeClaimRetentionPolicyType && len(set.Spec.VolumeClaimTemplates) > 0
}

// guardAutoscaler rejects an autoscaler that can scale an existing StatefulSet which deletesClaims further down than before.
func (a *Adapter) guardAutoscaler(ctx context.Context, m manifest.Manifest) error {
	next := parseAutoscaler(m)
	target := next.Spec.ScaleTargetRef
	if target.Kind != "StatefulSet" {
		return nil
	}
	namespace := cmp.Or(m.Namespace, a.Namespace)
	set, err := sdk.Get[*appsv1.StatefulSet](ctx, a.Inventory.Client, namespace, target.Name)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil || !deletesClaims(set) {
		return err
	}
	floor := ptr.Deref(set.Spec.Replicas, 1)
	live, err := sdk.Get[autoscaler](ctx, a.Inventory.Client, namespace, m.Name)
	switch {
	case apierrors.IsNotFound(err):
	case err != nil:
		return err
	case live.Spec.ScaleTargetRef == target:
		floor = ptr.Deref(live.Spec.MinReplicas, 1)
	}
	if ptr.Deref(next.Spec.MinReplicas, 1) < floor {
		return errScaleDown
	}
	return nil
}

// guardScaleDown rejects a manifest that removes pods from a StatefulSet which deletes the PVCs of such pods.
func (a *Adapter) guardScaleDown(ctx context.Context, m manifest.Manifest) error {
	live, next, err := preview[*appsv1.StatefulSet](ctx, a, m)
	if err != nil || !deletesClaims(next) {
		return err
	}
	scaler, err := a.autoscalerOf(ctx, m)
	if err != nil {
		return err
	}
	first, end := ordinals(live)
	nextFirst, nextEnd := ordinals(next)
	shrinks := first < end && (nextFirst > first || nextEnd < end)
	if shrinks || (scaler != nil && !deletesClaims(live)) {
		return errScaleDown
	}
	return nil
}

func ordinals(set *appsv1.StatefulSet) (first, end int32) {
	first = ptr.Deref(set.Spec.Ordinals, appsv1.StatefulSetOrdinals{}).Start
	return first, first + ptr.Deref(set.Spec.Replicas, 1)
}

// guardVolume rejects a manifest after which a PersistentVolume without its PVC would be reclaimed.
func (a *Adapter) guardVolume(ctx context.Context, m manifest.Manifest) error {
	live, next, err := preview[*corev1.PersistentVolume](ctx, a, m)
	if err != nil || live.Spec.ClaimRef == nil || next.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain {
		return err
	}
	isRetained := live.Status.Phase == corev1.VolumeReleased && live.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain
	claim := ptr.Deref(next.Spec.ClaimRef, corev1.ObjectReference{})
	losesClaim := claim.UID != live.Spec.ClaimRef.UID || claim.Namespace != live.Spec.ClaimRef.Namespace || claim.Name != live.Spec.ClaimRef.Name
	if claim.UID != "" && (isRetained || losesClaim) {
		return errors.New("this change would delete the volume's data: set persistentVolumeReclaimPolicy to Retain, or make the change with kubectl")
	}
	return nil
}

// preview returns an object before and after its manifest is applied.
func preview[T sdk.Object](ctx context.Context, a *Adapter, m manifest.Manifest) (live, next T, err error) {
	live, err = sdk.Get[T](ctx, a.Inventory.Client, m.Namespace, m.Name)
	if err != nil {
		return live, next, err
	}
	var tx sdk.Transaction
	if first := Takeover(sdk.MetadataOf(nil, sdk.TypeName(live)), live, a.Manager); first != nil {
		tx.Add(*first)
	}
	tx.Add(sdk.ApplyOp[T](a.Manager, m.JSON, append(slices.Clone(a.Options), sdk.Force())...))
	done, err := tx.DryRun(ctx, a.Inventory.Client)
	if err != nil {
		return live, next, err
	}
	next, err = sdk.Stored[T](done, tx.Len()-1)
	return live, next, err
}
