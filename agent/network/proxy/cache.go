package proxy

import (
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
)

// Cache computes rules incrementally. It keeps each Service's result until the Service, one of its
// EndpointSlices or the options change. Objects are compared by pointer, so callers must not modify the
// arguments (as with an informer's objects) or the result. The zero value is ready to use, from one
// goroutine.
type Cache struct {
	node      Options
	services  members[*corev1.Service]
	slices    members[*discoveryv1.EndpointSlice]
	byService map[serviceKey][]*discoveryv1.EndpointSlice
	entries   []entry // sorted by prefix
}

type serviceKey struct{ namespace, name string }

// entry is the cached state of a Service that the node proxies.
type entry struct {
	service      *corev1.Service
	key          serviceKey
	prefix       string        // of its rules' names, which determine the order
	serviceRules *serviceRules // nil until computed
}

// Compute returns the same as the function Compute.
func (c *Cache) Compute(services []*corev1.Service, endpointSlices []*discoveryv1.EndpointSlice, node Options) Rules {
	if c.byService == nil || !reflect.DeepEqual(node, c.node) {
		*c = Cache{node: node, byService: make(map[serviceKey][]*discoveryv1.EndpointSlice, len(services))}
	}
	c.updateServices(services)
	changed := c.updateSlices(endpointSlices)
	perService := make([]*serviceRules, len(c.entries))
	for i := range c.entries {
		e := &c.entries[i]
		if e.serviceRules == nil || changed[e.key] {
			e.serviceRules = serviceRulesOf(e.service, c.byService[e.key], &c.node)
		}
		perService[i] = e.serviceRules
	}
	return combine(perService, &c.node)
}

// updateServices adds entries for new Services, and drops those of deleted ones.
func (c *Cache) updateServices(services []*corev1.Service) {
	added, removed := c.services.replace(services)
	c.entries = slices.DeleteFunc(c.entries, func(e entry) bool { return removed[e.service] })
	for _, s := range added {
		if c.node.serves(s) {
			c.entries = append(c.entries, entry{service: s, key: serviceKey{s.Namespace, s.Name}, prefix: namePrefix(s)})
		}
	}
	if len(added) > 0 {
		slices.SortFunc(c.entries, func(a, b entry) int { return strings.Compare(a.prefix, b.prefix) })
	}
}

// updateSlices indexes the slices by Service, and returns the Services whose slices changed.
func (c *Cache) updateSlices(endpointSlices []*discoveryv1.EndpointSlice) (changed map[serviceKey]bool) {
	added, removed := c.slices.replace(endpointSlices)
	changed = make(map[serviceKey]bool, len(added))
	for s := range removed {
		key := ownerOf(s)
		changed[key] = true
		c.byService[key] = slices.DeleteFunc(c.byService[key], func(other *discoveryv1.EndpointSlice) bool { return other == s })
		if len(c.byService[key]) == 0 {
			delete(c.byService, key)
		}
	}
	for _, s := range added {
		if c.node.uses(s) {
			key := ownerOf(s)
			changed[key] = true
			c.byService[key] = append(c.byService[key], s)
		}
	}
	return changed
}

func ownerOf(s *discoveryv1.EndpointSlice) serviceKey {
	return serviceKey{s.Namespace, s.Labels[discoveryv1.LabelServiceName]}
}

// members is a set that reports additions and removals.
type members[T comparable] struct {
	round int
	seen  map[T]int // the last round that had the element
}

// replace sets the members to the list.
func (m *members[T]) replace(list []T) (added []T, removed map[T]bool) {
	if m.seen == nil {
		m.seen = make(map[T]int, len(list))
	}
	m.round++
	for _, v := range list {
		if m.seen[v] == 0 {
			added = append(added, v)
		}
		m.seen[v] = m.round
	}
	removed = map[T]bool{}
	for v, round := range m.seen {
		if round != m.round {
			removed[v] = true
			delete(m.seen, v)
		}
	}
	return added, removed
}
