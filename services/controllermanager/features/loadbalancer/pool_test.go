package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/services/controllermanager/features/loadbalancer"
)

func pool(t *testing.T, entries ...string) lbpool.Pool {
	t.Helper()
	p, err := lbpool.ParsePool(entries)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// answer is where a service answers, by which node, and what is missing.
func answer(s *corev1.Service) string {
	var out []string
	for _, in := range s.Status.LoadBalancer.Ingress {
		if len(in.Ports) > 0 {
			return "the nodes'"
		}
		out = append(out, in.IP)
	}
	if owner := lbpool.Owner(&s.Status); owner != "" {
		out = append(out, "by", owner)
	}
	for _, c := range s.Status.Conditions {
		if c.Type == loadbalancer.Served {
			out = append(out, "but", c.Reason, c.Message)
		}
	}
	return strings.Join(out, " ")
}

func TestPool(t *testing.T) {
	four, six := corev1.IPv4Protocol, corev1.IPv6Protocol
	for _, tc := range []struct {
		name   string
		change func(c *cluster, web *corev1.Service)
		want   string // a part of what becomes of the service web
	}{
		{"the first address", func(*cluster, *corev1.Service) {}, "192.0.2.240 by n1"},
		{"published, without a pod", func(c *cluster, web *corev1.Service) { published(c, web, nil) }, "192.0.2.240 by n1"},
		{"published, with a pod on another node", func(c *cluster, web *corev1.Service) {
			c.settle(t)
			published(c, web, map[string]bool{"n2": true})
		}, "192.0.2.240 by n2"},
		{"published, and stopped", func(c *cluster, web *corev1.Service) {
			published(c, web, map[string]bool{"n2": true})
			c.settle(t)
			published(c, web, nil)
		}, "192.0.2.240 by n2"},
		{"published, with a pod on a node that is down", func(c *cluster, web *corev1.Service) {
			published(c, web, map[string]bool{"n2": true})
			c.settle(t)
			c.Down = func(node string) bool { return node == "n2" }
		}, "192.0.2.240 by n1"},
		{"no pool", func(c *cluster, _ *corev1.Service) { c.Pool = lbpool.Pool{} }, "the nodes'"},
		{"no pool, and the class of it", func(c *cluster, web *corev1.Service) {
			c.Pool, web.Spec.LoadBalancerClass = lbpool.Pool{}, ptr.To(loadbalancer.PoolClass)
		}, "but NoPool no address pool is configured: run `muster settings set load-balancer-pool=ADDRESSES`"},
		{"the class of the nodes' addresses", func(_ *cluster, web *corev1.Service) { web.Spec.LoadBalancerClass = ptr.To(loadbalancer.Class) }, "the nodes'"},
		{"one that has the nodes' addresses", func(c *cluster, _ *corev1.Service) {
			p := c.Pool
			c.Pool = lbpool.Pool{}
			c.settle(t)
			c.Pool = p
		}, "the nodes'"},
		{"one that has them and asks for another", func(c *cluster, web *corev1.Service) {
			p := c.Pool
			c.Pool = lbpool.Pool{}
			c.settle(t)
			c.Pool, web.Spec.LoadBalancerIP = p, "192.0.2.241"
		}, "192.0.2.241 by n1"},
		{"a pool that is no more", func(c *cluster, _ *corev1.Service) {
			c.settle(t)
			c.Pool = lbpool.Pool{}
		}, "192.0.2.240 by n1"},
		{"an address that is asked for", func(_ *cluster, web *corev1.Service) { web.Spec.LoadBalancerIP = "192.0.2.241" }, "192.0.2.241 by n1"},
		{"by MetalLB's annotation", func(_ *cluster, web *corev1.Service) {
			web.Annotations = map[string]string{"metallb.io/loadBalancerIPs": "192.0.2.241"}
		}, "192.0.2.241 by n1"},
		{"by its former name", func(_ *cluster, web *corev1.Service) {
			web.Annotations = map[string]string{"metallb.universe.tf/loadBalancerIPs": "192.0.2.241"}
		}, "192.0.2.241 by n1"},
		{"asked for later", func(c *cluster, web *corev1.Service) {
			c.settle(t)
			web.Spec.LoadBalancerIP = "192.0.2.241"
		}, "192.0.2.241 by n1"},
		{"one that is not in the pool", func(_ *cluster, web *corev1.Service) { web.Spec.LoadBalancerIP = "192.0.2.9" },
			"but AddressNotInPool the Service requests 192.0.2.9, which is not in the pool 192.0.2.240-192.0.2.241"},
		{"no address at all", func(_ *cluster, web *corev1.Service) { web.Spec.LoadBalancerIP = "first" }, `but AddressInvalid the Service requests "first", which is not an IP address`},
		{"one of a family that it has not", func(_ *cluster, web *corev1.Service) { web.Spec.LoadBalancerIP = "2001:db8::9" },
			"192.0.2.240 by n1 but AddressInvalid the Service requests 2001:db8::9, but can have only one address for each of its ipFamilies, [IPv4]"},
		{"one that another has", func(c *cluster, web *corev1.Service) {
			c.Services = append(c.Services, service("other", 2, 80))
			c.settle(t)
			web.Spec.LoadBalancerIP = "192.0.2.241"
		}, "but AddressInUse the Service requests 192.0.2.241, which belongs to Service default/other"},
		{"one whose Service does not share it", func(c *cluster, web *corev1.Service) {
			c.Services = append(c.Services, service("other", 2, 80))
			c.settle(t)
			web.Spec.LoadBalancerIP, web.Annotations = c.Services[1].Status.LoadBalancer.Ingress[0].IP, map[string]string{"metallb.io/allow-shared-ip": "dns"}
		}, "but AddressInUse the Service requests 192.0.2.241, which belongs to Service default/other: to share it, give both the same value"},
		{"one that a node has", func(c *cluster, _ *corev1.Service) { c.Nodes[2].Status.Addresses[1].Address = "192.0.2.240" }, "192.0.2.241 by n1"},
		{"one that another balancer gave", func(c *cluster, _ *corev1.Service) {
			other := service("other", 2, 80)
			other.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.240"}}
			writtenBy(other, "speaker")
			c.Services = append(c.Services, other)
		}, "192.0.2.241 by n1"},
		{"one that somebody routes to another", func(c *cluster, _ *corev1.Service) {
			other := service("other", 2, 80)
			other.Spec.Type, other.Spec.ExternalIPs = corev1.ServiceTypeClusterIP, []string{"192.0.2.240"}
			c.Services = append(c.Services, other)
		}, "192.0.2.241 by n1"},
		{"another names its address as an external IP", func(c *cluster, _ *corev1.Service) {
			c.settle(t)
			other := service("other", 0, 80)
			other.Spec.Type, other.Spec.ExternalIPs = corev1.ServiceTypeClusterIP, []string{"192.0.2.240"}
			c.Services = append(c.Services, other)
		}, "192.0.2.240 by n1"},
		{"its own external IP", func(_ *cluster, web *corev1.Service) {
			web.Spec.LoadBalancerIP, web.Spec.ExternalIPs = "192.0.2.241", []string{"192.0.2.241"}
		}, "192.0.2.241 by n1"},
		{"asked for while an elder takes any", func(c *cluster, web *corev1.Service) {
			c.Services, web.Spec.LoadBalancerIP = append(c.Services, service("elder", 0, 80)), "192.0.2.240"
		}, "192.0.2.240 by n2"},
		{"a typo in what it asks for later", func(c *cluster, web *corev1.Service) {
			c.settle(t)
			web.Annotations = map[string]string{"metallb.io/loadBalancerIPs": "192.0.2,240"}
		}, `192.0.2.240 by n1 but AddressInvalid the Service requests "192.0.2", which is not an IP address`},
		{"a long annotation", func(_ *cluster, web *corev1.Service) {
			web.Annotations = map[string]string{"metallb.io/loadBalancerIPs": strings.Repeat("x", 100_000)}
		}, `but AddressInvalid the Service requests "` + strings.Repeat("x", 64) + `", which`},
		{"an address with a zone", func(c *cluster, web *corev1.Service) {
			c.Pool, web.Spec.IPFamilies = pool(t, "2001:db8::10-2001:db8::11"), []corev1.IPFamily{six}
			web.Spec.LoadBalancerIP = "2001:db8::10%eth0"
		}, "but AddressInvalid"},
		{"no address is left", func(c *cluster, _ *corev1.Service) {
			c.Services = append(c.Services, service("a", 0, 80), service("b", 0, 80))
		},
			"but PoolExhausted no IPv4 address is left in the pool 192.0.2.240-192.0.2.241: add addresses, or delete a Service"},
		{"both families", func(c *cluster, web *corev1.Service) {
			c.Pool = pool(t, "192.0.2.240/31", "2001:db8::10-2001:db8::11")
			web.Spec.IPFamilies = []corev1.IPFamily{six, four}
		}, "2001:db8::10 192.0.2.240 by n1"},
		{"both where there is one", func(_ *cluster, web *corev1.Service) {
			web.Spec.IPFamilies, web.Spec.IPFamilyPolicy = []corev1.IPFamily{four, six}, ptr.To(corev1.IPFamilyPolicyPreferDualStack)
		}, "192.0.2.240 by n1"},
		{"the other one", func(_ *cluster, web *corev1.Service) { web.Spec.IPFamilies = []corev1.IPFamily{six} }, "but PoolExhausted the pool 192.0.2.240-192.0.2.241 has no IPv6 address"},
		{"a node that is not ready", func(c *cluster, _ *corev1.Service) { ready(c.Nodes[0], false) }, "192.0.2.240 by n2"},
		{"a node that does not answer", func(c *cluster, _ *corev1.Service) { c.Down = func(node string) bool { return node == "n1" } }, "192.0.2.240 by n2"},
		{"a node whose agent restarts", func(c *cluster, _ *corev1.Service) { c.Restarting = func(node string) bool { return node == "n1" } }, "192.0.2.240 by n2"},
		{"the owner's agent restarts", func(c *cluster, _ *corev1.Service) {
			c.settle(t)
			c.Restarting = func(node string) bool { return node == "n1" }
		}, "192.0.2.240 by n1"},
		{"the owner is lost", func(c *cluster, _ *corev1.Service) {
			c.settle(t)
			ready(c.Nodes[0], false)
		}, "192.0.2.240 by n2"},
		{"and comes back", func(c *cluster, _ *corev1.Service) {
			c.settle(t)
			ready(c.Nodes[0], false)
			c.settle(t)
			ready(c.Nodes[0], true)
		}, "192.0.2.240 by n2"},
		{"all are lost", func(c *cluster, _ *corev1.Service) {
			c.settle(t)
			c.Down = func(string) bool { return true }
		}, "192.0.2.240 by n1"},
		{"no node", func(c *cluster, _ *corev1.Service) { c.Nodes = nil }, "192.0.2.240 but NoNodes no ready node accepts"},
		{"a node without endpoint", func(c *cluster, web *corev1.Service) {
			web.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
			c.EndpointNodes = func(*corev1.Service) map[string]bool { return map[string]bool{"n3": true} }
		}, "192.0.2.240 by n3"},
		{"no endpoint yet", func(c *cluster, web *corev1.Service) {
			web.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
			c.EndpointNodes = func(*corev1.Service) map[string]bool { return map[string]bool{} }
		}, "192.0.2.240 but NoEndpoints no ready node has an endpoint"},
		{"turned off", func(c *cluster, _ *corev1.Service) {
			c.settle(t)
			c.Disabled = true
		}, ""},
		{"another balancer takes over", func(c *cluster, web *corev1.Service) {
			c.settle(t)
			web.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.9"}}
			writtenBy(web, "speaker")
		}, "203.0.113.9"},
		{"another type", func(c *cluster, web *corev1.Service) {
			c.settle(t)
			web.Spec.Type, web.Status.LoadBalancer = corev1.ServiceTypeClusterIP, corev1.LoadBalancerStatus{}
		}, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			web := service("web", 1, 80)
			c := newCluster(3, web)
			c.Pool = pool(t, "192.0.2.240-192.0.2.241")
			tc.change(c, web)
			c.settle(t)
			got := answer(web)
			if whole := strings.Contains(tc.want, " but "); (got != tc.want && !(whole || strings.HasPrefix(tc.want, "but "))) || !strings.HasPrefix(got, tc.want) {
				t.Errorf("got %.200q, want %q", got, tc.want)
			}
			if tc.want == "" && len(web.Status.Conditions) > 0 {
				t.Errorf("conditions are left: %v", web.Status.Conditions)
			}
		})
	}
}

