package service_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/service"
	"github.com/musterhq/muster/internal/model/dockercompat"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

func node(name, address string, ready corev1.ConditionStatus) *corev1.Node {
	return &corev1.Node{Name: name, Status: corev1.NodeStatus{
		Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address}},
		Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}},
	}}
}

func pod(name, at, address string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "shop", Name: name, Labels: map[string]string{"app": "web"},
		Spec: corev1.PodSpec{NodeName: at, Containers: []corev1.Container{{Name: "main", ReadinessProbe: &corev1.Probe{},
			Ports: []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}}}},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIP: address,
			ContainerStatuses: []corev1.ContainerStatus{{Name: "main", Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}},
	}
}

func endpoint(p *corev1.Pod, ready, terminating bool) discoveryv1.Endpoint {
	return discoveryv1.Endpoint{
		Addresses: []string{p.Status.PodIP}, NodeName: new(p.Spec.NodeName), TargetRef: &corev1.ObjectReference{Kind: "Pod", Name: p.Name},
		Conditions: discoveryv1.EndpointConditions{Ready: &ready, Terminating: &terminating},
	}
}

// shop is a service with a node port and a ready pod on each of two nodes, as n1 sees it.
func shop() service.Facts {
	a, b := pod("web-a", "n1", "10.244.1.2"), pod("web-b", "n2", "10.244.2.2")
	both := []*agentv1.RouteEndpoint{{Address: "10.244.1.2:8080", Tested: true}, {Address: "10.244.2.2:8080", Tested: true}}
	return service.Facts{
		Service: &corev1.Service{
			Namespace: "shop", Name: "web",
			Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeNodePort, ClusterIP: "10.96.0.7", Selector: map[string]string{"app": "web"},
				Ports: []corev1.ServicePort{{Name: "http", Port: 80, NodePort: 30080, TargetPort: intstr.FromString("http")}}},
		},
		Slices: []*discoveryv1.EndpointSlice{{
			Namespace: "shop", Name: "web-1", Labels: map[string]string{discoveryv1.LabelServiceName: "web"}, AddressType: discoveryv1.AddressTypeIPv4,
			Ports:     []discoveryv1.EndpointPort{{Name: new("http"), Port: new(int32(8080))}},
			Endpoints: []discoveryv1.Endpoint{endpoint(a, true, false), endpoint(b, true, false)},
		}},
		Pods:  []*corev1.Pod{a, b},
		Nodes: []*corev1.Node{node("n1", "192.0.2.1", corev1.ConditionTrue), node("n2", "192.0.2.2", corev1.ConditionTrue)},
		Node:  "n1",
		Seen: &agentv1.InspectServiceResponse{
			ProxyMode: "ipvs", DnsName: "web.shop.svc.cluster.local.", DnsAnswers: []string{"10.96.0.7"}, Peers: []*agentv1.PeerProbe{{Node: "n2"}},
			Routes: []*agentv1.ServiceRoute{
				{Protocol: "TCP", Address: "10.96.0.7:80", Endpoints: both},
				{Protocol: "TCP", Address: "192.0.2.1:30080", NodePort: true, Endpoints: both},
			},
		},
	}
}

// lead makes what the kernel holds agree with the cluster, where it is not what is tested.
func lead(f *service.Facts, inside, outside []string) {
	for i, addresses := range [][]string{inside, outside} {
		r := f.Seen.GetRoutes()[i]
		r.Endpoints = nil
		for _, a := range addresses {
			r.Endpoints = append(r.Endpoints, &agentv1.RouteEndpoint{Address: a, Tested: true})
		}
	}
}

