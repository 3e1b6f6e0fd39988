package loadbalancer_test

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/lbpool"
)

const sharingKey = "metallb.io/allow-shared-ip"

// sharing returns a Service that offers to share 192.0.2.241.
func sharing(name string, age int, port int32) *corev1.Service {
	s := service(name, age, port)
	s.Annotations, s.Spec.LoadBalancerIP = map[string]string{sharingKey: "key"}, "192.0.2.241"
	return s
}

// local sets the policy Local on Services, which have endpoints on the nodes listed by their names.
func (c *cluster) local(nodes map[string]string) {
	for _, s := range c.Services {
		if _, ok := nodes[s.Name]; ok {
			s.Spec.ExternalTrafficPolicy, s.Spec.Selector = corev1.ServiceExternalTrafficPolicyLocal, map[string]string{"app": "dns"}
		}
	}
	c.EndpointNodes = func(s *corev1.Service) map[string]bool {
		out := map[string]bool{}
		for node := range strings.FieldsSeq(nodes[s.Name]) {
			out[node] = true
		}
		return out
	}
}

func TestSharedAddress(t *testing.T) {
	const shared, inUse = "192.0.2.241 by n1", "but AddressInUse the Service requests 192.0.2.241, which belongs to Service default/"
	const needsSelector = inUse + "a: to share it, give both externalTrafficPolicy Cluster, or both Local and the same selector"
	for name, tc := range map[string]struct {
		change func(c *cluster, a, b *corev1.Service)
		a, b   string
	}{
		"different ports": {func(*cluster, *corev1.Service, *corev1.Service) {}, shared, shared},
		"different protocols": {func(_ *cluster, _, b *corev1.Service) {
			b.Spec.Ports = []corev1.ServicePort{{Protocol: corev1.ProtocolUDP, Port: 80}}
		}, shared, shared},
		"the former prefix": {func(_ *cluster, _, b *corev1.Service) {
			b.Annotations = map[string]string{"metallb.universe.tf/allow-shared-ip": "key"}
		}, shared, shared},
		"no address is named": {func(_ *cluster, _, b *corev1.Service) { b.Spec.LoadBalancerIP = "" }, shared, shared},
		"the same port":       {func(_ *cluster, a, b *corev1.Service) { b.Spec.Ports = a.Spec.Ports }, shared, inUse + "a: both use port 80/TCP"},
		"the same port, and no address is named": {func(_ *cluster, a, b *corev1.Service) {
			b.Spec.Ports, b.Spec.LoadBalancerIP = a.Spec.Ports, ""
		}, shared, "192.0.2.240 by n2"},
		"different keys": {func(_ *cluster, _, b *corev1.Service) { b.Annotations[sharingKey] = "other" },
			shared, inUse + "a: to share it, give both the same value of " + sharingKey},
		"empty keys":        {func(_ *cluster, a, b *corev1.Service) { a.Annotations[sharingKey], b.Annotations[sharingKey] = "", "" }, shared, inUse + "a"},
		"Local and Cluster": {func(c *cluster, _, _ *corev1.Service) { c.local(map[string]string{"b": "n1"}) }, shared, needsSelector},
		"Local with different selectors": {func(c *cluster, _, b *corev1.Service) {
			c.local(map[string]string{"a": "n1", "b": "n1"})
			b.Spec.Selector["app"] = "other"
		}, shared, needsSelector},
		"Local moves to a node with endpoints of both": {func(c *cluster, _, _ *corev1.Service) {
			c.settle(t)
			c.local(map[string]string{"a": "n1 n3", "b": "n2 n3"})
		}, "192.0.2.241 by n3", "192.0.2.241 by n3"},
		"Local without such a node": {func(c *cluster, _, _ *corev1.Service) { c.local(map[string]string{"a": "n1", "b": "n2"}) },
			shared, shared + " but NoLocalEndpoints node n1 announces the shared address and has no ready endpoint of the Service, which externalTrafficPolicy Local requires"},
		"the node is lost": {func(c *cluster, _, _ *corev1.Service) {
			c.settle(t)
			ready(c.Nodes[0], false)
		}, "192.0.2.241 by n2", "192.0.2.241 by n2"},
		"a Service that joins does not move the address": {func(c *cluster, a, _ *corev1.Service) {
			a.Spec.LoadBalancerIP = "192.0.2.240"
			c.settle(t)
			a.Spec.LoadBalancerIP = "192.0.2.241"
		}, "192.0.2.241 by n2", "192.0.2.241 by n2"},
		"an edit causes a conflict": {func(c *cluster, a, b *corev1.Service) {
			c.settle(t)
			a.Spec.Ports = b.Spec.Ports
			a.ManagedFields = append(a.ManagedFields, metav1.ManagedFieldsEntry{Manager: "kubectl", Time: &metav1.Time{Time: time.Unix(9, 0)}})
		}, inUse + "b: both use port 81/TCP", shared},
		"a dual-stack Service links two addresses": {func(c *cluster, a, b *corev1.Service) {
			c.Pool = pool(t, "192.0.2.241", "2001:db8::1")
			for _, n := range c.Nodes {
				n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: "2001:db8:1::" + n.Name[1:]})
			}
			both := sharing("both", 3, 82)
			both.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}
			b.Spec.IPFamilies, b.Spec.LoadBalancerIP = []corev1.IPFamily{corev1.IPv6Protocol}, "2001:db8::1"
			c.Services = append(c.Services, both)
		}, shared, "2001:db8::1 by n1"},
	} {
		a, b := sharing("a", 1, 80), sharing("b", 2, 81)
		c := newCluster(3, a, b)
		c.Pool = pool(t, "192.0.2.240-192.0.2.241")
		tc.change(c, a, b)
		c.settle(t)
		if answer(a) != tc.a || answer(b) != tc.b {
			t.Errorf("%s:\n a: %s\nwant %s\n b: %s\nwant %s", name, answer(a), tc.a, answer(b), tc.b)
		}
	}
}

func TestSharedAddressIsReleasedByItsLastService(t *testing.T) {
	waiting := service("waiting", 3, 82)
	c := newCluster(1, sharing("a", 1, 80), sharing("b", 2, 81), waiting)
	c.Pool = pool(t, "192.0.2.241")
	for _, want := range []string{"but PoolExhausted", "but PoolExhausted", "192.0.2.241 by n1"} {
		c.settle(t)
		if !strings.HasPrefix(answer(waiting), want) {
			t.Errorf("with %d Services: %s, want %s", len(c.Services), answer(waiting), want)
		}
		c.Services = c.Services[1:]
	}
}

// The controller writes one Service at a time, and a write can fail.
func TestOneNodeAnnouncesWhileOwnersDiffer(t *testing.T) {
	a, b := sharing("a", 1, 80), sharing("b", 2, 81)
	c := newCluster(2, a, b)
	c.Pool = pool(t, "192.0.2.241")
	c.settle(t)
	lbpool.SetOwner(&b.Status, "n2")
	for _, services := range [][]*corev1.Service{{a, b}, {b, a}} {
		if got := lbpool.Announcers(services)[lbpool.Addresses(a)[0]]; got != a {
			t.Errorf("Service %s decides, want a", got.Name)
		}
	}
}
