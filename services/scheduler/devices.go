package scheduler

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/dynamic-resource-allocation/resourceclaim"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/scheduler/core"
	"github.com/musterhq/muster/services/scheduler/core/devices"
)

// watchDevices records the objects of resource.k8s.io in the device cache.
func (s *Scheduler) watchDevices() {
	s.others = append(s.others,
		watch(s, s.resourceClaimChanged),
		watch(s, func(old, now *resourcev1.ResourceSlice) {
			s.recordDevices(func(d *devices.Cache) { d.SetSlice(old, now) })
		}),
		watch(s, func(old, now *resourcev1.DeviceClass) {
			s.recordDevices(func(d *devices.Cache) { d.SetClass(old, now) })
		}),
		watch(s, func(old, now *resourcev1.DeviceTaintRule) {
			s.recordDevices(func(d *devices.Cache) { d.SetRule(old, now) })
		}),
	)
}

// recordDevices applies a change to the device cache, and retries the pods that could use freed devices.
func (s *Scheduler) recordDevices(change func(*devices.Cache)) {
	for _, node := range s.cache.RecordDevices(change) {
		s.queue.Wake(func(p *core.Pod) bool {
			return p.MayUseDevices() && (node == devices.AnyNode || s.cache.Helps(p, node))
		})
	}
}

func (s *Scheduler) resourceClaimChanged(old, now *resourcev1.ResourceClaim) {
	s.recordDevices(func(d *devices.Cache) { d.SetClaim(old, now) })
	// Another reservation or a metadata change helps no pod.
	if old == nil || now == nil || len(now.Status.ReservedFor) < len(old.Status.ReservedFor) || !old.DeletionTimestamp.Equal(now.DeletionTimestamp) ||
		(old.Status.Allocation == nil) != (now.Status.Allocation == nil) || !equality.Semantic.DeepEqual(old.Status.Devices, now.Status.Devices) {
		s.wakeResourceClaimUsers(cmp.Or(now, old))
	}
}

func (s *Scheduler) wakeResourceClaimUsers(claim *resourcev1.ResourceClaim) {
	extended := claim.Annotations[resourcev1.ExtendedResourceClaimAnnotation] != ""
	s.queue.Wake(func(p *core.Pod) bool {
		if !p.MayUseDevices() || p.Object.Namespace != claim.Namespace {
			return false
		}
		for name := range resourceclaim.PodClaims(p.Object) {
			if name == claim.Name {
				return true
			}
		}
		return extended && devices.ExtendedClaimName(p.Object) == claim.Name
	})
}

// giveUpClaims removes an unschedulable pod's reservations, and deallocates the claims that have no other.
// The claim for its extended resources is deleted, because its requests depend on the node. It returns false
// if the pod must be retried.
func (s *Scheduler) giveUpClaims(ctx context.Context, pod *corev1.Pod, stale []*resourcev1.ResourceClaim) bool {
	if len(stale) == 0 {
		return true
	}
	var tx sdk.Transaction
	for _, claim := range stale {
		if claim.Name != devices.ExtendedClaimName(pod) {
			tx.UpdateStatus(devices.Unreserve(claim, pod))
			continue
		}
		claim = claim.DeepCopy()
		claim.Finalizers = slices.DeleteFunc(claim.Finalizers, func(f string) bool { return f == resourcev1.Finalizer })
		// The API server keeps this status field if a write omits it, and clears it if it is empty.
		tx.Update(claim).Delete(claim).Add(patchStatus(pod, "extendedResourceClaimStatus", map[string]any{"resourceClaimName": nil, "requestMappings": nil}))
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	_, err := tx.Commit(ctx, s.client)
	if err != nil && ctx.Err() == nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
		s.log.Warn("ResourceClaim deallocation failed", "namespace", pod.Namespace, "pod", pod.Name, "error", err)
	}
	return err == nil
}
