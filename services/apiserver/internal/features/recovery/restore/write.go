package restore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// writer changes a running cluster, or the state of a cluster that is being restored.
type writer struct {
	objects *objects.Service
	replica objects.Replica
}

func asServer(ctx context.Context, name string) context.Context {
	return objects.WithManager(access.AsServer(ctx, name, ""), manager)
}

func (w writer) apply(ctx context.Context, operations ...*storev1.Operation) error {
	result, err := w.replica.Apply(ctx, &storev1.Transaction{Operations: operations})
	if err == nil && result.GetFailedOperation() >= 0 {
		return errChanged
	}
	return err
}

func (w writer) target(obj registry.Object) objects.Target {
	kind, _ := w.objects.Kinds().Of(obj) // Built-in kinds are always served.
	return objects.Target{Kind: kind, Namespace: obj.GetNamespace(), Name: obj.GetName()}
}

type fields = map[string]any

// patch returns a merge patch of this instance of an object.
func (w writer) patch(obj registry.Object, metadata, spec fields) objects.Change {
	metadata["uid"] = obj.GetUID()
	patch := fields{"metadata": metadata}
	if spec != nil {
		patch["spec"] = spec
	}
	data, err := json.Marshal(patch)
	if err != nil {
		panic("restore: a patch cannot be encoded: " + err.Error())
	}
	return objects.Change{Target: w.target(obj), Patch: &objects.Patch{Type: types.MergePatchType, Data: data}}
}

// remove returns the changes that delete an object without waiting for its node or its finalizers.
func (w writer) remove(obj registry.Object) []objects.Change {
	now := &metav1.DeleteOptions{
		GracePeriodSeconds: new(int64(0)),
		Preconditions:      metav1.NewUIDPreconditions(string(obj.GetUID())),
	}
	changes := []objects.Change{{Target: w.target(obj), Delete: now}}
	if len(obj.GetFinalizers()) == 0 {
		return changes
	}
	// Either change can be the one that removes the object.
	changes = append(changes, w.patch(obj, fields{"finalizers": nil}, nil))
	grace := obj.GetDeletionGracePeriodSeconds()
	inGracePeriod := grace != nil && *grace > 0
	if obj.GetDeletionTimestamp() == nil || inGracePeriod {
		slices.Reverse(changes)
	}
	return changes
}

// reschedule takes a pod off a node that no longer exists or lacks the pod's volume. Otherwise a new machine with a
// deleted node's name would inherit the pod, and the scheduler would never place the pod's volumes.
func (w writer) reschedule(ctx context.Context, pod *corev1.Pod) error {
	if pod.Spec.NodeName == "" || podstate.Terminal(pod) {
		return nil
	}
	_, err := w.objects.Transact(ctx, w.remove(pod), false)
	if err == nil && metav1.GetControllerOf(pod) == nil && pod.DeletionTimestamp == nil {
		target := objects.Target{Kind: w.target(pod).Kind, Namespace: pod.Namespace}
		_, err = w.objects.Create(ctx, target, UnscheduledCopy(pod), false)
	}
	if err != nil {
		return fmt.Errorf("reschedule pod %s/%s: %w", pod.Namespace, pod.Name, err)
	}
	return nil
}

// UnscheduledCopy returns a pod without its node, and without the fields that a client cannot set on creation.
func UnscheduledCopy(pod *corev1.Pod) *corev1.Pod {
	spec := pod.Spec.DeepCopy()
	spec.NodeName = ""
	spec.EphemeralContainers = nil
	spec.Priority = nil
	spec.PreemptionPolicy = nil
	spec.Overhead = nil
	meta := metav1.ObjectMeta{
		Namespace:       pod.Namespace,
		Name:            pod.Name,
		Labels:          pod.Labels,
		Annotations:     pod.Annotations,
		OwnerReferences: pod.OwnerReferences,
	}
	return &corev1.Pod{ObjectMeta: meta, Spec: *spec}
}

// rescheduleUsers reschedules the pods that use a PVC, except those on the node with a hostname label.
func (w writer) rescheduleUsers(ctx context.Context, view state.View, claim *corev1.PersistentVolumeClaim, except string) error {
	for pod := range stored.List[corev1.Pod](view, "pods", claim.Namespace) {
		if access.HostLabel(pod.Spec.NodeName) == except || !slices.Contains(volumebinding.ClaimNames(pod), claim.Name) {
			continue
		}
		err := w.reschedule(ctx, pod)
		// The step of the pod's other volume, or a controller, may have been faster.
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			return err
		}
	}
	return nil
}

