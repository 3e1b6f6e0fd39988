package devices

import (
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/dynamic-resource-allocation/resourceclaim"
	"k8s.io/utils/ptr"
)

// bindingTimeout is how long a pod waits for binding conditions, as in Kubernetes.
const bindingTimeout = 10 * time.Minute

// Reservation holds a pod's claims and their devices until it is passed to Cache.Finish.
type Reservation struct {
	// Claims must be written together with the pod's binding.
	Claims []Reserved
	// Waits is true if the pod must not be bound yet, because a device has unmet binding conditions.
	Waits bool
	// Err is set if the devices could not be allocated after all. The binding must fail.
	Err error

	pod *corev1.Pod
}

// Reserved is one claim of a Reservation.
type Reserved struct {
	// Claim is the version that the decision was based on. If it has no resourceVersion, it must be created,
	// and Mappings must be written to the pod's status.
	Claim    *resourcev1.ResourceClaim
	Mappings []corev1.ContainerExtendedResourceRequest

	entry      *claim
	allocation *resourcev1.AllocationResult
	// allocates is true for an assumed allocation. Any of the pods that share the claim may be the first to
	// write it.
	allocates bool
}

// Assume allocates the pod's claims on a feasible node, so that the next pods see the devices as used. It
// returns nil if the pod needs no claim there.
func (c *Claims) Assume(node *corev1.Node) *Reservation {
	if c == nil {
		return nil
	}
	r := &Reservation{pod: c.pod}
	for _, a := range c.allocated {
		r.hold(a.claim)
	}
	if s := c.search(node); s != nil {
		r.Err = s.assume(node, r)
	}
	if len(r.Claims) == 0 && r.Err == nil {
		return nil
	}
	return r
}

// assume searches again, because a remembered result may be that of another node or claim.
func (s *search) assume(node *corev1.Node, r *Reservation) error {
	if err := s.narrow(node); err != nil {
		return err
	}
	results, err := s.allocate(node)
	if err != nil {
		return err
	}
	if len(results) == 0 {
		return errors.New(reasonNoDevices)
	}
	for i, object := range s.wanted {
		e := s.claims[keyOf(object)]
		if e == nil {
			e = &claim{object: object, mappings: s.mappings}
			s.claims[keyOf(object)] = e
		}
		e.assumed = &results[i]
		s.recount(e)
		r.hold(e)
	}
	return nil
}

func (r *Reservation) hold(e *claim) {
	if e.holders == nil {
		e.holders = map[*Reservation]bool{}
	}
	e.holders[r] = true
	r.Claims = append(r.Claims, Reserved{Claim: e.object, Mappings: e.mappings, entry: e, allocation: e.allocation(), allocates: e.object.Status.Allocation == nil})
	r.Waits = r.Waits || len(unmetConditions(e.object, e.allocation())) > 0
}

// Finish ends a reservation, which may be nil. stored are its claims after a successful write, in order.
// Without them, the assumed allocations are reverted.
func (c *Cache) Finish(r *Reservation, stored []*resourcev1.ResourceClaim) {
	if r == nil {
		return
	}
	for i, reserved := range r.Claims {
		e := reserved.entry
		if stored != nil && e.object != nil && !Newer(e.object, stored[i]) {
			e.object = stored[i]
		}
		delete(e.holders, r)
		if len(e.holders) == 0 {
			e.holders, e.assumed, e.mappings = nil, nil, nil
			if e.object != nil && e.object.ResourceVersion == "" {
				c.remove(keyOf(e.object))
			}
		}
		c.recount(e)
	}
}

