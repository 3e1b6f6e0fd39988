package sim_test

import (
	"maps"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/sim"
)

// After each trigger, a rollout that was in progress completes, and no other container has restarted.
// make bench-overload measures the cost with real processes.
func TestRecoveryWithoutEvictions(t *testing.T) {
	hang := func(servers int, duration time.Duration) func(*sim.Cluster) {
		return func(c *sim.Cluster) {
			for _, s := range c.Servers[:servers] {
				c.Net.Hang(s.Host)
				defer s.Heal()
			}
			time.Sleep(duration)
		}
	}
	for name, trigger := range map[string]func(*sim.Cluster){
		"one server hangs for 60s":  hang(1, time.Minute),
		"all servers hang for 15s":  hang(3, 15*time.Second),
		"all servers hang for 300s": hang(3, 5*time.Minute),
		"all agents restart": func(c *sim.Cluster) {
			for _, n := range c.Nodes {
				n.Kill()
				defer n.Start()
			}
			time.Sleep(time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, 5, func(t *testing.T, c *sim.Cluster) {
				createAllKinds(c)
				c.Settled(30 * time.Second)
				had, before := podsOn(t, c, c.Nodes), containers(t, c)
				sim.Create(c, sim.Deployment("churn", 10))
				trigger(c)
				c.Settled(30 * time.Second)
				c.Change("churn", sim.Scale(0))
				time.Sleep(time.Minute)
				if got := fatesOf(t, c, had); !maps.Equal(got, allStay) {
					t.Errorf("the pods' fates: %v", got)
				}
				sameContainers(t, before, containers(t, c))
				removeAllKinds(t, c)
			})
		})
	}
}
