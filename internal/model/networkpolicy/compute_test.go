package networkpolicy_test

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/networkpolicy"
)

// The pods of every test: namespaces x and y with a, b and c each. Those of x are on this
// node.
var addresses = map[string]netip.Addr{
	"x/a": netip.MustParseAddr("10.244.1.2"), "x/b": netip.MustParseAddr("10.244.1.3"), "x/c": netip.MustParseAddr("10.244.1.4"),
	"y/a": netip.MustParseAddr("10.244.2.2"), "y/b": netip.MustParseAddr("10.244.2.3"), "y/c": netip.MustParseAddr("10.244.2.4"),
	// Nobody watches z, and the world has no pods.
	"z/a": netip.MustParseAddr("10.244.3.2"), "node": netip.MustParseAddr("10.244.3.1"),
	"world": netip.MustParseAddr("192.0.2.7"), "neighbour": netip.MustParseAddr("192.0.2.8"),
	"dns":   netip.MustParseAddr("10.96.0.10"),
	"x/six": netip.MustParseAddr("fd00:1::2"), "y/six": netip.MustParseAddr("fd00:2::2"), "world6": netip.MustParseAddr("2001:db8::1"),
}

func pod(name string, port int32) *corev1.Pod {
	namespace, app, _ := strings.Cut(name, "/")
	p := &corev1.Pod{
		Namespace: namespace, Name: app, Labels: map[string]string{"pod": app},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Ports: []corev1.ContainerPort{
			{Name: "web", ContainerPort: port, Protocol: corev1.ProtocolTCP}, {Name: "web", ContainerPort: port + 1, Protocol: corev1.ProtocolUDP},
		}}}},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIPs: []corev1.PodIP{{IP: addresses[name].String()}}},
	}
	return p
}

func cluster(t testing.TB, policies ...string) networkpolicy.Cluster {
	t.Helper()
	c := networkpolicy.Cluster{
		DNS: addresses["dns"],
	}
	for i, name := range []string{"one", "three", "two"} {
		c.Nodes = append(c.Nodes, networkpolicy.Node{Name: name, Addresses: []netip.Addr{netip.AddrFrom4([4]byte{192, 168, 77, byte(i)})},
			PodRanges: []netip.Prefix{netip.MustParsePrefix([]string{"10.244.1.0/24", "10.244.3.0/24", "10.244.2.0/24"}[i])}})
	}
	for _, name := range []string{"x", "y", "kube-system"} {
		c.Namespaces = append(c.Namespaces, &corev1.Namespace{Name: name, Labels: map[string]string{"ns": name, corev1.LabelMetadataName: name}})
	}
	for _, name := range []string{"x/a", "x/b", "x/c", "x/six"} {
		c.Local = append(c.Local, networkpolicy.Local{Pod: pod(name, 80), Addresses: []netip.Addr{addresses[name]}})
	}
	for _, name := range []string{"y/a", "y/b", "y/c", "y/six", "x/a"} {
		c.Peers = append(c.Peers, pod(name, 81))
	}
	for i, text := range policies {
		p := &networkingv1.NetworkPolicy{Namespace: "x", Name: fmt.Sprint("p", i)}
		if err := yaml.UnmarshalStrict([]byte(text), &p.Spec); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		c.Policies = append(c.Policies, p)
	}
	return c
}

// check takes lines like "x/b x/a TCP 80": who is let through. "!" before one is who is not.
func check(t *testing.T, rules networkpolicy.Rules, lines ...string) {
	t.Helper()
	for _, line := range lines {
		var from, to, protocol string
		var port uint16
		want := !strings.HasPrefix(line, "!")
		if _, err := fmt.Sscan(strings.TrimPrefix(line, "!"), &from, &to, &protocol, &port); err != nil {
			t.Fatal(err)
		}
		by, why := rules.Refused(addresses[from], addresses[to], corev1.Protocol(protocol), port)
		if by.IsValid() == want {
			t.Errorf("%s: refused by %s %q", line, by, why)
		}
	}
}

