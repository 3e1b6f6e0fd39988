package devices

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/dynamic-resource-allocation/cel"
	"k8s.io/dynamic-resource-allocation/structured"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/bounded/celenv"
)

// These errors end a scheduling attempt, but a later attempt may succeed without any change in the cluster.
var (
	// ErrTimeout means that the search on one node took too long.
	ErrTimeout = errors.New("timed out trying to allocate devices")
	// ErrThrottled means that the Limiter allowed no search.
	ErrThrottled = errors.New("device allocation is delayed, because the ResourceClaims of this namespace took too long to allocate")
)

const (
	maxShapes      = 32
	maxExpressions = 128
)

// shape remembers the search results for claims with the same specs, such as those of one template. Nodes
// are only searched again after their pools change, and nodes that access the same devices share a search.
type shape struct {
	matching map[uint64]bool    // by pool.contents: whether any request could select a device
	verdicts map[string]verdict // by the states and masks of the matching pools
}

type verdict struct {
	reason string // empty if the claims can be allocated
	score  int64
}

// search is a set of unallocated claims to allocate together.
type search struct {
	*Cache
	shape     *shape
	namespace string
	wanted    []*resourcev1.ResourceClaim
	// mappings are set if the last claim is a new one for extended resources.
	mappings []corev1.ContainerExtendedResourceRequest

	pools []*pool // the result of narrow
	key   []byte
}

func (c *Cache) newSearch(claims []*resourcev1.ResourceClaim) *search {
	var key []byte
	for _, claim := range claims {
		spec, _ := claim.Spec.Marshal() // A decoded object always encodes.
		key = append(binary.AppendUvarint(key, uint64(len(spec))), spec...)
	}
	s := c.shapes[string(key)]
	if s == nil {
		for other := range c.shapes {
			if len(c.shapes) >= maxShapes {
				delete(c.shapes, other)
			}
		}
		s = &shape{matching: map[uint64]bool{}, verdicts: map[string]verdict{}}
		c.shapes[string(key)] = s
	}
	// Most results are obsolete by now.
	if limit := 4 * (len(c.reach) + len(c.pools) + 16); len(s.verdicts) > limit || len(s.matching) > limit {
		clear(s.verdicts)
		clear(s.matching)
	}
	return &search{Cache: c, shape: s, namespace: claims[0].Namespace, wanted: claims}
}

// evaluate returns whether and how well the claims can be allocated on a node.
func (s *search) evaluate(node *corev1.Node) (verdict, error) {
	if err := s.narrow(node); err != nil {
		return verdict{}, err
	}
	v, ok := s.shape.verdicts[string(s.key)]
	if ok {
		return v, nil
	}
	if !s.limiter.Allow(s.namespace) {
		return v, ErrThrottled
	}
	results, err := s.allocate(node)
	switch {
	case errors.Is(err, structured.ErrFailedAllocationOnNode):
		v.reason = err.Error()
	case err != nil:
		return v, err
	case len(results) == 0:
		v.reason = reasonNoDevices
	}
	for i := range results {
		v.score += preference(s.wanted[i], &results[i])
	}
	s.shape.verdicts[string(s.key)] = v
	return v, nil
}

// narrow sets pools to those that matter on the node, and key to the state of those pools.
func (s *search) narrow(node *corev1.Node) error {
	s.pools, s.key = s.pools[:0], s.key[:0]
	for _, r := range s.reachable(node) {
		matching, ok := s.shape.matching[r.contents]
		if !ok {
			if !s.limiter.Allow(s.namespace) {
				return ErrThrottled
			}
			if err := s.run(node, func(ctx context.Context) error { matching = s.mayUse(ctx, r.pool); return ctx.Err() }); err != nil {
				return err
			}
			s.shape.matching[r.contents] = matching
		}
		if matching {
			s.pools, s.key = append(s.pools, r.pool), append(binary.AppendUvarint(s.key, r.state), r.mask...)
		}
	}
	return nil
}

// mayUse reports whether a pool can affect the result. The allocator reports a selector's errors.
func (s *search) mayUse(ctx context.Context, p *pool) bool {
	if !p.complete() {
		return true
	}
	for _, claim := range s.wanted {
		for i := range claim.Spec.Devices.Requests {
			for _, r := range alternatives(&claim.Spec.Devices.Requests[i]) {
				for _, slice := range s.slicesOf(p) {
					for i := range slice.Spec.Devices {
						if ok, err := s.matches(ctx, &r, p.driver, &slice.Spec.Devices[i]); ok || err != nil {
							return true
						}
					}
				}
			}
		}
	}
	return false
}

