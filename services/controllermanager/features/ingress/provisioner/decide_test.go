package provisioner_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/provisioner"
)

func demand(t *testing.T, p ingressconfig.Shard) *provisioner.Demand {
	t.Helper()
	s, err := p.Secret("p", "test")
	if err != nil {
		t.Fatal(err)
	}
	return provisioner.DemandOf(s)
}

func vhost(t *testing.T, name string, port uint16, protocol ingressconfig.Protocol) *provisioner.Demand {
	return demand(t, ingressconfig.Shard{Frontend: ingressconfig.Frontend{Name: name}, VirtualHosts: []ingressconfig.VirtualHost{{Port: port, Protocol: protocol}}})
}

func observed(demands ...*provisioner.Demand) provisioner.Observed {
	ns := &corev1.Namespace{Labels: map[string]string{"app.kubernetes.io/managed-by": "muster"}}
	return provisioner.Observed{Namespace: ns, Demands: demands}
}

func portsOf(p provisioner.Plan) (out []string) {
	for _, s := range p.Services {
		for _, port := range s.Spec.Ports {
			out = append(out, fmt.Sprintf("%s %d/%s %d", s.Name, port.Port, port.Protocol, port.TargetPort.IntVal))
		}
	}
	return out
}

func TestFrontendPorts(t *testing.T) {
	challenge := func(name string) *provisioner.Demand {
		return demand(t, ingressconfig.Shard{Frontend: ingressconfig.Frontend{Name: name}, Challenges: []ingressconfig.Challenge{{Token: "t"}}})
	}
	o := observed(vhost(t, "a", 443, ingressconfig.HTTPS), vhost(t, "a", 443, ingressconfig.TLS), vhost(t, "a", 443, ingressconfig.UDP),
		vhost(t, "b", 443, ingressconfig.HTTPS), challenge("b"), challenge("siteless"))
	plan := provisioner.Decide(o)
	want := []string{"a 443/TCP 20000", "a 443/UDP 20001", "b 443/TCP 20002", "b 80/TCP 20003"}
	if got := portsOf(plan); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	// Somebody deletes the ledger.
	o.Services, o.Demands = plan.Services, append(o.Demands, vhost(t, "a", 25, ingressconfig.TCP))
	if got := portsOf(provisioner.Decide(o)); !slices.Equal(got, append([]string{"a 25/TCP 20004"}, want...)) {
		t.Errorf("without the ledger: %q", got)
	}
}

func TestPortsAreStableAndReusedLate(t *testing.T) {
	random := randtest.New(t)
	o, owners := observed(), map[int32]string{}
	o.PortMap.Last = 29900 // so that it goes round
	for round := range 300 {
		o.Demands = nil
		for range random.IntN(8) {
			o.Demands = append(o.Demands, vhost(t, fmt.Sprint("f", random.IntN(3)), uint16(1+random.IntN(3)), ingressconfig.TCP))
		}
		plan := provisioner.Decide(o)
		for name, ports := range plan.PortMap.Ports {
			for port, local := range ports {
				switch had := o.PortMap.Ports[name][port]; {
				case had != 0 && had != local, had == 0 && owners[local] != "", local < 20000, local > 29999:
					t.Fatalf("round %d: %s %s has %d, had %d; that was %q's", round, name, port, local, had, owners[local])
				}
				owners[local] = name
			}
		}
		o.PortMap, o.Services = plan.PortMap, plan.Services
	}
	if len(owners) < 200 {
		t.Errorf("only %d ports were given", len(owners))
	}
}

func TestPortsRunOut(t *testing.T) {
	greedy := ingressconfig.Shard{Frontend: ingressconfig.Frontend{Name: "greedy"}}
	for port := range uint16(10000) {
		greedy.VirtualHosts = append(greedy.VirtualHosts, ingressconfig.VirtualHost{Port: port + 1, Protocol: ingressconfig.TCP})
	}
	o := observed(vhost(t, "z", 80, ingressconfig.HTTP))
	o.PortMap = provisioner.Decide(o).PortMap
	o.Demands = append(o.Demands, demand(t, greedy))
	if plan := provisioner.Decide(o); !slices.Equal(portsOf(plan), []string{"z 80/TCP 20000"}) || plan.Rejected["greedy"] == "" {
		t.Errorf("%d services, refused %v", len(plan.Services), plan.Rejected)
	}
}

func TestPortIsNotAssignedWhileAServiceTargetsIt(t *testing.T) {
	o := observed(vhost(t, "b", 443, ingressconfig.HTTPS))
	o.Services = provisioner.Decide(observed(vhost(t, "a", 80, ingressconfig.HTTP))).Services
	o.PortMap.Last = 29999
	if plan := provisioner.Decide(o); !slices.Equal(portsOf(plan), []string{"b 443/TCP 20001"}) || len(plan.Close) != 1 {
		t.Errorf("%q, %d closed", portsOf(plan), len(plan.Close))
	}
}

func TestFrontendOfALaterVersionIsLeftAlone(t *testing.T) {
	o := observed(vhost(t, "a", 80, ingressconfig.HTTP))
	before := provisioner.Decide(o)
	later := &corev1.Secret{Labels: map[string]string{ingressconfig.FrontendLabel: "a"}, Data: map[string][]byte{"piece.json": []byte(`{"new": 1}`)}}
	o.Demands, o.Services, o.PortMap = []*provisioner.Demand{provisioner.DemandOf(later)}, before.Services, before.PortMap
	if plan := provisioner.Decide(o); len(plan.Close)+len(plan.Services) > 0 || plan.Proxies == nil || plan.PortMap.Ports["a"]["tcp-80"] != 20000 {
		t.Errorf("%+v", plan)
	}
}