// A service with both address families is judged by each of them.
func TestExplainDualStack(t *testing.T) {
	f := shop()
	f.Service.Spec.ClusterIPs = []string{"10.96.0.7", "fd00::7"}
	six := f.Slices[0].DeepCopy()
	six.AddressType = discoveryv1.AddressTypeIPv6
	six.Endpoints[0].Addresses, six.Endpoints[1].Addresses = []string{"fd00:1::2"}, []string{"fd00:2::2"}
	f.Slices = append(f.Slices, six)
	both := []*agentv1.RouteEndpoint{{Address: "[fd00:1::2]:8080"}, {Address: "[fd00:2::2]:8080"}}
	f.Seen.Routes = append(f.Seen.Routes,
		&agentv1.ServiceRoute{Protocol: "TCP", Address: "[fd00::7]:80", Endpoints: both},
		&agentv1.ServiceRoute{Protocol: "TCP", Address: "[2001:db8::1]:30080", NodePort: true, Endpoints: both})
	e := service.Explain(f)
	var at []string
	for _, a := range e.Ports[0].Addresses {
		at = append(at, a.Address)
	}
	if want := "10.96.0.7:80 [fd00::7]:80 192.0.2.1:30080 [2001:db8::1]:30080"; !e.Works || strings.Join(at, " ") != want {
		t.Errorf("works: %t, %s; it answers at %s, want %s", e.Works, e.Verdict, at, want)
	}
	both[1].Address = "[fd00:9::2]:8080"
	if e := service.Explain(f); e.Works || !strings.Contains(e.Verdict, "does not forward [fd00::7]:80 to these endpoints") {
		t.Errorf("with another endpoint in the kernel it works: %t, %s", e.Works, e.Verdict)
	}
}