// matches evaluates the selectors of a request and of its class.
func (c *Cache) matches(ctx context.Context, r *resourcev1.DeviceSubRequest, driver string, d *resourcev1.Device) (bool, error) {
	class, err := c.classes.Get(r.DeviceClassName)
	if err != nil {
		return false, err
	}
	input := cel.Device{Driver: driver, AllowMultipleAllocations: d.AllowMultipleAllocations, Attributes: d.Attributes, Capacity: d.Capacity}
	for _, selector := range slices.Concat(class.Spec.Selectors, r.Selectors) {
		if selector.CEL == nil {
			return false, errors.New("unknown selector type")
		}
		program := c.compiled.GetOrCompile(selector.CEL.Expression)
		if program.Error != nil {
			return false, program.Error
		}
		if ok, _, err := program.DeviceMatches(ctx, input); !ok || err != nil {
			return false, err
		}
		if err := ctx.Err(); err != nil {
			return false, err
		}
	}
	return true, nil
}

// allocate searches the pools that narrow chose. It returns one result per claim, or none.
func (s *search) allocate(node *corev1.Node) (results []resourcev1.AllocationResult, err error) {
	err = s.run(node, func(ctx context.Context) error {
		if err := s.compile(ctx); err != nil {
			return err
		}
		var all []*resourcev1.ResourceSlice
		for _, p := range s.pools {
			all = append(all, s.slicesOf(p)...)
		}
		// These are the features that Kubernetes enables by default.
		allocator, err := structured.NewAllocator(ctx, structured.Features{
			AdminAccess: true, ConsumableCapacity: true, DeviceBindingAndStatus: true, DeviceTaints: true,
			FractionalCapacityRange: true, PartitionableDevices: true, PrioritizedList: true,
		}, allocated(s.pools), s.classes, all, s.compiled)
		if err == nil {
			results, err = allocator.Allocate(ctx, node, s.wanted)
		}
		return err
	})
	return results, err
}

// compile caches the claims' selectors, because the allocator cannot be interrupted while it compiles them.
func (s *search) compile(ctx context.Context) error {
	for _, claim := range s.wanted {
		for i := range claim.Spec.Devices.Requests {
			for _, r := range alternatives(&claim.Spec.Devices.Requests[i]) {
				for _, selector := range r.Selectors {
					if selector.CEL != nil && ctx.Err() == nil {
						s.compiled.GetOrCompile(selector.CEL.Expression)
					}
				}
			}
		}
	}
	return ctx.Err()
}

// run calls f within the limiter's time limit.
func (s *search) run(node *corev1.Node, f func(context.Context) error) (err error) {
	if s.compiled == nil {
		celenv.Install()
		s.compiled = cel.NewCache(maxExpressions, cel.Features{EnableConsumableCapacity: true})
	}
	s.limiter.Run(s.namespace, func(ctx context.Context) {
		if err = f(ctx); err != nil && ctx.Err() != nil {
			err = fmt.Errorf("node %s: %w", node.Name, ErrTimeout)
		}
	})
	return err
}

// alternatives returns a request's subrequests, named as in an allocation, or else the request itself.
func alternatives(r *resourcev1.DeviceRequest) []resourcev1.DeviceSubRequest {
	if e := r.Exactly; e != nil {
		return []resourcev1.DeviceSubRequest{{
			Name: r.Name, DeviceClassName: e.DeviceClassName, Selectors: e.Selectors, AllocationMode: e.AllocationMode, Count: e.Count, Tolerations: e.Tolerations,
		}}
	}
	out := slices.Clone(r.FirstAvailable)
	for i := range out {
		out[i].Name = r.Name + "/" + out[i].Name
	}
	return out
}

func adminAccess(r *resourcev1.DeviceRequest) bool {
	return r.Exactly != nil && ptr.Deref(r.Exactly.AdminAccess, false)
}

// preference is higher the earlier the allocated subrequests are in their prioritized lists.
func preference(claim *resourcev1.ResourceClaim, a *resourcev1.AllocationResult) (score int64) {
	for _, r := range claim.Spec.Devices.Requests {
		for i, sub := range r.FirstAvailable {
			name := r.Name + "/" + sub.Name
			if slices.ContainsFunc(a.Devices.Results, func(d resourcev1.DeviceRequestAllocationResult) bool { return d.Request == name }) {
				score += int64(resourcev1.FirstAvailableDeviceRequestMaxSize - i)
			}
		}
	}
	return score
}