func TestCompute(t *testing.T) {
	const a = `podSelector: {matchLabels: {pod: a}}, `
	for _, test := range []struct {
		name     string
		policies []string
		want     []string
	}{
		{"no policy", nil, []string{"world x/a TCP 80", "x/a world UDP 1"}},
		{"policies of others", []string{`{podSelector: {matchLabels: {pod: z}}}`}, []string{"world x/a TCP 80"}},
		{"nothing in", []string{`{podSelector: {}}`}, []string{"!x/b x/a TCP 80", "!y/a x/c UDP 80", "!world x/b TCP 80", "x/a y/a TCP 80", "x/a world TCP 80", "x/a x/a TCP 80"}},
		{"nothing out", []string{`{podSelector: {}, policyTypes: [Egress]}`}, []string{"!x/b x/a TCP 80", "!x/a dns UDP 53", "!x/a world TCP 80", "y/a x/a TCP 80", "world x/a TCP 80"}},
		{"only one pod", []string{`{` + a + `}`}, []string{"!x/b x/a TCP 80", "x/a x/b TCP 80"}},
		{"egress rules imply egress", []string{`{` + a + `egress: [{to: [{podSelector: {matchLabels: {pod: b}}}]}]}`}, []string{"x/a x/b TCP 80", "!x/a x/c TCP 80", "!x/b x/a TCP 80"}},
		{"an empty rule is everybody", []string{`{` + a + `ingress: [{}]}`}, []string{"x/b x/a TCP 80", "world x/a SCTP 80", "world6 x/six TCP 1"}},
		{"no rules are nobody", []string{`{` + a + `ingress: []}`}, []string{"!x/b x/a TCP 80"}},
		{"pods of the same namespace", []string{`{` + a + `ingress: [{from: [{podSelector: {}}]}]}`}, []string{"x/b x/a TCP 80", "!y/b x/a TCP 80", "!world x/a TCP 80"}},
		{"expressions", []string{`{` + a + `ingress: [{from: [{podSelector: {matchExpressions: [{key: pod, operator: NotIn, values: [b]}]}}]}]}`}, []string{"x/c x/a TCP 80", "!x/b x/a TCP 80"}},
		{"a namespace", []string{`{` + a + `ingress: [{from: [{namespaceSelector: {matchLabels: {ns: "y"}}}]}]}`}, []string{"y/b x/a TCP 80", "!x/b x/a TCP 80", "!z/a x/a TCP 80"}},
		{"pods of a namespace", []string{`{` + a + `ingress: [{from: [{namespaceSelector: {matchLabels: {ns: "y"}}, podSelector: {matchLabels: {pod: b}}}]}]}`},
			[]string{"y/b x/a TCP 80", "!y/c x/a TCP 80", "!x/b x/a TCP 80"}},
		{"a namespace or pods", []string{`{` + a + `ingress: [{from: [{namespaceSelector: {matchLabels: {ns: "y"}}}, {podSelector: {matchLabels: {pod: b}}}]}]}`},
			[]string{"y/c x/a TCP 80", "x/b x/a TCP 80", "!x/c x/a TCP 80"}},
		{"all pods, and nobody else", []string{`{` + a + `ingress: [{from: [{namespaceSelector: {}}]}]}`},
			[]string{"y/b x/a TCP 80", "z/a x/a TCP 80", "x/b x/a TCP 80", "!world x/a TCP 80", "!node x/a TCP 80"}},
		{"a block has nodes", []string{`{` + a + `ingress: [{from: [{ipBlock: {cidr: 10.244.3.0/31}}, {namespaceSelector: {}}]}]}`}, []string{"node x/a TCP 80", "z/a x/a TCP 80", "!world x/a TCP 80"}},
		// A node is seen by its address among the pods', and people write the other one.
		{"a block has a node's own address", []string{`{` + a + `ingress: [{from: [{ipBlock: {cidr: 192.168.77.1/32}}]}]}`}, []string{"node x/a TCP 80", "!z/a x/a TCP 80", "!world x/a TCP 80"}},
		{"all but the nodes", []string{`{` + a + `ingress: [{from: [{ipBlock: {cidr: 0.0.0.0/0, except: [192.168.77.0/24]}}]}]}`}, []string{"!node x/a TCP 80", "z/a x/a TCP 80", "world x/a TCP 80"}},
		{"all but the pods", []string{`{` + a + `ingress: [{from: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.244.0.0/16]}}]}]}`}, []string{"node x/a TCP 80", "!z/a x/a TCP 80", "world x/a TCP 80"}},
		{"a block", []string{`{` + a + `ingress: [{from: [{ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.8/32]}}]}]}`}, []string{"world x/a TCP 80", "!neighbour x/a TCP 80", "!x/b x/a TCP 80"}},
		{"one allows what the other excepts", []string{`{` + a + `ingress: [{from: [{ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.8/32]}}]}]}`, `{` + a + `ingress: [{from: [{ipBlock: {cidr: 192.0.2.8/31}}]}]}`},
			[]string{"world x/a TCP 80", "neighbour x/a TCP 80"}},
		{"a block has pods", []string{`{` + a + `ingress: [{from: [{ipBlock: {cidr: 10.244.0.0/16, except: [10.244.2.3/32]}}]}]}`}, []string{"y/a x/a TCP 80", "!y/b x/a TCP 80", "z/a x/a TCP 80"}},
		{"a block is of one family", []string{`{podSelector: {}, ingress: [{from: [{ipBlock: {cidr: "2001:db8::/32"}}]}]}`}, []string{"world6 x/six TCP 80", "!y/six x/six TCP 80", "!world x/a TCP 80"}},
		{"a port", []string{`{` + a + `ingress: [{ports: [{port: 80}]}]}`}, []string{"x/b x/a TCP 80", "!x/b x/a TCP 81", "!x/b x/a UDP 80"}},
		{"a protocol", []string{`{` + a + `ingress: [{ports: [{protocol: UDP}]}]}`}, []string{"x/b x/a UDP 1", "!x/b x/a TCP 1"}},
		{"a range", []string{`{` + a + `ingress: [{ports: [{port: 80, endPort: 90}, {port: 85, endPort: 95}, {port: 100}]}]}`}, []string{"x/b x/a TCP 80", "x/b x/a TCP 95", "!x/b x/a TCP 96", "x/b x/a TCP 100"}},
		{"a name of the pod's own", []string{`{` + a + `ingress: [{ports: [{port: web}]}]}`}, []string{"x/b x/a TCP 80", "!x/b x/a TCP 81", "!x/b x/a UDP 81"}},
		{"a name of the pod that is connected to", []string{`{` + a + `egress: [{ports: [{port: web}]}]}`}, []string{"x/a x/b TCP 80", "x/a y/a TCP 81", "!x/a y/a TCP 80", "!x/a world TCP 80"}},
		{"a name of UDP", []string{`{` + a + `egress: [{ports: [{port: web, protocol: UDP}]}]}`}, []string{"x/a x/b UDP 81", "!x/a x/b UDP 80", "!x/a x/b TCP 80"}},
		{"a name that no pod has", []string{`{` + a + `ingress: [{ports: [{port: other}]}]}`}, []string{"!x/b x/a TCP 80"}},
		{"policies add up", []string{`{podSelector: {}}`, `{` + a + `ingress: [{from: [{podSelector: {matchLabels: {pod: b}}}], ports: [{port: 80}]}]}`, `{` + a + `ingress: [{ports: [{port: 81}]}]}`},
			[]string{"x/b x/a TCP 80", "!x/c x/a TCP 80", "x/c x/a TCP 81", "!x/a x/b TCP 81"}},
		{"both ends have to agree", []string{`{podSelector: {matchLabels: {pod: b}}, policyTypes: [Egress], egress: [{to: [{podSelector: {matchLabels: {pod: a}}}]}]}`, `{` + a + `ingress: [{from: [{podSelector: {matchLabels: {pod: c}}}]}]}`},
			[]string{"!x/b x/a TCP 80", "x/c x/a TCP 80", "!x/b x/c TCP 80"}},
		{"DNS as everybody allows it", []string{`{podSelector: {}, policyTypes: [Egress], egress: [{to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}, podSelector: {matchLabels: {k8s-app: kube-dns}}}],
			ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]}]}`}, []string{"x/a dns UDP 53", "x/a dns TCP 53", "!x/a dns TCP 54", "!x/a world UDP 53", "!x/a y/a UDP 53"}},
		{"DNS among all pods", []string{`{podSelector: {}, policyTypes: [Egress], egress: [{to: [{namespaceSelector: {}}], ports: [{port: dns, protocol: UDP}]}]}`}, []string{"x/a dns UDP 53", "!x/a dns TCP 53"}},
	} {
		t.Run(test.name, func(t *testing.T) { check(t, networkpolicy.Compute(cluster(t, test.policies...)), test.want...) })
	}
}

