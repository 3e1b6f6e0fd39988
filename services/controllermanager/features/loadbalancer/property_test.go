package loadbalancer_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ports"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/controllermanager/features/loadbalancer"
)

// TestProperties runs random histories. After each change, once things are settled: a port
// of a node has one service, who had it keeps it while it wants it, nobody waits for a port
// that is free, and what another balancer wrote is as it was.
func TestProperties(t *testing.T) {
	for _, seed := range randtest.Seeds(t, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &history{t: t, rand: rand.New(rand.NewPCG(seed, 0)), cluster: newCluster(3), foreign: map[*corev1.Service]bool{}}
			for range 40 {
				before := h.owners()
				h.change()
				h.settle(t)
				h.check(before)
			}
		})
	}
}

type history struct {
	*cluster
	t       *testing.T
	rand    *rand.Rand
	made    int
	foreign map[*corev1.Service]bool
	emptied *corev1.Service // by the latest change: it begins anew
}

func (h *history) some() *corev1.Service { return h.Services[h.rand.IntN(len(h.Services))] }

func (h *history) port() int32 { return []int32{80, 81, 82, 22}[h.rand.IntN(4)] }

func (h *history) change() {
	what := h.rand.IntN(7)
	if len(h.Services) == 0 {
		what = 0
	}
	h.emptied = nil
	switch what {
	case 0:
		h.made++
		h.Services = append(h.Services, service(fmt.Sprintf("s%d", h.made), h.made, h.port()))
	case 1:
		gone := h.some()
		h.Services = slices.DeleteFunc(h.Services, func(s *corev1.Service) bool { return s == gone })
		delete(h.foreign, gone)
	case 2:
		h.some().Spec.Ports = service("", 0, h.port()).Spec.Ports
	case 3:
		ports := service("", 0, 80, 81).Spec.Ports
		h.some().Spec.Ports = ports
	case 4:
		ready(h.Nodes[h.rand.IntN(3)], h.rand.IntN(2) == 0)
	case 5:
		s := h.some()
		s.Status.LoadBalancer.Ingress, h.foreign[s] = []corev1.LoadBalancerIngress{{IP: "203.0.113.9"}}, true
		writtenBy(s, "speaker")
	case 6:
		s := h.some()
		s.Status.LoadBalancer.Ingress, s.ManagedFields = nil, nil
		delete(h.foreign, s)
		h.emptied = s
	}
}

type place struct {
	address string
	port    loadbalancer.Port
}

// owners are the services by where they are served.
func (h *history) owners() map[place]*corev1.Service {
	out := map[place]*corev1.Service{}
	for _, s := range h.Services {
		for _, in := range s.Status.LoadBalancer.Ingress {
			for _, p := range in.Ports {
				if p.Error != nil {
					continue
				}
				at := place{in.IP, loadbalancer.Port{Protocol: p.Protocol, Number: p.Port}}
				if other := out[at]; other != nil {
					h.t.Fatalf("%s and %s are both served at %v", other.Name, s.Name, at)
				}
				out[at] = s
			}
		}
	}
	return out
}

func wantsPort(s *corev1.Service, port loadbalancer.Port) bool {
	return slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port == port.Number })
}

func (h *history) check(before map[place]*corev1.Service) {
	now := h.owners()
	taken := map[int32]*corev1.Service{}
	for at, s := range now {
		taken[at.port.Number] = s
		if ports.Owner(at.port.Protocol, at.port.Number) != "" {
			h.t.Fatalf("%s is served at the node's own port %v", s.Name, at)
		}
	}
	for at, s := range before {
		if !slices.Contains(h.Services, s) || !wantsPort(s, at.port) || h.foreign[s] || s == h.emptied {
			continue
		}
		if owner := taken[at.port.Number]; owner != s {
			h.t.Fatalf("%s lost port %v: %s", s.Name, at.port, state(s))
		}
	}
	anyReady := slices.ContainsFunc(h.Nodes, func(n *corev1.Node) bool { return n.Status.Conditions[0].Status == corev1.ConditionTrue })
	for _, s := range h.Services {
		if h.foreign[s] {
			if got := state(s); got != "203.0.113.9" {
				h.t.Fatalf("another balancer's %s became %q", s.Name, got)
			}
			continue
		}
		for _, p := range s.Spec.Ports {
			if anyReady && p.Port != 22 && taken[p.Port] == nil {
				h.t.Fatalf("%s waits for port %d, which is free: %s", s.Name, p.Port, state(s))
			}
		}
	}
}
