package loadbalancer

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/lbpool"
)

// users are the Services that share one pool address, according to MetalLB's rules.
type users struct {
	first *corev1.Service
	ports map[Port]*corev1.Service
}

// conflict returns why a Service cannot share the address, or "".
func (u *users) conflict(s *corev1.Service) string {
	switch key := lbpool.SharingKey(s); {
	case key == "":
		return nameOf(u.first)
	case key != lbpool.SharingKey(u.first):
		return nameOf(u.first) + ": to share it, give both the same value of metallb.io/allow-shared-ip"
	case !maps.Equal(localSelector(s), localSelector(u.first)):
		return nameOf(u.first) + ": to share it, give both externalTrafficPolicy Cluster, or both Local and the same selector"
	}
	for i := range s.Spec.Ports {
		if port := portOf(&s.Spec.Ports[i]); u.ports[port] != nil {
			return fmt.Sprintf("%s: both use port %s", nameOf(u.ports[port]), port)
		}
	}
	return ""
}

// localSelector selects the pods that the announcing node must run; nil if any node will do.
func localSelector(s *corev1.Service) map[string]string {
	if isLocal(s) {
		return s.Spec.Selector
	}
	return nil
}

// conflict describes the holder that prevents a Service from using an address, or returns "".
func (l *allocator) conflict(s *corev1.Service, a netip.Addr) string {
	if u := l.users[a]; u != nil {
		return u.conflict(s)
	}
	if who := l.holders[a]; who != nameOf(s) {
		return who
	}
	return ""
}

// take gives a Service an address.
func (l *allocator) take(s *corev1.Service, a netip.Addr) {
	if l.users[a] == nil {
		l.users[a] = &users{first: s, ports: map[Port]*corev1.Service{}}
		if key := lbpool.SharingKey(s); key != "" {
			l.shared[key] = append(l.shared[key], a)
		}
	}
	for i := range s.Spec.Ports {
		l.users[a].ports[portOf(&s.Spec.Ports[i])] = s
	}
}

// shareable returns an address of the family that the Service can share with others, if there is one.
func (l *allocator) shareable(s *corev1.Service, ipv6 bool) netip.Addr {
	for _, a := range l.shared[lbpool.SharingKey(s)] {
		if a.Is6() == ipv6 && l.pool.Contains(a) && l.conflict(s, a) == "" {
			return a
		}
	}
	return netip.Addr{}
}

// leastRecentlyEdited orders Services for conflicts over an address that they already have: the
// Service whose edit caused the conflict loses the address.
func leastRecentlyEdited(services []*corev1.Service) []*corev1.Service {
	edited := func(s *corev1.Service) time.Time {
		last := s.CreationTimestamp.Time
		for i := range s.ManagedFields {
			if e := &s.ManagedFields[i]; e.Subresource == "" && e.Time != nil && e.Time.After(last) {
				last = e.Time.Time
			}
		}
		return last
	}
	return slices.SortedStableFunc(slices.Values(services), func(a, b *corev1.Service) int { return edited(a).Compare(edited(b)) })
}

// groupByAddress groups the Services that one node must announce together, because they share an
// address directly or through a dual-stack Service. Services without an address are omitted.
func groupByAddress(services []*corev1.Service, given map[*corev1.Service][]netip.Addr) (groups [][]*corev1.Service) {
	at := map[netip.Addr][]*corev1.Service{}
	for _, s := range services {
		for _, a := range given[s] {
			at[a] = append(at[a], s)
		}
	}
	grouped := map[*corev1.Service]bool{}
	for _, s := range services {
		if grouped[s] || len(given[s]) == 0 {
			continue
		}
		group := []*corev1.Service{s}
		grouped[s] = true
		for i := 0; i < len(group); i++ {
			for _, a := range given[group[i]] {
				for _, other := range at[a] {
					if !grouped[other] {
						group, grouped[other] = append(group, other), true
					}
				}
				delete(at, a)
			}
		}
		groups = append(groups, group)
	}
	return groups
}