// The order of what a node knows does not matter, and neither do the numbers of classes.
func TestComputeIgnoresInputOrder(t *testing.T) {
	c := cluster(t, `{podSelector: {}, ingress: [{from: [{podSelector: {}}, {ipBlock: {cidr: 192.0.2.0/24}}], ports: [{port: 9}, {port: 8}]}]}`, `{podSelector: {matchLabels: {pod: a}}, egress: [{to: [{namespaceSelector: {}}]}]}`)
	one := named(networkpolicy.Compute(c))
	slices.Reverse(c.Policies)
	slices.Reverse(c.Peers)
	slices.Reverse(c.Local)
	if other := named(networkpolicy.Compute(c)); !reflect.DeepEqual(one, other) {
		t.Errorf("%v\nis not\n%v", one, other)
	}
}

// named has the names of classes in place of their numbers.
func named(r networkpolicy.Rules) map[string]any {
	out := map[string]any{}
	for a, class := range r.Peers {
		out[a.String()] = r.Classes[class]
	}
	for a, class := range r.Nodes {
		if class >= 0 {
			out["node "+a.String()] = r.Classes[class]
		}
	}
	for _, other := range r.Others {
		out[other.First.String()+"-"+other.Last.String()] = r.Classes[other.Class]
	}
	for a, pod := range r.Pods {
		for direction, allowed := range map[string]*networkpolicy.Allowed{" in ": pod.Ingress, " out ": pod.Egress} {
			if allowed == nil {
				continue
			}
			for class, ports := range allowed.Ports {
				out[a.String()+direction+r.Classes[class]] = ports
			}
		}
	}
	return out
}