// Apply returns a copy of the claim's current version that is allocated and reserved for the pod. It fails
// if the claim has changed in a way that invalidates the decision.
func (r *Reserved) Apply(current *resourcev1.ResourceClaim, pod *corev1.Pod, now time.Time) (*resourcev1.ResourceClaim, error) {
	out := current.DeepCopy()
	switch {
	case current.UID != r.Claim.UID || current.DeletionTimestamp != nil:
		return nil, errors.New("it was deleted in the meantime")
	case current.Status.Allocation == nil && r.allocates:
		out.Status.Allocation = r.allocation.DeepCopy()
		out.Status.Allocation.AllocationTimestamp = &metav1.Time{Time: now}
		if !slices.Contains(out.Finalizers, resourcev1.Finalizer) {
			out.Finalizers = append(out.Finalizers, resourcev1.Finalizer)
		}
	case !sameAllocation(current.Status.Allocation, r.allocation):
		return nil, errors.New("its allocation changed in the meantime")
	}
	if !resourceclaim.IsReservedForPod(pod, out, false) {
		out.Status.ReservedFor = append(out.Status.ReservedFor, resourcev1.ResourceClaimConsumerReference{Resource: "pods", Name: pod.Name, UID: pod.UID})
	}
	return out, nil
}

// Unreserve returns a copy of a claim without the pod's reservation. The copy is deallocated if no
// reservation remains.
func Unreserve(claim *resourcev1.ResourceClaim, pod *corev1.Pod) *resourcev1.ResourceClaim {
	out := claim.DeepCopy()
	out.Status.ReservedFor = slices.DeleteFunc(out.Status.ReservedFor, func(r resourcev1.ResourceClaimConsumerReference) bool { return r.UID == pod.UID })
	if len(out.Status.ReservedFor) == 0 {
		out.Status = resourcev1.ResourceClaimStatus{}
	}
	return out
}

// sameAllocation reports whether two allocations, which may be nil, have the same devices and nodes.
func sameAllocation(a, b *resourcev1.AllocationResult) bool {
	if a == nil || b == nil || a == b {
		return a == b
	}
	return slices.EqualFunc(a.Devices.Results, b.Devices.Results, func(x, y resourcev1.DeviceRequestAllocationResult) bool {
		return x.Driver == y.Driver && x.Pool == y.Pool && x.Device == y.Device && ptr.Equal(x.ShareID, y.ShareID) && ptr.Equal(x.AdminAccess, y.AdminAccess)
	}) && equality.Semantic.DeepEqual(a.NodeSelector, b.NodeSelector)
}

// conditionsOf returns the conditions that the driver reports for an allocated device.
func conditionsOf(claim *resourcev1.ResourceClaim, d *resourcev1.DeviceRequestAllocationResult) []metav1.Condition {
	for _, s := range claim.Status.Devices {
		if s.Driver == d.Driver && s.Pool == d.Pool && s.Device == d.Device && (s.ShareID == nil || *s.ShareID == string(ptr.Deref(d.ShareID, ""))) {
			return s.Conditions
		}
	}
	return nil
}

// unmetConditions describes each binding condition that is not true yet.
func unmetConditions(claim *resourcev1.ResourceClaim, a *resourcev1.AllocationResult) []string {
	var out []string
	for i := range a.Devices.Results {
		d := &a.Devices.Results[i]
		for _, name := range d.BindingConditions {
			if !meta.IsStatusConditionTrue(conditionsOf(claim, d), name) {
				out = append(out, fmt.Sprintf("ResourceClaim %q waits for the DRA driver %s to report the condition %s for device %s", claim.Name, d.Driver, name, d.Device))
			}
		}
	}
	return out
}

// bindingFailure returns why a claim's binding conditions will never be met, or "".
func bindingFailure(claim *resourcev1.ResourceClaim, now time.Time) string {
	a := claim.Status.Allocation
	if a == nil {
		return ""
	}
	for i := range a.Devices.Results {
		d := &a.Devices.Results[i]
		for _, name := range d.BindingFailureConditions {
			if c := meta.FindStatusCondition(conditionsOf(claim, d), name); c != nil && c.Status == metav1.ConditionTrue {
				return fmt.Sprintf("device binding failed: claim=%s, reason=%s, message=%q", claim.Name, c.Reason, c.Message)
			}
		}
	}
	if a.AllocationTimestamp != nil && now.Sub(a.AllocationTimestamp.Time) >= bindingTimeout && len(unmetConditions(claim, a)) > 0 {
		return "device binding timeout: claim=" + claim.Name
	}
	return ""
}