// The nodes share the addresses, and a lost one's are shared by those that are left.
func TestAddressesAreSpread(t *testing.T) {
	c := newCluster(3)
	c.Pool = pool(t, "192.0.2.200-192.0.2.250")
	for i := range 12 {
		c.Services = append(c.Services, service(fmt.Sprintf("s%d", i), i, 80))
	}
	count := func() map[string]int {
		c.settle(t)
		owned, seen := map[string]int{}, map[string]bool{}
		for _, s := range c.Services {
			owned[lbpool.Owner(&s.Status)]++
			if ip := s.Status.LoadBalancer.Ingress[0].IP; seen[ip] {
				t.Errorf("%s is given twice", ip)
			} else {
				seen[ip] = true
			}
		}
		return owned
	}
	if got := count(); got["n1"] != 4 || got["n2"] != 4 || got["n3"] != 4 {
		t.Errorf("of three nodes they have %v", got)
	}
	ready(c.Nodes[1], false)
	if got := count(); got["n1"] != 6 || got["n3"] != 6 {
		t.Errorf("without the second they have %v", got)
	}
}

// Two leaders may have given one address in the same moment.
func TestOlderServiceKeepsAnAddress(t *testing.T) {
	elder, younger := service("elder", 1, 80), service("younger", 2, 80)
	c := newCluster(1, younger)
	c.Pool = pool(t, "192.0.2.240-192.0.2.241")
	c.settle(t)
	younger.Status.DeepCopyInto(&elder.Status)
	writtenBy(elder, loadbalancer.Manager)
	c.Services = append(c.Services, elder)
	c.settle(t)
	if answer(elder) != "192.0.2.240 by n1" || answer(younger) != "192.0.2.241 by n1" {
		t.Errorf("the elder has %s, the younger %s", answer(elder), answer(younger))
	}
}

