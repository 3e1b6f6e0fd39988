package sim_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
)

// takeover is how soon another node answers for the address of one that is lost, and how soon
// that one is silent, if it lives.
const takeover = 5 * time.Second

// announced makes a service with an address of the pool, and returns the address with the node
// that answers for it.
func announced(t *testing.T, c *sim.Cluster) (address netip.Addr, owner *sim.Node) {
	service := sim.Service("web")
	service.Spec.Type = corev1.ServiceTypeLoadBalancer
	sim.Create(c, service)
	c.Eventually(10*time.Second, func(ctx context.Context) error {
		s, err := sdk.Get[*corev1.Service](ctx, c.Client, service.Namespace, service.Name)
		if err != nil {
			return err
		}
		for _, in := range s.Status.LoadBalancer.Ingress {
			address = netip.MustParseAddr(in.IP)
		}
		if on := answering(c, address); len(on) == 1 {
			owner = on[0]
			return nil
		}
		return fmt.Errorf("nobody answers at %v", s.Status.LoadBalancer.Ingress)
	})
	// Nothing of the beginning is left, and the fault comes at any moment of what goes on in turn.
	time.Sleep(10*time.Second + time.Duration(randtest.New(t).IntN(1000))*time.Millisecond)
	return address, owner
}

// answering are the nodes that say that they have the address.
func answering(c *sim.Cluster, address netip.Addr) (on []*sim.Node) {
	for _, n := range c.Nodes {
		if n.Wire.Answers(address) {
			on = append(on, n)
		}
	}
	return on
}

// The node that answers for an address is lost in many ways.
func TestAddressMovesWhenItsNodeIsLost(t *testing.T) {
	var leader *sim.Server
	for _, test := range []struct {
		name       string
		servers    int
		lose, mend func(*sim.Cluster, *sim.Node)
	}{
		{"its machine led the cluster", 3, func(c *sim.Cluster, n *sim.Node) {
			leader = c.Holder("kube-controller-manager")
			leader.Kill()
			n.PowerOff()
		}, func(_ *sim.Cluster, n *sim.Node) { leader.Start(); n.PowerOn() }},
		{"the agent hangs", anyServers(), func(_ *sim.Cluster, n *sim.Node) { n.Hang() }, func(_ *sim.Cluster, n *sim.Node) { n.Heal() }},
		{"its cable is cut", anyServers(), func(_ *sim.Cluster, n *sim.Node) { n.Cut() }, func(_ *sim.Cluster, n *sim.Node) { n.Heal() }},
		{"the power is cut", anyServers(), func(_ *sim.Cluster, n *sim.Node) { n.PowerOff() }, func(_ *sim.Cluster, n *sim.Node) { n.PowerOn() }},
		{"it reaches the other nodes, and no server", anyServers(), func(c *sim.Cluster, n *sim.Node) {
			for _, s := range c.Servers {
				c.Net.Part(n.Host, s.Host)
			}
		}, func(_ *sim.Cluster, n *sim.Node) { n.Heal() }},
	} {
		t.Run(test.name, func(t *testing.T) {
			simulate(t, test.servers, 3, func(t *testing.T, c *sim.Cluster) {
				address, owner := announced(t, c)
				begin := time.Now()
				test.lose(c, owner)
				var taken, silent time.Duration
				for taken == 0 || silent == 0 {
					on := answering(c, address)
					if since := time.Since(begin); taken == 0 && slices.ContainsFunc(on, func(n *sim.Node) bool { return n != owner }) {
						taken = since
					} else if silent == 0 && !slices.Contains(on, owner) {
						silent = since
					} else if since > takeover {
						t.Fatalf("after %v it is answered by %v; another node did after %v, the lost one stopped after %v", since, names(on), taken, silent)
					}
					time.Sleep(10 * time.Millisecond)
				}
				t.Logf("another node answers after %v, the lost one is silent after %v", taken, silent)
				heir := answering(c, address)
				time.Sleep(30 * time.Second) // Its watches try again less often by now.
				told := owner.Wire.Told(address)
				test.mend(c, owner)
				c.WaitNodes()
				time.Sleep(20 * time.Second)
				if owner.Wire.Told(address) != told {
					t.Error("once it is back, it tells the network that it has the address")
				}
				if on := answering(c, address); !slices.Equal(on, heir) || len(on) != 1 {
					t.Errorf("once it is back, %v answer, and %v did", names(on), names(heir))
				}
			})
		})
	}
}

