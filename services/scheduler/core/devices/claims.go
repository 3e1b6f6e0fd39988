package devices

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/dynamic-resource-allocation/resourceclaim"
)

// These reasons are kube-scheduler's; users and tools match on them.
const (
	reasonNoDevices   = "cannot allocate all claims"
	reasonUnavailable = "resourceclaim not available on the node"
)

// Claims are a pod's device requirements. A nil value requires nothing.
type Claims struct {
	// Blocked is the reason why the pod cannot be scheduled on any node, and Remedy says what to do.
	Blocked, Remedy string
	// RetrySoon is true while the cache is not synced.
	RetrySoon bool
	// Generating is true while a claim has not been generated from its template.
	Generating bool

	cache     *Cache
	pod       *corev1.Pod
	allocated []allocatedClaim
	pending   []*resourcev1.ResourceClaim
	// extended are the requested resources that a DeviceClass backs. Devices are allocated for those that a
	// node does not provide itself, unless extendedClaim already exists.
	extended      []corev1.ResourceName
	extendedClaim *claim
	searches      map[string]*search // by the extended resources to allocate
	explained     map[string][2]string
	prioritized   bool // whether any claim has a prioritized list
	err           error
}

type allocatedClaim struct {
	*claim
	nodes *nodeaffinity.LazyErrorNodeSelector // nil for all nodes
	// unusable is true once the stored allocation has kept the pod from a node.
	unusable bool
}

// ResolveClaims returns the pod's current device requirements, or nil if it has none. requests are its
// extended resources.
func (c *Cache) ResolveClaims(pod *corev1.Pod, requests map[corev1.ResourceName]int64, now time.Time) *Claims {
	var extended []corev1.ResourceName
	for name, amount := range requests {
		if amount > 0 && c.extended[name] != "" {
			extended = append(extended, name)
		}
	}
	if len(pod.Spec.ResourceClaims)+len(extended) == 0 {
		return nil
	}
	slices.Sort(extended)
	out := &Claims{cache: c, pod: pod, extended: extended, searches: map[string]*search{}}
	if c.Behind {
		out.RetrySoon, out.Blocked = true, "the scheduler has not loaded the ResourceClaims and ResourceSlices yet"
		return out
	}
	for i := 0; i < len(pod.Spec.ResourceClaims) && out.Blocked == ""; i++ {
		out.Blocked, out.Remedy = out.addNamed(&pod.Spec.ResourceClaims[i], now)
	}
	if out.Blocked == "" && len(extended) > 0 {
		out.Blocked, out.Remedy = out.addExtended(now)
	}
	return out
}

// addNamed resolves an entry of spec.resourceClaims. It returns a reason and a remedy if that blocks the pod.
func (c *Claims) addNamed(ref *corev1.PodResourceClaim, now time.Time) (blocked, remedy string) {
	name, owned, err := resourceclaim.Name(c.pod, ref)
	if err != nil {
		if template := ref.ResourceClaimTemplateName; template != nil {
			c.Generating = true
			remedy = fmt.Sprintf("fix the cause in the pod's FailedResourceClaimCreation event; usually the ResourceClaimTemplate %q is missing, or a ResourceQuota is exceeded", *template)
		}
		return err.Error(), remedy
	}
	if name == nil {
		return "", "" // The pod's status says that it needs no claim.
	}
	e := c.cache.claims[types.NamespacedName{Namespace: c.pod.Namespace, Name: *name}]
	if e == nil {
		remedy = fmt.Sprintf("create the ResourceClaim %q in the namespace %q", *name, c.pod.Namespace)
		if owned {
			c.Generating, remedy = true, "recreate the pod, unless its ResourceClaim is about to be generated"
		}
		return fmt.Sprintf("could not find ResourceClaim %q", c.pod.Namespace+"/"+*name), remedy
	}
	return c.add(e, owned, now)
}