// An address belongs to the pod that has it now.
func TestAnAddressIsUsedAgain(t *testing.T) {
	c := cluster(t, `{podSelector: {}, ingress: [{from: [{namespaceSelector: {matchLabels: {ns: "y"}}, podSelector: {matchLabels: {pod: b}}}]}]}`)
	later := pod("y/b", 80)
	later.Status.PodIPs[0].IP = addresses["y/c"].String()
	later.CreationTimestamp = metav1.Time{Time: time.Unix(1, 0)}
	ended := pod("y/b", 80)
	ended.Status = corev1.PodStatus{Phase: corev1.PodSucceeded, PodIPs: []corev1.PodIP{{IP: addresses["world"].String()}}}
	onNode := pod("y/b", 80)
	onNode.Spec.HostNetwork, onNode.Status.PodIPs = true, []corev1.PodIP{{IP: addresses["neighbour"].String()}}
	c.Peers = append([]*corev1.Pod{later, ended, onNode}, c.Peers...)
	check(t, networkpolicy.Compute(c), "y/c x/a TCP 80", "!world x/a TCP 80", "!neighbour x/a TCP 80")
}

// A long list of blocks is one class, so that it costs little for each pod that may use it.
func TestManyBlocks(t *testing.T) {
	var blocks []string
	for i := range 1000 {
		blocks = append(blocks, fmt.Sprintf("{ipBlock: {cidr: 192.0.%d.%d/32}}", i/100, 2*(i%100)+1))
	}
	rules := networkpolicy.Compute(cluster(t, `{podSelector: {}, ingress: [{from: [`+strings.Join(blocks, ", ")+`]}]}`))
	if len(rules.Classes) != 1 || len(rules.Others) != 1000 {
		t.Errorf("%d classes of %d ranges, want 1 of 1000", len(rules.Classes), len(rules.Others))
	}
	check(t, rules, "world x/a TCP 80", "!neighbour x/a TCP 80")
}