func TestAddressesAreAskedFor(t *testing.T) {
	with := func(addresses ...string) *corev1.Service {
		asks := demand(t, ingressconfig.Shard{Frontend: ingressconfig.Frontend{Name: "a", Addresses: addresses, Labels: map[string]string{ingressconfig.FrontendLabel: "other"}}})
		return provisioner.Decide(observed(asks, vhost(t, "a", 80, ingressconfig.HTTP))).Services[0]
	}
	if s := with("10.0.0.1"); s.Spec.LoadBalancerIP != "10.0.0.1" || len(s.Annotations) > 0 || s.Labels[ingressconfig.FrontendLabel] != "a" {
		t.Errorf("one: %v", s)
	}
	if s := with("10.0.0.1", "2001:db8::1"); s.Spec.LoadBalancerIP != "" || s.Annotations["metallb.io/loadBalancerIPs"] != "10.0.0.1,2001:db8::1" {
		t.Errorf("two: %v", s)
	}
}

func TestTeardown(t *testing.T) {
	running := provisioner.Decide(observed(vhost(t, "a", 80, ingressconfig.HTTP)))
	for name, test := range map[string]struct {
		change func(*provisioner.Observed)
		want   string
	}{
		"all stays at first":  {func(o *provisioner.Observed) { o.Idle, o.Services, o.Proxies = 0, running.Services, running.Proxies }, "0 false false false 10s"},
		"and ends later":      {func(o *provisioner.Observed) { o.Services, o.Proxies = running.Services, running.Proxies }, "1 true false false 0s"},
		"their pods drain":    {func(o *provisioner.Observed) { o.Pods = 1 }, "0 false false false 0s"},
		"then all goes":       {func(*provisioner.Observed) {}, "0 false true true 0s"},
		"a user's namespace":  {func(o *provisioner.Observed) { o.Namespace.Labels = nil }, "0 false true false 0s"},
		"a piece of no site":  {func(o *provisioner.Observed) { o.Demands = []*provisioner.Demand{{}} }, "0 false true false 0s"},
		"a deleted namespace": {func(o *provisioner.Observed) { o.Namespace = nil }, "0 false true false 0s"},
		"disabled": {func(o *provisioner.Observed) {
			o.Disabled, o.Idle, o.Demands, o.Services, o.Proxies = true, 0, []*provisioner.Demand{vhost(t, "a", 80, ingressconfig.HTTP)}, running.Services, running.Proxies
		}, "1 true false false 0s"},
	} {
		o := observed()
		o.Idle = time.Minute
		test.change(&o)
		p := provisioner.Decide(o)
		if got := fmt.Sprint(len(p.Close), p.Stop, p.Revoke, p.Clear, p.RequeueAfter); got != test.want || p.Proxies != nil {
			t.Errorf("%s: close, stop, revoke, clear, again: %s, want %s", name, got, test.want)
		}
	}
}

func TestProxiesFollowAgents(t *testing.T) {
	var set *appsv1.DaemonSet
	for _, step := range []struct {
		what     string
		versions []string // of ready nodes; a further one is dead
		rolls    bool
	}{
		{"at first", []string{"1", "1", "1"}, true},
		{"a node joins", []string{"1", "1", "1", "1"}, false},
		{"all seem to have failed", nil, false},
		{"the first is upgraded", []string{"2", "1", "1"}, true},
		{"the second", []string{"2", "2", "1"}, false},
		{"the last", []string{"2", "2", "2"}, true},
	} {
		o := observed(vhost(t, "a", 80, ingressconfig.HTTP))
		o.Proxies = set
		for i, v := range append([]string{"1"}, step.versions...) {
			n := &corev1.Node{Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{KubeletVersion: "v1.37.0+muster.v" + v}}}
			if i > 0 {
				n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
			}
			o.Nodes = append(o.Nodes, n)
		}
		set = provisioner.Decide(o).Proxies
		if rolls := o.Proxies == nil || set.Spec.Template.String() != o.Proxies.Spec.Template.String(); rolls != step.rolls {
			t.Errorf("%s: rolls is %v", step.what, rolls)
		}
	}
}

func TestIngressesAreServedOnPorts80And443OfThePods(t *testing.T) {
	o := observed(vhost(t, "gateway", 80, ingressconfig.HTTP), vhost(t, ingressconfig.IngressFrontend, 80, ingressconfig.HTTP), vhost(t, ingressconfig.IngressFrontend, 443, ingressconfig.HTTPS))
	o.PortMap = provisioner.PortMap{Ports: map[string]map[provisioner.Port]int32{ingressconfig.IngressFrontend: {"tcp-80": 20000}}, Last: 20000}
	for i, step := range []struct {
		outdated bool
		http     int
	}{{true, 20000}, {false, 80}, {true, 80}} {
		o.Outdated = step.outdated
		plan := provisioner.Decide(o)
		want := []string{"gateway 80/TCP 20001", "ingress 443/TCP 443", fmt.Sprint("ingress 80/TCP ", step.http)}
		if got := portsOf(plan); !slices.Equal(got, want) {
			t.Errorf("step %d: %q, want %q", i, got, want)
		}
		o.PortMap, o.Services = plan.PortMap, plan.Services
	}
}
