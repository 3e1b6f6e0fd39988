package proxy_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// TestCacheEqualsFreshComputation changes a small cluster at random. The cache must give what a
// fresh computation gives, sorted, and must not touch what it gave before.
func TestCacheEqualsFreshComputation(t *testing.T) {
	for _, seed := range randtest.Seeds(t, 20) {
		d := dice{rand.New(rand.NewPCG(seed, 0))}
		services, endpoints, node := map[string]*corev1.Service{}, map[int]*discoveryv1.EndpointSlice{}, d.options()
		var cache proxy.Cache
		var gotBefore, wantBefore proxy.Rules
		for step := range 300 {
			for range d.IntN(4) {
				switch n := d.IntN(20); {
				case n < 6:
					s := d.service()
					services[s.Name] = s
				case n < 8:
					delete(services, d.name())
				case n < 16:
					endpoints[d.IntN(8)] = d.slice()
				case n < 19:
					delete(endpoints, d.IntN(8))
				default:
					node = d.options()
				}
			}
			got := cache.Compute(shuffled(d, services), shuffled(d, endpoints), node)
			want := proxy.Compute(shuffled(d, services), shuffled(d, endpoints), node)
			switch {
			case !reflect.DeepEqual(got, want):
				t.Fatalf("seed %d, step %d:\ngot  %+v\nwant %+v", seed, step, got, want)
			case !slices.IsSortedFunc(got.Services, func(a, b proxy.Service) int { return cmp.Compare(a.Name, b.Name) }):
				t.Fatalf("seed %d, step %d: not sorted: %+v", seed, step, got.Services)
			case !reflect.DeepEqual(gotBefore, wantBefore):
				t.Fatalf("seed %d, step %d changed the rules of the step before", seed, step)
			}
			gotBefore, wantBefore = got, want
		}
	}
}

// Equal options in new maps and lists, as the agent makes them each time, are no change.
func TestCacheKeepsWhatIsUnchanged(t *testing.T) {
	var cache proxy.Cache
	services, endpoints := []*corev1.Service{service(nil)}, []*discoveryv1.EndpointSlice{slice(ready("10.244.1.2", "a"))}
	first := func(services ...*corev1.Service) *netip.AddrPort {
		node := proxy.Options{NodeAddresses: addresses("192.0.2.1"), OtherNodes: map[netip.Addr]bool{netip.MustParseAddr("192.0.2.2"): true}}
		return &cache.Compute(services, endpoints, node).Services[0].Endpoints[0]
	}
	if first(services...) != first(services[0], service(func(s *corev1.Service) { s.Name = "zzz" })) {
		t.Error("a new Service had another one computed again")
	}
}

// dice make objects from so few values that they often meet.
type dice struct{ *rand.Rand }

func oneOf[T any](d dice, values ...T) T { return values[d.IntN(len(values))] }

func shuffled[K cmp.Ordered, V any](d dice, m map[K]V) (out []V) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		out = append(out, m[key])
	}
	d.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out
}

// name gives some that sort differently with a port's name behind them.
func (d dice) name() string { return oneOf(d, "web", "web-1", "web2", "weba", "db") }

func (d dice) external() string { return oneOf(d, "192.0.2.1", "192.0.2.2", "203.0.113.9") }

func (d dice) options() proxy.Options {
	return proxy.Options{
		NodeName: "a", Zone: oneOf(d, "x", "y"), NodeAddresses: addresses("192.0.2.1"), SelfServed: addresses("10.96.0.1"),
		OtherNodes: map[netip.Addr]bool{netip.MustParseAddr("192.0.2.2"): oneOf(d, true, false)},
		Programs:   map[proxy.Frontend]bool{{Protocol: proxy.TCP, Address: netip.AddrPortFrom(netip.Addr{}, 80)}: oneOf(d, true, false)},
	}
}

func (d dice) service() *corev1.Service {
	return service(func(s *corev1.Service) {
		s.Name, s.Spec.ClusterIP = d.name(), fmt.Sprintf("10.96.0.%d", 1+d.IntN(9))
		s.Spec.Type = oneOf(d, corev1.ServiceTypeClusterIP, corev1.ServiceTypeLoadBalancer)
		s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{Name: "dns", Protocol: corev1.ProtocolUDP, Port: 53, NodePort: oneOf[int32](d, 0, 30053)})[:1+d.IntN(2)]
		s.Spec.ExternalIPs = []string{d.external(), d.external()}[:d.IntN(3)]
		s.Spec.LoadBalancerSourceRanges = []string{"198.51.100.0/24"}[:d.IntN(2)]
		s.Spec.ExternalTrafficPolicy = oneOf(d, corev1.ServiceExternalTrafficPolicyCluster, corev1.ServiceExternalTrafficPolicyLocal)
		s.Spec.InternalTrafficPolicy = oneOf(d, nil, new(corev1.ServiceInternalTrafficPolicyLocal))
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: d.external()}}
	})
}

func (d dice) slice() *discoveryv1.EndpointSlice {
	s := slice()
	for range d.IntN(4) {
		e := slice(endpoint{fmt.Sprintf("10.244.1.%d", d.IntN(6)), oneOf(d, "a", "b"), d.IntN(3) > 0, d.IntN(3) > 0, d.IntN(3) == 0}).Endpoints[0]
		e.Hints = oneOf(d, nil, &discoveryv1.EndpointHints{ForZones: []discoveryv1.ForZone{{Name: oneOf(d, "x", "y")}}})
		s.Endpoints = append(s.Endpoints, e)
	}
	s.Labels[discoveryv1.LabelServiceName] = d.name()
	s.Ports = append(s.Ports, discoveryv1.EndpointPort{Name: new("dns"), Protocol: new(corev1.ProtocolUDP), Port: new(int32(53))})
	if d.IntN(8) == 0 {
		s.AddressType = discoveryv1.AddressTypeIPv6
	}
	return s
}