// Services that wait for an address do not count as a node's load.
func TestWaitingServicesAreNoLoad(t *testing.T) {
	first, waiting, last := service("first", 0, 80), service("waiting", 1, 80), service("last", 2, 80)
	waiting.Spec.IPFamilies, waiting.Spec.LoadBalancerIP = []corev1.IPFamily{corev1.IPv4Protocol}, "192.0.2.9"
	c := newCluster(2, first, waiting, last)
	c.Pool = pool(t, "192.0.2.240-192.0.2.241")
	c.settle(t)
	if lbpool.Owner(&first.Status) == lbpool.Owner(&last.Status) {
		t.Errorf("one has %s, the other %s", answer(first), answer(last))
	}
}

// A message that followed the informer's order would be written again in every round.
func TestHolderIsNamedInAnyOrder(t *testing.T) {
	web := service("web", 1, 80)
	web.Spec.LoadBalancerIP = "192.0.2.240"
	c := newCluster(1, web, service("a", 0, 80), service("b", 0, 81))
	c.Pool = pool(t, "192.0.2.240")
	for _, other := range c.Services[1:] {
		other.Spec.Type, other.Spec.ExternalIPs = corev1.ServiceTypeClusterIP, []string{"192.0.2.240"}
	}
	c.settle(t)
	slices.Reverse(c.Services)
	if v := loadbalancer.Decide(c.Observed)[0]; v.Changed() {
		t.Errorf("%q became %q", answer(web), v.Problem.Message)
	}
}

func published(c *cluster, s *corev1.Service, nodes map[string]bool) {
	s.Annotations = map[string]string{dockercompat.Published: "true"}
	c.EndpointNodes = func(*corev1.Service) map[string]bool { return nodes }
}