func TestExplain(t *testing.T) {
	const a, b = "10.244.1.2:8080", "10.244.2.2:8080"
	for _, tc := range []struct {
		name    string
		change  func(*service.Facts)
		works   bool
		verdict string
		web     string // why web-b is, or is not, used
	}{
		{"it works", func(*service.Facts) {}, true, "works", ""},
		{"a probe fails", func(f *service.Facts) {
			f.Slices[0].Endpoints[1].Conditions.Ready = new(false)
			f.Pods[1].Status.ContainerStatuses[0].Ready = false
			lead(f, []string{a}, []string{a})
		}, true, "works", "no: container main is running, but its readiness probe fails"},
		{"a container crashes", func(f *service.Facts) {
			f.Slices[0].Endpoints[1].Conditions.Ready = new(false)
			f.Pods[1].Status.ContainerStatuses[0].State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
			lead(f, []string{a}, []string{a})
		}, true, "works", "no: container main is not running: CrashLoopBackOff"},
		{"a node is down", func(f *service.Facts) {
			f.Slices[0].Endpoints[1].Conditions.Ready = new(false)
			f.Nodes[1].Status.Conditions[0].Status = corev1.ConditionUnknown
			lead(f, []string{a}, []string{a})
		}, true, "works", "no: node n2 is down or not ready"},
		{"a pod ends", func(f *service.Facts) {
			f.Slices[0].Endpoints[1] = endpoint(f.Pods[1], false, true)
			lead(f, []string{a}, []string{a})
		}, true, "works", "no: terminating: keeps its existing connections"},
		{"traffic stays on the node", func(f *service.Facts) {
			f.Service.Spec.InternalTrafficPolicy = ptr.To(corev1.ServiceInternalTrafficPolicyLocal)
			lead(f, []string{a}, []string{a, b})
		}, true, "works", "yes: external traffic only: internalTrafficPolicy is Local, and the pod runs on another node"},
		{"and finds nothing there", func(f *service.Facts) {
			f.Service.Spec.InternalTrafficPolicy = ptr.To(corev1.ServiceInternalTrafficPolicyLocal)
			f.Slices[0].Endpoints, f.Pods = f.Slices[0].Endpoints[1:], f.Pods[1:]
			lead(f, nil, []string{b})
		}, false, "connections from node n1 and its pods to port 80 of 10.96.0.7 fail: internalTrafficPolicy is Local", ""},
		{"node ports stay on the node", func(f *service.Facts) {
			f.Service.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
			lead(f, []string{a, b}, []string{a})
		}, true, "works", "yes: internal traffic only: externalTrafficPolicy is Local, and the pod runs on another node"},
		{"external IPs stay on the node", func(f *service.Facts) {
			f.Service.Spec.Type, f.Service.Spec.Ports[0].NodePort = corev1.ServiceTypeClusterIP, 0
			f.Service.Spec.ExternalIPs, f.Service.Spec.ExternalTrafficPolicy = []string{"203.0.113.9"}, corev1.ServiceExternalTrafficPolicyLocal
			f.Seen.Routes[1] = &agentv1.ServiceRoute{Protocol: "TCP", Address: "203.0.113.9:80"}
			lead(f, []string{a, b}, []string{a})
		}, true, "works", "yes: internal traffic only: externalTrafficPolicy is Local, and the pod runs on another node"},
		{"another pod is nearer", func(f *service.Facts) {
			f.Service.Spec.TrafficDistribution = ptr.To(corev1.ServiceTrafficDistributionPreferSameNode)
			for i := range f.Slices[0].Endpoints {
				e := &f.Slices[0].Endpoints[i]
				e.Hints = &discoveryv1.EndpointHints{ForNodes: []discoveryv1.ForNode{{Name: *e.NodeName}}}
			}
			lead(f, []string{a}, []string{a})
		}, true, "works", "no: other endpoints are closer to n1 (trafficDistribution: PreferSameNode)"},
		{"a pod has no port of the name", func(f *service.Facts) {
			f.Slices[0].Endpoints = f.Slices[0].Endpoints[:1]
			f.Pods[1].Spec.Containers[0].Ports[0].Name = "web"
			lead(f, []string{a}, []string{a})
		}, true, "works", "no: has no port named http; it declares 8080 (web)"},
		{"a pod waits for a node", func(f *service.Facts) {
			f.Slices[0].Endpoints = f.Slices[0].Endpoints[:1]
			f.Pods[1].Spec.NodeName = ""
			lead(f, []string{a}, []string{a})
		}, true, "works", "no: is not scheduled yet: see `muster explain pod web-b -n shop`"},
		{"the selector matches nothing", func(f *service.Facts) {
			f.Slices, f.Pods = nil, nil
			lead(f, nil, nil)
		}, false, "Service web selects no pods. No pod has the labels app=web. ", ""},
		{"no pod has the target port", func(f *service.Facts) {
			f.Slices = nil
			f.Service.Spec.Ports[0].TargetPort = intstr.FromString("www")
			lead(f, nil, nil)
		}, false, "Service web targets a port that its pods lack. No pod has a port named www. The pods declare 8080 (http).", ""},
		{"none is ready", func(f *service.Facts) {
			for i := range f.Pods {
				f.Slices[0].Endpoints[i].Conditions.Ready = new(false)
				f.Pods[i].Status.ContainerStatuses[0].Ready = false
			}
			lead(f, nil, nil)
		}, false, "connections to port 80 fail because no endpoint is ready; web-a: container main is running",
			"no: container main is running, but its readiness probe fails"},
		{"the kernel is behind", func(f *service.Facts) { lead(f, []string{b}, []string{a, b}) }, false, "node n1 does not forward 10.96.0.7:80 to these endpoints, but to " + b, ""},
		{"the program listens elsewhere", func(f *service.Facts) {
			for _, e := range f.Seen.GetRoutes()[0].GetEndpoints() {
				e.Error = "connection refused"
			}
		}, false, "the pods do not accept connections (" + a + ": connection refused)", ""},
		{"an all-ports Service lists an unused port", func(f *service.Facts) {
			f.Service.Annotations = map[string]string{dockercompat.AllPorts: "true"}
			for _, e := range f.Seen.GetRoutes()[0].GetEndpoints() {
				e.Error = "connection refused"
			}
		}, true, "no fault found", ""},
		{"the Service falls back to running pods", func(f *service.Facts) {
			f.Service.Annotations = map[string]string{dockercompat.NotReadyFallback: "true"}
			for i := range f.Pods {
				f.Slices[0].Endpoints[i].Conditions.Serving = new(false)
				f.Pods[i].Status.ContainerStatuses[0].Ready = false
			}
		}, false, "no pod is ready, so connections go to the running pods",
			"yes: used because no pod is ready: container main is running, but its readiness probe fails"},
		{"one does not listen", func(f *service.Facts) { f.Seen.GetRoutes()[0].GetEndpoints()[1].Error = "connection refused" }, true,
			"works in part: connections to " + b, ""},
		{"DNS is away", func(f *service.Facts) { f.Seen.DnsError = "no answer from 10.96.0.10" }, false, "the Service's name does not resolve: no answer from 10.96.0.10", ""},
		{"the node was not asked", func(f *service.Facts) { f.Seen, f.Unseen = nil, "it is away" }, true, "not tested: node n1 could not be queried: it is away", ""},
		{"the overlay is blocked, and the pods are on this node", func(f *service.Facts) {
			f.Slices[0].Endpoints, f.Pods, f.Seen.Peers[0].Error = f.Slices[0].Endpoints[:1], f.Pods[:1], "allow UDP 8472"
			lead(f, []string{a}, []string{a})
		}, false, "the pod network between nodes n1 and n2 is broken (allow UDP 8472)", ""},
		{"only the cluster IP fails", func(f *service.Facts) { f.Seen.Routes[0].Error = "no answer" }, false,
			"the pods accept connections, but node n1 cannot connect to 10.96.0.7:80 (no answer)", ""},
		{"an endpoint was not tested", func(f *service.Facts) { f.Seen.Routes[0].Endpoints[1].Tested = false }, true, "no fault found, but not every", ""},
		{"another proxy serves it", func(f *service.Facts) { f.Seen.Routes = nil }, true, "not tested: node n1 has no rules", ""},
	} {
		f := shop()
		tc.change(&f)
		e := service.Explain(f)
		if e.Works != tc.works || !strings.HasPrefix(e.Verdict, tc.verdict) {
			t.Errorf("%s: works %v, %s; want %v, %s", tc.name, e.Works, e.Verdict, tc.works, tc.verdict)
		}
		for _, x := range e.Endpoints {
			message := map[bool]string{true: "yes", false: "no"}[x.Used] + ": " + x.Why
			if x.Pod == "web-b" && tc.web != "" && message != tc.web {
				t.Errorf("%s: %s, want %s", tc.name, message, tc.web)
			}
		}
	}
}