func TestScopes(t *testing.T) {
	for _, test := range []struct{ name, policy, want string }{
		{"nobody's", `{podSelector: {matchLabels: {pod: z}}, ingress: [{from: [{podSelector: {}}]}]}`, `[]`},
		{"addresses", `{podSelector: {}, ingress: [{}, {from: [{ipBlock: {cidr: 0.0.0.0/0}}, {namespaceSelector: {}}]}]}`, `[]`},
		{"the same namespace", `{podSelector: {}, ingress: [{from: [{podSelector: {}}, {podSelector: {matchLabels: {a: b}}}]}]}`, `[{x }]`},
		{"another one", `{podSelector: {}, egress: [{to: [{namespaceSelector: {matchLabels: {ns: "y"}}}]}]}`, `[{y }]`},
		{"pods of any", `{podSelector: {}, egress: [{to: [{namespaceSelector: {}, podSelector: {matchLabels: {a: b}}}]}]}`, `[{ a=b}]`},
		{"all by their ports", `{podSelector: {}, egress: [{to: [{namespaceSelector: {}}, {podSelector: {}}], ports: [{port: web}]}]}`, `[{kube-system } {x } {y }]`},
		{"everybody's ports", `{podSelector: {}, egress: [{ports: [{port: web}]}]}`, `[{ }]`},
		{"ports in a block with pods", `{podSelector: {}, egress: [{to: [{ipBlock: {cidr: 10.244.2.0/30}}], ports: [{port: web}]}]}`, `[{ }]`},
		{"ports in a block without", `{podSelector: {}, egress: [{to: [{ipBlock: {cidr: 192.0.2.0/24}}], ports: [{port: web}]}]}`, `[]`},
		{"own ports", `{podSelector: {}, ingress: [{ports: [{port: web}]}]}`, `[]`},
	} {
		if got := fmt.Sprint(networkpolicy.Scopes(cluster(t, test.policy))); got != test.want {
			t.Errorf("%s: %s, want %s", test.name, got, test.want)
		}
	}
	c := cluster(t, `{podSelector: {}, egress: [{to: [{namespaceSelector: {matchExpressions: [{key: ns, operator: Exists}]}}]}]}`)
	for i := range 20 {
		c.Namespaces = append(c.Namespaces, &corev1.Namespace{Name: fmt.Sprint("n", i), Labels: labels.Set{"ns": "n"}})
	}
	if got := networkpolicy.Scopes(c); len(got) != 1 || got[0] != (networkpolicy.Scope{}) {
		t.Errorf("many namespaces: %v, want all at once", got)
	}
	c = cluster(t)
	for i := range 20 {
		c.Policies = append(c.Policies, cluster(t, fmt.Sprintf(`{podSelector: {}, ingress: [{from: [{namespaceSelector: {}, podSelector: {matchLabels: {app: a%d}}}]}]}`, i)).Policies...)
	}
	if got := networkpolicy.Scopes(c); len(got) != 1 || got[0] != (networkpolicy.Scope{}) {
		t.Errorf("many selectors: %v, want all at once", got)
	}
}

func TestName(t *testing.T) {
	c := cluster(t)
	for name, want := range map[string]string{"x/a": "x/a", "y/b": "y/b", "dns": "DNS", "node": "node three", "world": "", "z/a": ""} {
		if got := c.Name(addresses[name]); got != want {
			t.Errorf("%s is called %q, want %q", addresses[name], got, want)
		}
	}
}

// By IPv6 a node sends into the tunnel from the last address of its part.
func TestANodeInTheTunnelOfIPv6(t *testing.T) {
	tunnel := netip.MustParseAddr("fd00:2::ffff:ffff:ffff:ffff")
	for peer, allowed := range map[string]bool{`ipBlock: {cidr: "fd77::2/128"}`: true, `namespaceSelector: {}`: false} {
		c := cluster(t, `{podSelector: {}, ingress: [{from: [{`+peer+`}]}]}`)
		two := &c.Nodes[2]
		two.Addresses, two.PodRanges = append(two.Addresses, netip.MustParseAddr("fd77::2")), append(two.PodRanges, netip.MustParsePrefix("fd00:2::/64"))
		rules := networkpolicy.Compute(c)
		if by, _ := rules.Refused(tunnel, addresses["x/six"], corev1.ProtocolTCP, 80); by.IsValid() == allowed {
			t.Errorf("%s: refused by %s", peer, by)
		}
		if name := c.Name(tunnel); name != "node two" {
			t.Errorf("the address is that of %q", name)
		}
	}
}
