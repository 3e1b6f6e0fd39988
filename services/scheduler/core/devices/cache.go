// Package devices implements dynamic resource allocation (DRA) for the scheduler. It allocates the devices
// of ResourceSlices to a pod's ResourceClaims. Like core, it uses no clock and no client.
package devices

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/dynamic-resource-allocation/cel"
)

// AnyNode stands for all nodes in the result of TakeFreed.
const AnyNode = ""

// Limiter bounds the time spent searching for devices, which a user's claim can make arbitrarily long. It is
// called from the goroutine that uses the Cache.
type Limiter interface {
	// Allow reports whether the claims of a namespace may start another search.
	Allow(namespace string) bool
	// Run calls search, and cancels its context when the search takes too long.
	Run(namespace string, search func(context.Context))
}

// Cache holds the observed claims, classes, slices and taint rules, overlaid with assumed allocations, so
// that no device is allocated twice. It is not safe for concurrent use, and modifies no object.
type Cache struct {
	// Behind suspends allocation while a new leader may lack allocations of the previous one.
	Behind bool

	limiter  Limiter
	claims   map[types.NamespacedName]*claim
	classes  classes
	extended map[corev1.ResourceName]string // the class that backs each extended resource
	rules    map[string]*resourcev1.DeviceTaintRule
	pools    map[poolID]*pool
	poolsOn  map[string]map[*pool]bool // by pool.node
	reach    map[string]reach          // by node
	shapes   map[string]*shape
	serial   uint64 // the last ID of a pool's contents or state
	freed    map[string]bool
	compiled *cel.Cache // created on first use, because it is large
}

// claim is a ResourceClaim with the pods whose bindings are about to reserve it.
type claim struct {
	// object is nil after the deletion. It has no resourceVersion if the claim is yet to be created.
	object   *resourcev1.ResourceClaim
	observed bool // whether SetClaim has reported the claim
	// mappings belong to a claim for extended resources that is yet to be created.
	mappings []corev1.ContainerExtendedResourceRequest
	holders  map[*Reservation]bool
	assumed  *resourcev1.AllocationResult // the allocation that the holders write
	counted  *resourcev1.AllocationResult // the allocation that the pools count
}

// allocation returns the stored or assumed allocation, or nil.
func (e *claim) allocation() *resourcev1.AllocationResult {
	if e.object == nil {
		return e.assumed
	}
	return cmp.Or(e.object.Status.Allocation, e.assumed)
}

func keyOf(c *resourcev1.ResourceClaim) types.NamespacedName {
	return types.NamespacedName{Namespace: c.Namespace, Name: c.Name}
}

// NewCache returns an empty cache.
func NewCache(limiter Limiter) *Cache {
	return &Cache{
		limiter: limiter, claims: map[types.NamespacedName]*claim{}, classes: classes{}, extended: map[corev1.ResourceName]string{},
		rules: map[string]*resourcev1.DeviceTaintRule{}, pools: map[poolID]*pool{}, poolsOn: map[string]map[*pool]bool{},
		reach: map[string]reach{}, shapes: map[string]*shape{}, freed: map[string]bool{},
	}
}

// TakeFreed returns the nodes on which devices may have become available since the last call.
func (c *Cache) TakeFreed() []string {
	defer clear(c.freed)
	if c.freed[AnyNode] {
		return []string{AnyNode}
	}
	return slices.Collect(maps.Keys(c.freed))
}

// SetClaim records a ResourceClaim change. As for the other kinds, now is nil after a deletion.
func (c *Cache) SetClaim(old, now *resourcev1.ResourceClaim) {
	if now == nil {
		c.remove(keyOf(old))
		return
	}
	e := c.claims[keyOf(now)]
	if e == nil {
		e = &claim{}
		c.claims[keyOf(now)] = e
	}
	e.observed = true
	if e.object == nil || !Newer(e.object, now) {
		e.object = now
		c.recount(e)
	}
}

func (c *Cache) remove(key types.NamespacedName) {
	if e := c.claims[key]; e != nil {
		delete(c.claims, key)
		e.object = nil
		c.recount(e)
	}
}

// Has reports whether the cache holds this version of a claim or a later one.
func (c *Cache) Has(version *resourcev1.ResourceClaim) bool {
	e := c.claims[keyOf(version)]
	return e != nil && e.observed && !Newer(version, e.object)
}

// Newer reports whether a is a later version of a stored claim than b.
func Newer(a, b *resourcev1.ResourceClaim) bool {
	order, err := resourceversion.CompareResourceVersion(a.ResourceVersion, b.ResourceVersion)
	return err == nil && order > 0
}

// SetClass records a DeviceClass change.
func (c *Cache) SetClass(old, now *resourcev1.DeviceClass) {
	if now == nil {
		delete(c.classes, old.Name)
	} else {
		c.classes[now.Name] = now
	}
	clear(c.shapes)
	clear(c.extended)
	c.freed[AnyNode] = true
	// If several classes name one extended resource, the newest applies, and then the first by name.
	for _, class := range slices.SortedFunc(maps.Values(c.classes), func(a, b *resourcev1.DeviceClass) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(b.Name, a.Name))
	}) {
		c.extended[corev1.ResourceName(resourcev1.ResourceDeviceClassPrefix+class.Name)] = class.Name
		if name := class.Spec.ExtendedResourceName; name != nil {
			c.extended[corev1.ResourceName(*name)] = class.Name
		}
	}
}

// SetRule records a DeviceTaintRule change.
func (c *Cache) SetRule(old, now *resourcev1.DeviceTaintRule) {
	switch {
	case now == nil:
		delete(c.rules, old.Name)
	case old != nil && equality.Semantic.DeepEqual(old.Spec, now.Spec):
		return
	default:
		c.rules[now.Name] = now
	}
	for _, p := range c.pools {
		if p.selectedBy(old) || p.selectedBy(now) {
			c.invalidate(p)
		}
	}
}

// classes implements structured.DeviceClassLister.
type classes map[string]*resourcev1.DeviceClass

// List returns all classes.
func (c classes) List() ([]*resourcev1.DeviceClass, error) {
	return slices.Collect(maps.Values(c)), nil
}

// Get returns a class by name.
func (c classes) Get(name string) (*resourcev1.DeviceClass, error) {
	if class, ok := c[name]; ok {
		return class, nil
	}
	return nil, fmt.Errorf("device class %s does not exist", name)
}
