package scheduler

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/scheduler/core"
	"github.com/musterhq/muster/services/scheduler/core/devices"
	"github.com/musterhq/muster/services/scheduler/core/storage"
	"github.com/musterhq/muster/services/scheduler/queue"
)

const (
	// maxConflicts is how often a transaction is repeated with the current versions of its ResourceClaims.
	maxConflicts = 5
	// unknownOutcomeDelay is how long devices stay reserved after a lost response. If the allocation was
	// stored, the watch reports it by then.
	unknownOutcomeDelay = time.Minute
	// bindingRejected precedes the API server's reason in the pod's condition.
	bindingRejected = "binding the pod and its ResourceClaims failed: "
)

// sequenceOf returns a key for the pods whose transactions are sent in turn, because they would conflict on a
// shared ResourceClaim.
func sequenceOf(pod *corev1.Pod) string {
	for _, c := range pod.Spec.ResourceClaims {
		if c.ResourceClaimName != nil {
			return pod.Namespace + "/" + *c.ResourceClaimName
		}
	}
	return string(pod.UID)
}

// claimVersions holds the ResourceClaims that a sequence of transactions has read or written, by name.
type claimVersions map[string]*resourcev1.ResourceClaim

func (v claimVersions) newest(claim *resourcev1.ResourceClaim) *resourcev1.ResourceClaim {
	if other, ok := v[claim.Name]; ok && !devices.Newer(claim, other) {
		return other
	}
	return claim
}

// bindWithClaims atomically binds a pod, its PVCs and their volumes, and allocates and reserves its
// ResourceClaims. If the pod must wait, everything but its binding is written, and it stays assumed.
func (s *Scheduler) bindWithClaims(ctx context.Context, it *queue.Item, res *core.Result, versions claimVersions) {
	pod := it.Pod.Object
	err := s.commit(ctx, pod, res, versions)
	for i := 0; i < maxConflicts && apierrors.IsConflict(err) && s.refresh(ctx, res.Devices, versions); i++ {
		err = s.commit(ctx, pod, res, versions)
	}
	if res.Devices != nil {
		s.finishReservation(res.Devices, versions, err)
		if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) { // for example, an exceeded quota
			s.report(ctx, []*queue.Item{it}, []core.Result{{Total: res.Total, Blocked: bindingRejected + sdk.Reason(err)}})
		}
	}
	if err == nil && res.Waits {
		s.cache.Wait(pod.UID)
		if !s.queue.Hold(it) {
			s.cache.Forget(pod.UID)
			s.wake(res.Node.Name)
		}
	} else {
		s.finishBinding(ctx, it, res.Node.Name, err)
	}
	if len(res.Volumes) > 0 {
		s.wakeClaimUsers(pod)
	}
}

// commit sends the transaction, and records the stored ResourceClaims in versions.
func (s *Scheduler) commit(ctx context.Context, pod *corev1.Pod, res *core.Result, versions claimVersions) (err error) {
	defer panics.Recover(s.log, "binding a pod and its claims", &err)
	var tx sdk.Transaction
	addVolumes(&tx, res.Volumes)
	written, err := addResourceClaims(&tx, pod, res, versions)
	if err != nil {
		return err
	}
	if !res.Waits {
		tx.Add(sdk.BindOp(pod, res.Node.Name))
	} else if pod.Status.NominatedNodeName != res.Node.Name {
		// The next leader and autoscalers learn from this where the pod is about to run.
		tx.Add(patchStatus(pod, "nominatedNodeName", res.Node.Name))
	}
	if len(written) > 0 {
		tx.Add(s.whileLeader())
	}
	done, err := tx.Commit(ctx, s.client)
	if err != nil {
		return err
	}
	for _, index := range written {
		claim, err := sdk.Stored[*resourcev1.ResourceClaim](done, index)
		if err != nil {
			return err
		}
		versions[claim.Name] = claim
	}
	if slices.ContainsFunc(res.Volumes, func(b storage.Binding) bool { return b.Volume == nil }) {
		s.recorder.Event(pod, corev1.EventTypeNormal, "WaitForVolumes", "Waiting for volumes to be provisioned for node %s", res.Node.Name)
	}
	if len(written) > 0 && res.Devices.Waits {
		s.recorder.Event(pod, corev1.EventTypeNormal, "BindingConditionsPending", "waiting for binding conditions for device on node %s", res.Node.Name)
	}
	return nil
}