// replace deletes the PersistentVolume of a deleted node, and makes its PVC unbound. The API does not allow
// that, but recreating the PVC would let its StatefulSet create an empty one first.
func (w writer) replace(ctx context.Context, view state.View, r request, s step) error {
	if err := w.rescheduleUsers(ctx, view, s.claim, ""); err != nil {
		return err
	}
	next := r
	if r.Original.UID == s.volume.UID {
		next = newRequest(r.Server, r.Data, s.volume)
	}
	next.Original = ref{}
	next.Claim = ref{Namespace: s.claim.Namespace, Name: s.claim.Name, UID: s.claim.UID}
	claim := awaiting(view, s.claim, s.volume, r.Data.Snapshot)
	unbind, err := stored.Rewrite(view, claims, claim)
	if err != nil {
		return err
	}
	drop, err := stored.Remove(view, volumes, s.volume)
	if err != nil {
		return err
	}
	operations := append(next.put(), drop, unbind)
	if next.id() != r.id() {
		operations = append(operations, r.remove()...)
	}
	return w.apply(ctx, operations...)
}

// unbound returns a copy of a PVC without the traces of its binding, except for the volume's name.
func unbound(claim *corev1.PersistentVolumeClaim) *corev1.PersistentVolumeClaim {
	claim = claim.DeepCopy()
	for _, name := range []string{
		volumebinding.AnnotationBindCompleted,
		volumebinding.AnnotationBoundByController,
		volumebinding.AnnotationSelectedNode,
		volumebinding.AnnotationProvisioner,
		volumebinding.AnnotationBetaProvisioner,
		localvolume.AnnotationRestore,
	} {
		delete(claim.Annotations, name)
	}
	claim.Status = corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimPending}
	return claim
}

// awaiting returns a copy of a PVC that gets a new local volume, which waits for a snapshot of the volume was.
func awaiting(view state.View, claim *corev1.PersistentVolumeClaim, was *corev1.PersistentVolume, snapshot string) *corev1.PersistentVolumeClaim {
	claim = unbound(claim)
	metav1.SetMetaDataAnnotation(&claim.ObjectMeta, localvolume.AnnotationRestore, snapshot)
	spec := &claim.Spec
	spec.VolumeName = ""
	spec.Selector = nil
	spec.DataSource = nil
	spec.DataSourceRef = nil
	if size := *was.Spec.Capacity.Storage(); size.Cmp(*spec.Resources.Requests.Storage()) > 0 {
		spec.Resources.Requests[corev1.ResourceStorage] = size
	}
	class := stored.Get[storagev1.StorageClass](view, "storageclasses.storage.k8s.io", "", volumebinding.ClaimClass(claim))
	if class == nil || class.Provisioner != volumebinding.LocalProvisioner {
		delete(claim.Annotations, corev1.BetaStorageClassAnnotation)
		spec.StorageClassName = new(volumebinding.LocalClass)
	}
	return claim
}

// errChanged means that a step has to be planned again.
var errChanged = errors.New("the volume or its PVC changed concurrently")

// store writes the PVC and the volume of a step, which were read from view, in one transaction with other operations.
func (w writer) store(ctx context.Context, view state.View, s step, operations ...*storev1.Operation) error {
	if s.claim != nil {
		put, err := stored.Rewrite(view, claims, s.claim)
		if err != nil {
			return err
		}
		operations = append(operations, put)
	}
	if s.volume != nil {
		put, err := stored.Rewrite(view, volumes, s.volume)
		if err != nil {
			return err
		}
		operations = append(operations, put)
	}
	return w.apply(ctx, operations...)
}

// mark makes the pods of a volume, or of a PVC that has none yet, wait for the data.
func (w writer) mark(ctx context.Context, view state.View, r request, s step) error {
	if s.volume != nil {
		localvolume.SetSource(s.volume, localvolume.Source{Backup: true})
	} else {
		metav1.SetMetaDataAnnotation(&s.claim.ObjectMeta, localvolume.AnnotationRestore, r.Data.Snapshot)
	}
	return w.store(ctx, view, s)
}

// release lets the pods use a volume, in one transaction with the operations that end or change its request.
func (w writer) release(ctx context.Context, r request, at step, operations []*storev1.Operation) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	view, err := w.replica.Read(ctx) // A transfer takes long.
	if err != nil {
		return err
	}
	s, original := locate(view, r)
	sameVolume := s.volume != nil && s.volume.UID == at.volume.UID
	if !sameVolume || volumebinding.LocalHost(s.volume) != volumebinding.LocalHost(at.volume) {
		return errChanged
	}
	// The volume may have been found on another node. Removing the pods of a deleted PVC would delete the volume.
	if s.claim != nil && s.claim.DeletionTimestamp == nil {
		if err := w.rescheduleUsers(ctx, view, s.claim, volumebinding.LocalHost(s.volume)); err != nil {
			return err
		}
	}
	delete(s.volume.Annotations, localvolume.AnnotationSource)
	if !original {
		r.applyPolicy(s.volume)
	}
	if s.claim != nil {
		delete(s.claim.Annotations, localvolume.AnnotationRestore)
	}
	return w.store(ctx, view, s, operations...)
}

// applyPolicy gives a new volume the policies of the original.
func (r request) applyPolicy(pv *corev1.PersistentVolume) {
	for name, value := range r.Policy {
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, name, value)
	}
	if r.Reclaim == corev1.PersistentVolumeReclaimRetain {
		pv.Spec.PersistentVolumeReclaimPolicy = r.Reclaim
	}
}
