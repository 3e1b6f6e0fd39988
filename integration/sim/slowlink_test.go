//go:build long

package sim_test

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/framework/memnet"
	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
)

func slowLink(t *testing.T) memnet.Link {
	return memnet.Link{Latency: 150 * time.Millisecond, Loss: 0.02, Seed: randtest.Seed(t)}
}

// A cluster that starts on slow links is stable, and still replaces a lost leader and a lost node.
func TestSlowLinks(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := sim.NewDistant(t, 3, 3, slowLink(t))
		address := serveOnSlowLinks(t, c)
		checkStable(t, c, address, 45*time.Second)

		leader, owner := c.Holder("kube-controller-manager"), answering(c, address)[0]
		begin := time.Now()
		leader.Cut()
		owner.PowerOff()
		c.Eventually(2*time.Minute, func(context.Context) error {
			if len(answering(c, address)) == 0 {
				return fmt.Errorf("no node announces %s", address)
			}
			return nil
		})
		t.Logf("the address moved after %v", time.Since(begin))
		leader.Heal()
		owner.PowerOn()
		c.Net.SetLink(memnet.Link{})
	})
}

func TestSlowLinksForAnHour(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := sim.NewDistant(t, 3, 3, slowLink(t))
		checkStable(t, c, serveOnSlowLinks(t, c), time.Hour)
	})
}

// Timeouts that suit a LAN expire once when the links suddenly become slow. The cluster must then settle.
func TestLinksBecomeSlow(t *testing.T) {
	simulate(t, 3, 3, func(t *testing.T, c *sim.Cluster) {
		address := serveOnSlowLinks(t, c)
		time.Sleep(time.Minute)
		initial := revisions(t, c)
		c.Net.SetLink(slowLink(t))
		t.Log("logged while adapting:", c.Logged(func() { time.Sleep(time.Minute) }))
		t.Logf("nodes and pods before and after:\n%v\n%v", initial, revisions(t, c))
		checkStable(t, c, address, 2*time.Minute)
	})
}

// Servers that restart know no round-trip times.
func TestServersRestartOnSlowLinks(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := sim.NewDistant(t, 3, 3, slowLink(t))
		address := serveOnSlowLinks(t, c)
		for _, s := range c.Servers {
			s.Kill()
		}
		for _, s := range c.Servers {
			s.Start()
		}
		initial := revisions(t, c)
		t.Log("logged after the restart:", c.Logged(func() { time.Sleep(time.Minute) }))
		for name, after := range revisions(t, c) {
			if before := initial[name]; before != after {
				t.Errorf("%s changed from %q to %q", name, before, after)
			}
		}
		checkStable(t, c, address, 2*time.Minute)
	})
}

// serveOnSlowLinks runs a Deployment behind a load balancer, and returns the load balancer's address.
func serveOnSlowLinks(t *testing.T, c *sim.Cluster) (address netip.Addr) {
	service := sim.Service("web")
	service.Spec.Type = corev1.ServiceTypeLoadBalancer
	sim.Create(c, service)
	sim.Create(c, sim.Deployment("web", 3))
	c.Settled(time.Minute)
	c.Eventually(time.Minute, func(ctx context.Context) error {
		s, err := sdk.Get[*corev1.Service](ctx, c.Client, service.Namespace, service.Name)
		if err != nil {
			return err
		}
		for _, in := range s.Status.LoadBalancer.Ingress {
			address = netip.MustParseAddr(in.IP)
		}
		if len(answering(c, address)) != 1 {
			return fmt.Errorf("no node announces %v", s.Status.LoadBalancer.Ingress)
		}
		return nil
	})
	return address
}

// checkStable fails if a leader, a node's readiness, a pod or the announcing node changes within a period.
func checkStable(t *testing.T, c *sim.Cluster, address netip.Addr, period time.Duration) {
	t.Helper()
	before, owner := revisions(t, c), answering(c, address)
	logged := c.Logged(func() {
		for begin := time.Now(); time.Since(begin) < period; time.Sleep(250 * time.Millisecond) {
			if now := answering(c, address); !slices.Equal(now, owner) {
				t.Errorf("after %v, the nodes that announce %s changed from %d to %d", time.Since(begin), address, len(owner), len(now))
				owner = now
			}
		}
	})
	for _, message := range []string{"heartbeat timeout reached, starting election", "failed to contact quorum of nodes, stepping down", "no longer leading"} {
		if logged[message] > 0 {
			t.Errorf("%q was logged %d times", message, logged[message])
		}
	}
	if after := revisions(t, c); !maps.Equal(before, after) {
		t.Errorf("nodes or pods changed from\n%v to\n%v", before, after)
	}
	t.Logf("logged in %v: %v", period, logged)
}

// revisions returns the last transition of each node's Ready condition, and each pod's resource version.
func revisions(t *testing.T, c *sim.Cluster) map[string]string {
	all := map[string]string{}
	for _, n := range must(sdk.List[*corev1.Node](t.Context(), c.Client, sdk.ListOptions{})).Items {
		for _, condition := range n.Status.Conditions {
			if condition.Type == corev1.NodeReady {
				all[n.Name] = fmt.Sprint(condition.Status, " since ", condition.LastTransitionTime.Format(time.TimeOnly))
			}
		}
	}
	for _, pod := range must(c.Pods(t.Context(), "web")) {
		all[pod.Name] = pod.ResourceVersion
	}
	return all
}