func TestExplainListsWhatWasNotTested(t *testing.T) {
	f := shop()
	if got := strings.Join(service.Explain(f).Untested, "; "); got != "connections from outside the cluster" {
		t.Errorf("with everything else tested: %s", got)
	}
	f.Service.Spec.Type, f.Service.Spec.Ports[0].NodePort = corev1.ServiceTypeClusterIP, 0
	f.Seen.Peers, f.Seen.Routes[0].Endpoints[0].Tested = nil, false
	const want = "connections to 1 of the ready endpoints; the pod network to 1 of the other nodes"
	if got := strings.Join(service.Explain(f).Untested, "; "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Services that no proxy leads anywhere.
func TestExplainWithoutProxy(t *testing.T) {
	headless := shop()
	headless.Service.Spec.Type, headless.Service.Spec.ClusterIP, headless.Service.Spec.Ports[0].NodePort = corev1.ServiceTypeClusterIP, corev1.ClusterIPNone, 0
	headless.Seen = &agentv1.InspectServiceResponse{DnsName: "web.shop.svc.cluster.local.", DnsAnswers: []string{"10.244.1.2", "10.244.2.2"}}
	if x := service.Explain(headless).Endpoints[0]; !x.Used || x.Why != "" {
		t.Errorf("an endpoint of a headless service: %+v", x)
	}
	alias := shop()
	alias.Service.Spec = corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "db.example.com"}
	alias.Slices, alias.Pods, alias.Seen = nil, nil, &agentv1.InspectServiceResponse{DnsAnswers: []string{"db.example.com."}}
	address := alias
	address.Service = alias.Service.DeepCopy()
	address.Service.Spec.ExternalName = "192.0.2.7"
	dns := shop()
	dns.Service.Namespace, dns.Service.Name = "kube-system", "kube-dns"
	dns.Service.Spec.Selector, dns.Service.Spec.Type, dns.Service.Spec.Ports[0].NodePort = nil, corev1.ServiceTypeClusterIP, 0
	dns.Slices, dns.Pods, dns.Seen = nil, nil, &agentv1.InspectServiceResponse{DnsAnswers: []string{"10.96.0.10"}}
	for verdict, f := range map[string]service.Facts{
		"no fault found, but not every endpoint was tested":                               headless,
		"the name is an alias (CNAME) for db.example.com: clients connect there directly": alias,
		"192.0.2.7 is an IP address, but externalName must be a DNS name":                 address,
		"works: node n1 serves DNS":                                                       dns,
	} {
		if e := service.Explain(f); !strings.HasPrefix(e.Verdict, verdict) || e.Works != !strings.Contains(verdict, "is an IP address") {
			t.Errorf("works %v, %s; want %s", e.Works, e.Verdict, verdict)
		}
	}
}