// addVolumes binds PVCs to their volumes, or sets the selected node for their external provisioners.
func addVolumes(tx *sdk.Transaction, bindings []storage.Binding) {
	for _, b := range bindings {
		switch {
		case b.Volume == nil:
			tx.Update(b.Claim)
			continue
		case b.New:
			tx.Create(b.Volume)
		default:
			tx.Update(b.Volume)
		}
		tx.UpdateStatus(latest(b.Volume)).Update(b.Claim).UpdateStatus(latest(b.Claim))
	}
}

// addResourceClaims allocates and reserves the pod's claims. It returns the index of the last operation on
// each claim that it writes. A binding also writes unchanged claims, for their preconditions.
func addResourceClaims(tx *sdk.Transaction, pod *corev1.Pod, res *core.Result, versions claimVersions) (written []int, err error) {
	if res.Devices == nil {
		return nil, nil
	}
	if res.Devices.Err != nil {
		return nil, apierrors.NewConflict(corev1.Resource("pods"), pod.Name, res.Devices.Err)
	}
	for _, r := range res.Devices.Claims {
		current := versions.newest(r.Claim)
		claim, err := r.Apply(current, pod, time.Now())
		switch {
		case err != nil:
			return nil, apierrors.NewConflict(resourcev1.Resource("resourceclaims"), current.Name, err)
		case claim.ResourceVersion == "":
			bare := claim.DeepCopy()
			bare.Status = resourcev1.ResourceClaimStatus{}
			tx.Add(patchStatus(pod, "extendedResourceClaimStatus", corev1.PodExtendedResourceClaimStatus{ResourceClaimName: claim.Name, RequestMappings: r.Mappings}))
			tx.Create(bare).UpdateStatus(claim)
		case len(claim.Finalizers) > len(current.Finalizers):
			tx.Update(claim).UpdateStatus(latest(claim))
		case res.Waits && len(claim.Status.ReservedFor) == len(current.Status.ReservedFor):
			continue
		default:
			tx.UpdateStatus(claim)
		}
		written = append(written, tx.Len()-1)
	}
	return written, nil
}

// refresh reads the claims of a reservation, which may be nil, and reports whether any has changed.
func (s *Scheduler) refresh(ctx context.Context, reservation *devices.Reservation, versions claimVersions) (changed bool) {
	for i := 0; reservation != nil && i < len(reservation.Claims); i++ {
		known := versions.newest(reservation.Claims[i].Claim)
		if claim, err := sdk.Get[*resourcev1.ResourceClaim](ctx, s.client, known.Namespace, known.Name); err == nil && devices.Newer(claim, known) {
			versions[claim.Name], changed = claim, true
		}
	}
	return changed
}

// finishReservation confirms or reverts the assumed allocations after a transaction ended with err.
func (s *Scheduler) finishReservation(r *devices.Reservation, versions claimVersions, err error) {
	if err == nil {
		stored := make([]*resourcev1.ResourceClaim, len(r.Claims))
		for i := range r.Claims {
			stored[i] = versions.newest(r.Claims[i].Claim)
		}
		s.recordDevices(func(d *devices.Cache) { d.Finish(r, stored) })
		return
	}
	revert := func() {
		s.recordDevices(func(d *devices.Cache) { d.Finish(r, nil) })
		for i := range r.Claims {
			s.wakeResourceClaimUsers(r.Claims[i].Claim)
		}
	}
	if sdk.OutcomeUnknown(err) {
		time.AfterFunc(unknownOutcomeDelay, revert)
		return
	}
	revert()
}

// latest returns a copy without a resourceVersion, for a second update in the same transaction.
func latest[T sdk.Object](obj T) T {
	out := obj.DeepCopyObject().(T)
	out.SetResourceVersion("")
	return out
}

// patchStatus merges value into one field of a pod's status. The UID precondition protects a newer pod with
// the same name.
func patchStatus(pod *corev1.Pod, field string, value any) sdk.Operation {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": pod.UID}, "status": map[string]any{field: value}})
	if err != nil {
		panic(fmt.Errorf("encode status.%s: %w", field, err)) // API types always marshal.
	}
	return sdk.PatchOp[*corev1.Pod](pod.Namespace, pod.Name, "status", types.MergePatchType, patch)
}