func names(nodes []*sim.Node) (out []string) {
	for _, n := range nodes {
		out = append(out, n.Name)
	}
	return out
}

// Without servers nobody names another owner, so the one there is goes on if others say so, too.
func TestAddressesWithoutServers(t *testing.T) {
	var stopped *sim.Node
	for _, test := range []struct {
		name  string
		nodes int
		also  func(c *sim.Cluster, owner *sim.Node) // is lost with the servers
		stays bool
	}{
		{"other nodes live", 3, func(*sim.Cluster, *sim.Node) {}, true},
		{"no other node does", 2, func(c *sim.Cluster, owner *sim.Node) {
			for _, n := range c.Nodes {
				if n != owner {
					n.Cut()
				}
			}
		}, false},
		{"the other node's agent is stopped", 2, func(c *sim.Cluster, owner *sim.Node) {
			stopped = c.Nodes[1-slices.Index(c.Nodes, owner)]
			stopped.Kill()
		}, true},
		{"there is no other node", 1, func(*sim.Cluster, *sim.Node) {}, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			simulate(t, 3, test.nodes, func(t *testing.T, c *sim.Cluster) {
				address, owner := announced(t, c)
				for _, s := range c.Servers {
					s.Kill()
				}
				test.also(c, owner)
				for begin := time.Now(); time.Since(begin) < time.Minute; time.Sleep(50 * time.Millisecond) {
					on := answering(c, address)
					if stays := len(on) == 1 && on[0] == owner; stays != test.stays && (test.stays || time.Since(begin) > takeover) {
						t.Fatalf("after %v %v answer", time.Since(begin), names(on))
					}
				}
				for _, s := range c.Servers {
					s.Start()
				}
				for _, n := range c.Nodes {
					n.Heal()
					if n == stopped {
						n.Start()
					}
				}
				c.WaitNodes()
				c.Eventually(30*time.Second, func(context.Context) error {
					if on := answering(c, address); len(on) != 1 {
						return fmt.Errorf("%v answer", names(on))
					}
					return nil
				})
			})
		})
	}
}

// While only the agent is down, its kernel answers. A restart moves nothing, and after a longer
// stop the address moves without a gap.
func TestAddressOutlastsItsAgent(t *testing.T) {
	simulate(t, 1, 2, func(t *testing.T, c *sim.Cluster) {
		address, owner := announced(t, c)
		only := func(node *sim.Node, d time.Duration, when string) {
			t.Helper()
			for begin := time.Now(); time.Since(begin) < d; time.Sleep(50 * time.Millisecond) {
				if on := answering(c, address); len(on) != 1 || (node != nil && on[0] != node) {
					t.Fatalf("%v %s, %v answer", time.Since(begin), when, names(on))
				}
			}
		}
		for _, stop := range []func(){owner.Kill, owner.Stop} {
			stop()
			only(owner, 6*time.Second, "after the agent ended") // systemd waits 5 s
			owner.Start()
			only(owner, 15*time.Second, "after the restart")
		}

		c.Servers[0].Kill()
		owner.Kill()
		owner.Start()
		only(owner, 30*time.Second, "after a restart without servers")
		c.Servers[0].Start()
		only(owner, 30*time.Second, "after the server's return")

		owner.Kill()
		only(nil, 10*time.Second+takeover, "into a long stop")
		heir := answering(c, address)[0]
		if heir == owner {
			t.Fatal("the address stays on a node without an agent")
		}
		c.Servers[0].Kill()
		owner.Start()
		only(heir, 30*time.Second, "after the former owner started without servers")
		c.Servers[0].Start()
		only(heir, 30*time.Second, "after the server's second return")
	})
}

// A node without an agent that misses the takeover yields at a later announcement.
func TestAddressIsGivenUpAfterAPartition(t *testing.T) {
	simulate(t, 1, 2, func(t *testing.T, c *sim.Cluster) {
		address, owner := announced(t, c)
		owner.Kill()
		owner.Cut()
		time.Sleep(time.Minute)
		if on := answering(c, address); len(on) != 2 {
			t.Fatalf("%v answer during the partition, want one node on each side", names(on))
		}
		owner.Heal()
		time.Sleep(11 * time.Second)
		if on := answering(c, address); len(on) != 1 || on[0] == owner {
			t.Errorf("%v answer after the partition", names(on))
		}
	})
}
