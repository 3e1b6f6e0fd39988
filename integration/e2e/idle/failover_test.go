//go:build long

package idle_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/integration/framework/machines"
)

var rounds = flag.Int("rounds", 5, "how often BenchmarkFailover repeats each fault")

// scheduled creates a Deployment and waits until its pod is bound, which needs the controller manager and the
// scheduler. The pod then waits for its image.
const scheduled = machines.Admin + `
until kubectl get deployment probe --request-timeout=1s || kubectl create deployment probe --image=missing --request-timeout=1s; do sleep 0.05; done
until [ -n "$(kubectl get pods -l app=probe -o 'jsonpath={..nodeName}' --request-timeout=1s)" ]; do sleep 0.05; done`

const killServer = "systemctl kill --signal=KILL --kill-whom=main muster"

// A fault breaks the leaders of a cluster. It returns a machine that still responds, and the repair.
type fault func(b *testing.B, c *cluster) (survivor *machines.Machine, repair func())

// BenchmarkFailover measures the time from a fault until a new Deployment's pod is scheduled. (make bench-failover)
func BenchmarkFailover(b *testing.B) {
	var rows []report.Row
	for _, scenario := range []struct {
		name    string
		servers int
		fault   fault
	}{
		{"only-server/restart", 1, onOnlyServer("systemctl restart --no-block muster")},
		{"only-server/kill", 1, onOnlyServer(killServer)},
		{"standalone-scheduler/kill", 1, killStandaloneScheduler},
		{"three-servers/kill", 3, killLeader},
		{"three-servers/power-cut", 3, cutPower},
	} {
		b.Run(scenario.name, func(b *testing.B) {
			var took [2][]time.Duration
			for i, v := range versions(b) {
				c := newCluster(b, v, scenario.servers)
				for range *rounds {
					took[i] = append(took[i], c.failover(b, scenario.fault))
				}
				for _, m := range c.servers {
					m.Crash(b)
				}
			}
			b.Log(took)
			rows = append(rows, report.New("failover/"+scenario.name+"/p50", report.Quantile(took[0], 0.5), "ms", report.Quantile(took[1], 0.5)))
		})
	}
	writeReport(b, "failover", rows)
}

func (c *cluster) failover(b *testing.B, f fault) time.Duration {
	b.Helper()
	// Leaders resume their heartbeats 10 s after the last fault. The fault then occurs at a random point between renewals.
	time.Sleep(12*time.Second + rand.N(3*time.Second))
	survivor, repair := f(b, c)
	start := time.Now()
	survivor.Must(b, scheduled)
	took := time.Since(start)
	repair()
	survivor.Wait(b, machines.Admin+"kubectl delete deployment probe --ignore-not-found; kubectl delete pods -l app=probe --force; kubectl get pods", "No resources")
	return took
}

func onOnlyServer(script string) fault {
	return func(b *testing.B, c *cluster) (*machines.Machine, func()) {
		c.servers[0].Must(b, "pid=$(systemctl show --value --property=MainPID muster); "+script+"; while [ -e /proc/$pid ]; do sleep 0.01; done")
		return c.servers[0], func() {}
	}
}

// holder returns the name of the machine that holds a Lease.
func (c *cluster) holder(b *testing.B, lease string) string {
	b.Helper()
	out := c.servers[0].Wait(b, machines.Admin+fmt.Sprintf("kubectl get lease -n kube-system %s -o jsonpath={.spec.holderIdentity} | grep .", lease))
	name, _, _ := strings.Cut(strings.TrimSpace(out), "@")
	return name
}

// leader returns the server of the controller manager, after making it the Raft leader too, and another server.
func (c *cluster) leader(b *testing.B) (leader, other *machines.Machine) {
	b.Helper()
	holder := c.holder(b, "kube-controller-manager")
	i := slices.IndexFunc(c.servers, func(m *machines.Machine) bool { return m.Name == holder })
	c.servers[i].Wait(b, "muster member transfer "+holder)
	time.Sleep(time.Second + rand.N(time.Second))
	return c.servers[i], c.servers[(i+1)%len(c.servers)]
}

func killLeader(b *testing.B, c *cluster) (*machines.Machine, func()) {
	leader, other := c.leader(b)
	leader.Must(b, killServer+"; systemctl stop --no-block muster")
	return other, func() { leader.Must(b, "systemctl start muster") }
}

func cutPower(b *testing.B, c *cluster) (*machines.Machine, func()) {
	leader, other := c.leader(b)
	leader.Crash(b)
	return other, func() {
		leader.PowerOn(b)
		leader.Wait(b, "systemctl is-active muster")
	}
}

// killStandaloneScheduler lets a standalone scheduler take over, and then kills it.
func killStandaloneScheduler(b *testing.B, c *cluster) (*machines.Machine, func()) {
	server, m := c.servers[0], c.site.BootBare(b, fmt.Sprint("scheduler", c.schedulers), fmt.Sprint("10.0.0.", 100+c.schedulers))
	c.schedulers++
	token := strings.TrimSpace(server.Must(b, "muster token create --role scheduler 2>/dev/null"))
	m.Must(b, fmt.Sprintf("systemd-run --unit=scheduler %s scheduler --join %s", c.binary, token))
	for c.holder(b, "kube-scheduler") != m.Name {
		server.Must(b, machines.Admin+`kubectl patch lease -n kube-system kube-scheduler -p '{"spec": {"holderIdentity": "nobody", "leaseDurationSeconds": 1}}'`)
		time.Sleep(3 * time.Second)
	}
	time.Sleep(12*time.Second + rand.N(time.Second))
	m.Must(b, "systemctl kill --signal=KILL scheduler")
	return server, func() { m.Crash(b) }
}
