package loadbalancer_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/services/controllermanager/features/loadbalancer"
)

// service is a balanced one that was made so many seconds after the first.
func service(name string, age int, ports ...int32) *corev1.Service {
	s := &corev1.Service{
		Namespace: "default", Name: name, UID: types.UID(name), CreationTimestamp: metav1.NewTime(time.Unix(int64(age), 0)),
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer},
	}
	for _, p := range ports {
		s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{Name: fmt.Sprint(p), Protocol: corev1.ProtocolTCP, Port: p})
	}
	return s
}

func node(n int) *corev1.Node {
	node := &corev1.Node{Name: fmt.Sprintf("n%d", n), Labels: map[string]string{}}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeHostName, Address: node.Name}, {Type: corev1.NodeInternalIP, Address: fmt.Sprintf("192.0.2.%d", n)}}
	node.Status.NodeInfo.KubeletVersion = version.Kubernetes(version.Version)
	ready(node, true)
	return node
}

func ready(node *corev1.Node, is bool) {
	status := map[bool]corev1.ConditionStatus{true: corev1.ConditionTrue, false: corev1.ConditionUnknown}[is]
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: status}}
}

// writtenBy has the service's addresses recorded as a manager's.
func writtenBy(s *corev1.Service, manager string) {
	s.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: manager, Subresource: "status",
		FieldsV1: &metav1.FieldsV1{Raw: []byte(`{"f:status":{"f:loadBalancer":{"f:ingress":{}}}}`)}}}
}

// cluster carries out what is decided.
type cluster struct {
	loadbalancer.Observed
	held map[string]map[loadbalancer.Port]bool
}

func newCluster(nodes int, services ...*corev1.Service) *cluster {
	c := &cluster{held: map[string]map[loadbalancer.Port]bool{}}
	c.Services = services
	for i := range nodes {
		c.Nodes = append(c.Nodes, node(i+1))
	}
	c.HostPorts = func(node string) map[loadbalancer.Port]bool { return c.held[node] }
	return c
}

// settle runs rounds until nothing changes, which the second must show.
func (c *cluster) settle(t testing.TB) {
	t.Helper()
	for round := 0; ; round++ {
		changed := false
		for _, v := range loadbalancer.Decide(c.Observed) {
			if !v.Changed() {
				continue
			}
			changed = true
			if len(v.Status.LoadBalancer.Ingress) > 0 && !equality.Semantic.DeepEqual(v.Status.LoadBalancer, v.Service.Status.LoadBalancer) {
				writtenBy(v.Service, loadbalancer.Manager)
			}
			v.Service.Status = v.Status
		}
		if !changed {
			return
		}
		if round > 3 {
			t.Fatal("the rounds do not end")
		}
	}
}

// state is a service's addresses, the ports that are served there, and why others are not.
func state(s *corev1.Service) string {
	var out []string
	for _, in := range s.Status.LoadBalancer.Ingress {
		text := strings.TrimPrefix(in.IP, "192.0.2.")
		for _, p := range in.Ports {
			if p.Error == nil {
				text += fmt.Sprintf(":%d", p.Port)
			}
		}
		out = append(out, text)
	}
	for _, c := range s.Status.Conditions {
		out = append(out, c.Reason+" "+c.Message)
	}
	return strings.Join(out, " ")
}

