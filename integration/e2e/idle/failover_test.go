//go:build long

package idle_test

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

var rounds = flag.Int("rounds", 5, "how often BenchmarkFailover repeats each fault")

// heartbeatsResume is how long after a fault the leaders send heartbeats again.
const heartbeatsResume = 12 * time.Second

// scheduled creates a Deployment and waits until its pod is bound, which needs the controller manager and the
// scheduler. The pod then waits for its image.
const scheduled = machines.Admin + `
until kubectl get deployment probe --request-timeout=1s || kubectl create deployment probe --image=missing --request-timeout=1s; do sleep 0.5; done
until [ -n "$(kubectl get pods -l app=probe -o 'jsonpath={..nodeName}' --request-timeout=1s)" ]; do sleep 0.5; done`

// elected prints when a scheduler or controller manager of a machine last became the leader.
const elected = `journalctl --quiet --output=short-unix --unit=muster | awk '/ msg=leading / { at = $1 } END { print at ? at : 0 }'`

// A fault breaks the leaders of a cluster. It returns when it did so, a machine that still responds, and the repair.
type fault func(b *testing.B, c *cluster) (at time.Time, survivor *machines.Machine, repair func())

// inject runs a script that has the main process of a unit in $pid, and returns when the script began.
func inject(b *testing.B, m *machines.Machine, unit, script string) time.Time {
	b.Helper()
	return parseTime(b, m.Must(b, "pid=$(systemctl show --value --property=MainPID "+unit+"); echo $EPOCHREALTIME; "+script))
}

func parseTime(b *testing.B, unix string) time.Time {
	b.Helper()
	var seconds float64
	_, err := fmt.Sscan(unix, &seconds)
	harness.Must(b, err)
	return time.UnixMicro(int64(seconds * 1e6))
}

// BenchmarkFailover measures the time from a fault until the scheduler and the controller manager have leaders again,
// and checks that they work. (make bench-failover)
func BenchmarkFailover(b *testing.B) {
	var rows []report.Row
	for _, scenario := range []struct {
		name    string
		servers int
		fault   fault
	}{
		{"only-server/restart", 1, onOnlyServer("systemctl restart --no-block muster")},
		{"only-server/kill", 1, onOnlyServer("kill -9 $pid")},
		{"standalone-scheduler/kill", 1, killStandaloneScheduler},
		{"three-servers/kill", 3, killLeader},
		{"three-servers/power-cut", 3, cutPower},
	} {
		b.Run(scenario.name, func(b *testing.B) {
			var took [2][]time.Duration
			var clusters [2]*cluster
			for i, v := range versions(b) {
				clusters[i] = newCluster(b, v, scenario.servers)
			}
			// The versions take turns, so that other load on the host affects both alike.
			for range *rounds {
				for i, c := range clusters {
					took[i] = append(took[i], c.failover(b, scenario.fault))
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
	// The fault occurs at a random point between renewals.
	time.Sleep(max(time.Until(c.repaired.Add(heartbeatsResume)), 0) + c.below(3*time.Second))
	start, survivor, repair := f(b, c)
	survivor.Must(b, scheduled)
	var took time.Duration
	for _, m := range c.servers {
		if _, err := m.Run(b.Context(), "true"); err == nil { // The machine is on.
			took = max(took, parseTime(b, m.Must(b, elected)).Sub(start))
		}
	}
	repair()
	c.repaired = time.Now()
	survivor.Wait(b, machines.Admin+"kubectl delete deployment probe --ignore-not-found; kubectl delete pods -l app=probe --force; kubectl get pods", "No resources")
	return took
}

func onOnlyServer(script string) fault {
	return func(b *testing.B, c *cluster) (time.Time, *machines.Machine, func()) {
		return inject(b, c.servers[0], "muster", script+"; while [ -e /proc/$pid ]; do sleep 0.05; done"), c.servers[0], func() {}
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
	time.Sleep(time.Second + c.below(time.Second))
	return c.servers[i], c.servers[(i+1)%len(c.servers)]
}

func killLeader(b *testing.B, c *cluster) (time.Time, *machines.Machine, func()) {
	leader, other := c.leader(b)
	at := inject(b, leader, "muster", "kill -9 $pid; systemctl stop --no-block muster")
	return at, other, func() { leader.Must(b, "systemctl start muster") }
}

func cutPower(b *testing.B, c *cluster) (time.Time, *machines.Machine, func()) {
	leader, other := c.leader(b)
	at := inject(b, leader, "muster", "ip link set eth0 down")
	leader.Crash(b)
	return at, other, func() {
		leader.PowerOn(b)
		leader.Wait(b, "systemctl is-active muster")
	}
}

// killStandaloneScheduler lets a standalone scheduler take over, and then kills it.
func killStandaloneScheduler(b *testing.B, c *cluster) (time.Time, *machines.Machine, func()) {
	server, m := c.servers[0], c.site.BootBare(b, fmt.Sprint("scheduler", c.schedulers), fmt.Sprint("10.0.0.", 100+c.schedulers))
	c.schedulers++
	token := strings.TrimSpace(server.Must(b, "muster token create --role scheduler 2>/dev/null"))
	m.Must(b, fmt.Sprintf("systemd-run --unit=scheduler %s scheduler --join %s", c.binary, token))
	for c.holder(b, "kube-scheduler") != m.Name {
		server.Must(b, machines.Admin+`kubectl patch lease -n kube-system kube-scheduler -p '{"spec": {"holderIdentity": "nobody", "leaseDurationSeconds": 1}}'`)
		time.Sleep(3 * time.Second)
	}
	time.Sleep(heartbeatsResume + c.below(time.Second))
	return inject(b, m, "scheduler", "kill -9 $pid"), server, func() { m.Crash(b) }
}

// below returns a random duration that is shorter than limit.
func (c *cluster) below(limit time.Duration) time.Duration {
	return time.Duration(c.random.Int64N(int64(limit)))
}