func (c *Claims) add(e *claim, owned bool, now time.Time) (blocked, remedy string) {
	name := e.object.Name
	if e.object.DeletionTimestamp != nil {
		return fmt.Sprintf("resourceclaim %q is being deleted", name), fmt.Sprintf("recreate the ResourceClaim %q once its other pods have terminated", name)
	}
	if owned {
		if err := resourceclaim.IsForPod(c.pod, e.object, false); err != nil {
			return err.Error(), "recreate the pod"
		}
	}
	if slices.Contains(c.pending, e.object) || slices.ContainsFunc(c.allocated, func(a allocatedClaim) bool { return a.claim == e }) {
		return "", ""
	}
	c.prioritized = c.prioritized || slices.ContainsFunc(e.object.Spec.Devices.Requests, func(r resourcev1.DeviceRequest) bool { return r.Exactly == nil })
	allocation := e.allocation()
	if allocation == nil {
		c.pending = append(c.pending, e.object)
		return c.cache.missingClass(e.object)
	}
	if !e.canReserve(c.pod) {
		return fmt.Sprintf("resourceclaim in use: %q is reserved for %d pods, which is the limit", name, resourcev1.ResourceClaimReservedForMaxSize),
			fmt.Sprintf("delete another pod that uses the ResourceClaim %q, or use a separate ResourceClaim", name)
	}
	a := allocatedClaim{claim: e}
	if allocation.NodeSelector != nil {
		a.nodes = nodeaffinity.NewLazyErrorNodeSelector(allocation.NodeSelector)
	}
	blocked = bindingFailure(e.object, now)
	if blocked != "" {
		a.unusable, remedy = true, "check the logs of the DRA driver; the scheduler allocates the ResourceClaim again"
	}
	c.allocated = append(c.allocated, a)
	return blocked, remedy
}

func (c *Cache) missingClass(claim *resourcev1.ResourceClaim) (blocked, remedy string) {
	for i := range claim.Spec.Devices.Requests {
		for _, r := range alternatives(&claim.Spec.Devices.Requests[i]) {
			if _, err := c.classes.Get(r.DeviceClassName); err != nil {
				return fmt.Sprintf("request %s: %v", r.Name, err), fmt.Sprintf("create the DeviceClass %q, which is usually installed with its DRA driver", r.DeviceClassName)
			}
		}
	}
	return "", ""
}

// canReserve reports whether the pod fits into the claim's reservedFor, alongside the pods being bound.
func (e *claim) canReserve(pod *corev1.Pod) bool {
	if len(e.object.Status.ReservedFor)+len(e.holders) < resourcev1.ResourceClaimReservedForMaxSize {
		return true
	}
	users := map[types.UID]bool{pod.UID: true}
	for _, r := range e.object.Status.ReservedFor {
		users[r.UID] = true
	}
	for r := range e.holders {
		users[r.pod.UID] = true
	}
	return len(users) <= resourcev1.ResourceClaimReservedForMaxSize
}

// Filter returns the reasons why the claims cannot be used on the node, or nil. Check Err afterwards.
func (c *Claims) Filter(node *corev1.Node) []string {
	if c == nil {
		return nil
	}
	if a := c.elsewhere(node); a != nil {
		a.unusable = a.object.Status.Allocation != nil // An assumed allocation is reverted instead.
		return []string{reasonUnavailable}
	}
	if v := c.evaluate(node); v.reason != "" {
		return []string{v.reason}
	}
	return nil
}

// elsewhere returns a claim whose allocated devices the node cannot access, or nil.
func (c *Claims) elsewhere(node *corev1.Node) *allocatedClaim {
	for i := range c.allocated {
		if a := &c.allocated[i]; a.nodes != nil {
			if ok, _ := a.nodes.Match(node); !ok {
				return a
			}
		}
	}
	return nil
}

func (c *Claims) evaluate(node *corev1.Node) (v verdict) {
	if s := c.search(node); s != nil && c.err == nil {
		v, c.err = s.evaluate(node)
	}
	if c.err != nil {
		return verdict{reason: c.err.Error()}
	}
	return v
}

// Err returns the error that ended the search, such as a CEL runtime error. As in Kubernetes, the pod must
// then not be scheduled, even if the claims can be allocated on another node.
func (c *Claims) Err() error {
	if c == nil {
		return nil
	}
	return c.err
}

// Score is higher on a feasible node that satisfies earlier entries of the claims' prioritized lists.
func (c *Claims) Score(node *corev1.Node) int64 {
	if c == nil || !c.prioritized {
		return 0
	}
	score := c.evaluate(node).score
	for _, a := range c.allocated {
		score += preference(a.object, a.allocation())
	}
	return score
}

// Stale returns the allocated claims that the pod should give up if it fits on no node. Their allocation
// kept the pod from a node, and they are unreserved or reserved for this pod.
func (c *Claims) Stale() []*resourcev1.ResourceClaim {
	if c == nil {
		return nil
	}
	var out []*resourcev1.ResourceClaim
	for _, a := range c.allocated {
		if a.unusable && a.object != nil && len(a.holders) == 0 &&
			(len(a.object.Status.ReservedFor) == 0 || resourceclaim.IsReservedForPod(c.pod, a.object, false)) {
			out = append(out, a.object)
		}
	}
	return out
}