func TestDecide(t *testing.T) {
	http := loadbalancer.Port{Protocol: corev1.ProtocolTCP, Number: 80}
	for _, tc := range []struct {
		name   string
		change func(c *cluster, web *corev1.Service)
		want   string // a part of what becomes of the service web with port 80
	}{
		{"all nodes", func(*cluster, *corev1.Service) {}, "1:80 2:80 3:80"},
		{"one of our class", func(_ *cluster, web *corev1.Service) { web.Spec.LoadBalancerClass = ptr.To(loadbalancer.Class) }, "1:80 2:80 3:80"},
		{"one of another class", func(_ *cluster, web *corev1.Service) { web.Spec.LoadBalancerClass = new("example.com/a") }, ""},
		{"another type", func(_ *cluster, web *corev1.Service) { web.Spec.Type = corev1.ServiceTypeNodePort }, ""},
		{"a node that is not ready", func(c *cluster, _ *corev1.Service) { ready(c.Nodes[1], false) }, "1:80 3:80"},
		{"a node that takes no such traffic", func(c *cluster, _ *corev1.Service) { c.Nodes[0].Labels[corev1.LabelNodeExcludeBalancers] = "" }, "2:80 3:80"},
		{"a node of another kubelet", func(c *cluster, _ *corev1.Service) { c.Nodes[0].Status.NodeInfo.KubeletVersion = "v1.36.0" }, "2:80 3:80"},
		{"no node", func(c *cluster, _ *corev1.Service) { c.Nodes = nil }, "NoNodes no ready node accepts"},
		{"a pod has the port on one node", func(c *cluster, _ *corev1.Service) { c.held["n2"] = map[loadbalancer.Port]bool{http: true} }, "1:80 3:80"},
		{"pods have the port on all nodes", func(c *cluster, _ *corev1.Service) {
			for _, n := range c.Nodes {
				c.held[n.Name] = map[loadbalancer.Port]bool{http: true}
			}
		}, "PortInUse port 80/TCP is in use as a hostPort on all nodes"},
		{"an elder service has the port", func(c *cluster, _ *corev1.Service) { c.Services = append(c.Services, service("elder", 0, 80)) },
			"PortInUse port 80/TCP of the nodes belongs to Service default/elder"},
		{"the elder has it for UDP", func(c *cluster, _ *corev1.Service) {
			elder := service("elder", 0, 80)
			elder.Spec.Ports[0].Protocol = corev1.ProtocolUDP
			c.Services = append(c.Services, elder)
		}, "1:80 2:80 3:80"},
		{"some ports only", func(_ *cluster, web *corev1.Service) { web.Spec.Ports = service("", 0, 80, 22).Spec.Ports },
			"1:80 2:80 3:80 PortReserved port 22/TCP is reserved on the nodes for SSH"},
		{"a port of Muster", func(_ *cluster, web *corev1.Service) { web.Spec.Ports[0].Port = 6443 }, "PortReserved port 6443/TCP is reserved on the nodes"},
		{"a port among node ports", func(_ *cluster, web *corev1.Service) { web.Spec.Ports[0].Port = 30080 }, "PortReserved port 30080/TCP is in the NodePort range"},
		{"its own node port", func(_ *cluster, web *corev1.Service) {
			web.Spec.Ports[0].Port, web.Spec.Ports[0].NodePort = 30080, 30080
		}, "1:30080 2:30080 3:30080"},
		{"turned off", func(c *cluster, _ *corev1.Service) { c.Disabled = true }, ""},
		{"somebody else's address", func(_ *cluster, web *corev1.Service) {
			web.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.9"}}
		}, "203.0.113.9"},
		{"somebody else's host name, and a node without address", func(c *cluster, web *corev1.Service) {
			c.Nodes[1].Status.Addresses = nil
			web.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{Hostname: "lb.example.com", Ports: []corev1.PortStatus{{Port: 80}}}}
		}, ":80"},
		{"somebody else who gives nodes' addresses", func(_ *cluster, web *corev1.Service) {
			web.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.2"}}
		}, "2"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			web := service("web", 1, 80)
			c := newCluster(3, web)
			tc.change(c, web)
			c.settle(t)
			if got := state(web); !strings.HasPrefix(got, tc.want) || (tc.want == "" && got != "") {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

// TestWhatFollows begins with two services that want port 80, of which the elder has it.
func TestWhatFollows(t *testing.T) {
	const served, waits = "1:80 2:80", "PortInUse port 80/TCP of the nodes belongs to Service default/"
	for _, tc := range []struct {
		name           string
		change         func(c *cluster, elder, younger *corev1.Service)
		elder, younger string
	}{
		{"nothing", func(*cluster, *corev1.Service, *corev1.Service) {}, served, waits + "elder"},
		{"the elder goes", func(c *cluster, _, younger *corev1.Service) { c.Services = []*corev1.Service{younger} }, served, served},
		{"the elder takes another port, and wants the first again", func(c *cluster, elder, _ *corev1.Service) {
			elder.Spec.Ports[0].Port = 81
			c.settle(t)
			elder.Spec.Ports[0].Port = 80
		}, waits + "younger", served},
		{"another balancer takes the elder", func(_ *cluster, elder, _ *corev1.Service) {
			elder.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.9"}}
			writtenBy(elder, "speaker")
		}, "203.0.113.9", served},
		{"the other balancer takes its address back", func(c *cluster, elder, _ *corev1.Service) {
			elder.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.9"}}
			writtenBy(elder, "speaker")
			c.settle(t)
			elder.Status.LoadBalancer.Ingress, elder.ManagedFields = nil, nil
		}, waits + "younger", served},
		{"all nodes are silent", func(c *cluster, _, _ *corev1.Service) { ready(c.Nodes[0], false); ready(c.Nodes[1], false) }, served, waits + "elder"},
		{"a node is gone for good", func(c *cluster, _, _ *corev1.Service) { c.Nodes = c.Nodes[:1] }, "1:80", waits + "elder"},
		{"nobody knows any more who wrote", func(c *cluster, elder, _ *corev1.Service) {
			elder.ManagedFields = nil
			c.Nodes = append(c.Nodes, node(3))
		}, "1:80 2:80 3:80", waits + "elder"},
		{"it is turned off", func(c *cluster, _, _ *corev1.Service) { c.Disabled = true }, "", ""},
		{"another type", func(_ *cluster, _, younger *corev1.Service) { younger.Spec.Type = corev1.ServiceTypeClusterIP }, served, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			elder, younger := service("elder", 1, 80), service("younger", 2, 80)
			c := newCluster(2, younger, elder)
			c.settle(t)
			tc.change(c, elder, younger)
			c.settle(t)
			if got := state(elder); got != tc.elder {
				t.Errorf("the elder: %q, want %q", got, tc.elder)
			}
			if got := state(younger); got != tc.younger {
				t.Errorf("the younger: %q, want %q", got, tc.younger)
			}
		})
	}
}

// Of many nodes a service gets some, and keeps them while others come.
func TestAddressesAreBounded(t *testing.T) {
	web := service("web", 1, 80)
	c := newCluster(70, web)
	first := c.Nodes[:3]
	c.Nodes = c.Nodes[3:]
	c.settle(t)
	before := state(web)
	c.Nodes = append(c.Nodes, first...)
	c.settle(t)
	if n := len(web.Status.LoadBalancer.Ingress); n != 64 || state(web) != before {
		t.Errorf("%d addresses: %s\nbefore: %s", n, state(web), before)
	}
}

// A Service has the nodes' addresses of its own families.
func TestAddressesOfFamilies(t *testing.T) {
	four, six := corev1.IPv4Protocol, corev1.IPv6Protocol
	for want, families := range map[string][]corev1.IPFamily{
		"192.0.2.1 192.0.2.2":             {four},
		"192.0.2.1 2001:db8::1 192.0.2.2": {four, six},
		"2001:db8::1":                     {six},
	} {
		web := service("web", 1, 80)
		web.Spec.IPFamilies = families
		c := newCluster(2, web)
		c.Nodes[0].Status.Addresses = append(c.Nodes[0].Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: "2001:db8::1"})
		c.settle(t)
		var got []string
		for _, in := range web.Status.LoadBalancer.Ingress {
			got = append(got, in.IP)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%v: %v, want %s", families, got, want)
		}
	}
	web := service("web", 1, 80)
	web.Spec.IPFamilies = []corev1.IPFamily{six}
	c := newCluster(2, web)
	if v := loadbalancer.Decide(c.Observed); len(v) != 1 || v[0].Problem == nil || v[0].Problem.Message != "no ready node has an IPv6 address" {
		t.Errorf("without such a node: %+v", v)
	}
}

// A Service that wants its clients' addresses kept has those nodes that have its pods.
func TestNodesWithPods(t *testing.T) {
	s := service("a", 0, 80)
	s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	c := newCluster(3, s)
	behind := map[string]bool{}
	c.EndpointNodes = func(*corev1.Service) map[string]bool { return behind }
	for _, tc := range []struct {
		when   string
		behind map[string]bool
		want   string
	}{
		{"before its first pod is ready", nil, "192.0.2.1 192.0.2.2 192.0.2.3"},
		{"with pods on two nodes", map[string]bool{"n1": true, "n3": true}, "192.0.2.1 192.0.2.3"},
		{"while both start again", nil, "192.0.2.1 192.0.2.3"},
		{"with a pod on another", map[string]bool{"n2": true}, "192.0.2.2"},
	} {
		behind = tc.behind
		c.settle(t)
		var got []string
		for _, in := range c.Services[0].Status.LoadBalancer.Ingress {
			got = append(got, in.IP)
		}
		if strings.Join(got, " ") != tc.want {
			t.Errorf("%s: %v, want %s", tc.when, got, tc.want)
		}
	}
}

// The status lists all ports at each address, and must fit into an object.
func TestThousandsOfPorts(t *testing.T) {
	media := service("media", 1)
	for port := range int32(4000) {
		media.Spec.Ports = append(media.Spec.Ports, corev1.ServicePort{Protocol: corev1.ProtocolUDP, Port: 10_000 + port})
	}
	v := loadbalancer.Decide(newCluster(64, media).Observed)[0]
	if n, size := len(v.Status.LoadBalancer.Ingress), v.Status.Size(); n == 0 || size > 1<<19 {
		t.Errorf("%d addresses in %d bytes", n, size)
	}
}
