package proxy_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/lbpool"
)

// publishing is the input of WithPublished. web is the Service under test.
type publishing struct {
	web       *corev1.Service
	others    []*corev1.Service
	slices    []*discoveryv1.EndpointSlice
	hostPorts proxy.Rules
	node      proxy.Options
	confined  string
}

func pooled(address string) *corev1.Service {
	s := balanced(nil, address)
	s.CreationTimestamp = metav1.Unix(2, 0)
	s.Annotations = map[string]string{dockercompat.Published: "true"}
	lbpool.SetOwner(&s.Status, "n1")
	return s
}

func (p *publishing) addOlder(s *corev1.Service) {
	endpoints := slice(ready("10.244.1.9", "n1"))
	endpoints.Namespace = "other"
	s.Namespace = "other"
	s.CreationTimestamp = metav1.Unix(1, 0)
	p.others = append(p.others, s)
	p.slices = append(p.slices, endpoints)
}

func (p *publishing) result() (text string) {
	confined := func(namespace string) bool { return namespace == p.confined }
	rules, conflicts := proxy.WithPublished(p.hostPorts, append(p.others, p.web), p.slices, p.node, confined)
	for _, s := range rules.Services {
		if strings.HasPrefix(s.Name, "default/") && s.PreserveSource && fmt.Sprint(s.Endpoints) == "[10.244.1.2:8000]" {
			text += fmt.Sprintf("%v:%d, %d conflicts", s.External, s.Port, len(conflicts))
		}
	}
	return text
}

func TestPublished(t *testing.T) {
	const everywhere, onlyPool = "[127.0.0.1 192.0.2.1 203.0.113.9]:80, 0 conflicts", "[203.0.113.9]:80, 2 conflicts"
	terminating := endpoint{ip: "10.244.1.2", node: "n1", serving: true, terminating: true}
	onNodes := func(err *string) *corev1.Service {
		return balanced([]corev1.PortStatus{{Port: 80, Error: err}}, "192.0.2.1", "192.0.2.2")
	}
	for name, tc := range map[string]struct {
		change func(*publishing)
		want   string
	}{
		"a pool address":      {func(*publishing) {}, everywhere},
		"node addresses":      {func(p *publishing) { p.web.Status = onNodes(nil).Status }, "[127.0.0.1 192.0.2.1]:80, 0 conflicts"},
		"a denied port":       {func(p *publishing) { p.web.Status = onNodes(new("in use")).Status }, ""},
		"no address":          {func(p *publishing) { p.web.Status = corev1.ServiceStatus{} }, ""},
		"no annotation":       {func(p *publishing) { p.web.Annotations = nil }, ""},
		"source ranges":       {func(p *publishing) { p.web.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24"} }, ""},
		"the last pod drains": {func(p *publishing) { p.slices[0] = slice(terminating) }, everywhere},
		"the pod has moved":   {func(p *publishing) { p.slices[0] = slice(terminating, ready("10.244.2.2", "n2")) }, ""},
		"a port of Muster":    {func(p *publishing) { p.web.Spec.Ports[0].Port = 6443 }, "[203.0.113.9]:6443, 2 conflicts"},
		"the NodePort range":  {func(p *publishing) { p.web.Spec.Ports[0].Port = 30080 }, "[203.0.113.9]:30080, 2 conflicts"},
		"an older Service":    {func(p *publishing) { p.addOlder(pooled("203.0.113.8")) }, onlyPool},
		"a load balancer":     {func(p *publishing) { p.addOlder(onNodes(nil)) }, "[127.0.0.1 203.0.113.9]:80, 1 conflicts"},
		"confined":            {func(p *publishing) { p.confined = "default" }, onlyPool},
		"confined, on node addresses": {func(p *publishing) {
			p.confined = "default"
			p.web.Status = onNodes(nil).Status
		}, "[192.0.2.1]:80, 1 conflicts"},
		"an older, confined Service": {func(p *publishing) {
			p.confined = "other"
			p.addOlder(pooled("203.0.113.8"))
		}, "[127.0.0.1 192.0.2.1 203.0.113.9]:80, 2 conflicts"},
		"a host port": {func(p *publishing) {
			p.hostPorts.Services = []proxy.Service{{Name: "pod", Protocol: proxy.TCP, NodePort: 80}}
		}, onlyPool},
		"a host process": {func(p *publishing) {
			p.node.Programs = map[proxy.Frontend]bool{{Protocol: proxy.TCP, Address: netip.MustParseAddrPort("127.0.0.1:80")}: true}
		}, "[192.0.2.1 203.0.113.9]:80, 1 conflicts"},
		"a node port": {func(p *publishing) {
			p.confined = "default"
			p.web.Spec.Type = corev1.ServiceTypeNodePort
			p.web.Spec.Ports[0].NodePort = 30080
		}, "[127.0.0.1 192.0.2.1]:30080, 0 conflicts"},
	} {
		p := publishing{web: pooled("203.0.113.9")}
		p.slices = append(p.slices, slice(ready("10.244.1.2", "n1"), ready("10.244.2.2", "n2")))
		p.node.NodeName = "n1"
		p.node.NodeAddresses = []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("127.0.0.1")}
		tc.change(&p)
		if got := p.result(); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

// A node without the pod must never serve a published port from the rules that masquerade.
func TestPublishedOnANodeWithoutThePod(t *testing.T) {
	web := pooled("")
	web.Status = balanced([]corev1.PortStatus{{Port: 80}}, "192.0.2.1", "192.0.2.2").Status
	services, endpoints := []*corev1.Service{web}, []*discoveryv1.EndpointSlice{slice(ready("10.244.2.2", "n2"))}
	node := proxy.Options{NodeName: "n1", NodeAddresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}
	for _, s := range proxy.Compute(services, endpoints, node).Services {
		if !s.Inside && len(s.External) > 0 && len(s.Endpoints) > 0 {
			t.Errorf("the Service rules forward outside clients: %+v", s)
		}
	}
	node.NodeAddresses = append(node.NodeAddresses, netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("172.17.0.1"))
	for hasTunnel, want := range map[bool]string{true: "[192.0.2.1] to [10.244.2.2:8000], preserved: true", false: ""} {
		node.HasClientTunnel = hasTunnel
		rules, _ := proxy.WithPublished(proxy.Rules{}, services, endpoints, node, func(string) bool { return false })
		got := ""
		for _, s := range rules.Services {
			got += fmt.Sprintf("%v to %v, preserved: %t", s.External, s.Endpoints, s.PreserveSource)
		}
		if got != want {
			t.Errorf("with a client tunnel: %t: got %q, want %q", hasTunnel, got, want)
		}
	}
}

func TestPublishedServiceKeepsItsNodePortOnANodeWithoutThePod(t *testing.T) {
	web := pooled("203.0.113.9")
	web.Spec.Ports[0].NodePort = 30080
	node := proxy.Options{NodeName: "n1", NodeAddresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")}, HasClientTunnel: true}
	rules := proxy.Compute([]*corev1.Service{web}, []*discoveryv1.EndpointSlice{slice(ready("10.244.2.2", "n2"))}, node)
	if !slices.ContainsFunc(rules.Services, func(s proxy.Service) bool { return !s.Inside && s.NodePort == 30080 && len(s.Endpoints) == 1 }) {
		t.Errorf("no rule forwards the node port: %+v", rules.Services)
	}
}
