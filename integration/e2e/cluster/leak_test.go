//go:build long

package cluster_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// rounds of applying, changing and deleting the examples.
const rounds = 20

func TestNothingLeaksOverTwentyRounds(t *testing.T) {
	round(t, "leak-warm") // caches, connections and pools that stay are made
	before := count(t)
	last, rises := before, map[string]int{}
	for i := range rounds {
		round(t, fmt.Sprintf("leak-%d", i))
		now := count(t)
		for what, n := range now {
			if n > last[what] {
				rises[what]++
			}
		}
		last = now
	}
	poll.NoError(t, func() error {
		var grown []string
		for what, n := range count(t) {
			if leaks(what, n-before[what], rises[what]) {
				grown = append(grown, fmt.Sprintf("%s: %d → %d", what, before[what], n))
			}
		}
		if len(grown) > 0 {
			return fmt.Errorf("grew over %d rounds: %s", rounds, strings.Join(grown, ", "))
		}
		return nil
	})
	t.Logf("before %v, after %v", before, count(t))
}

// leaks evaluates how much a count grew in all, and in how many rounds. Goroutines and file
// descriptors also grow in a few steps, when a leader change opens connections. A leak makes
// them grow in most rounds.
func leaks(what string, growth, rises int) bool {
	if strings.HasPrefix(what, "goroutines ") || strings.HasPrefix(what, "fds ") {
		return growth > rounds/2 && rises > rounds/2
	}
	return growth > 0
}

func round(t *testing.T, namespace string) {
	t.Helper()
	kubectl(t, "create", "namespace", namespace)
	// Node ports are cluster-wide: the examples own 30000.
	kubectl(t, "-n", namespace, "apply", "-f", filepath.Join(harness.Root(), "deploy", "examples"))
	kubectl(t, "-n", namespace, "rollout", "status", "deployment/whoami-deployment")
	kubectl(t, "-n", namespace, "set", "env", "deployment/whoami-deployment", "ROUND="+namespace)
	kubectl(t, "-n", namespace, "rollout", "status", "deployment/whoami-deployment")
	deleteNamespace(t, namespace)
}

// count counts what could leak: on the machine, in every containerd, in every
// process of the cluster, and in the servers' rules.
func count(t *testing.T) map[string]int {
	t.Helper()
	foot, err := harness.Footprint()
	if err != nil {
		t.Fatal(err)
	}
	n := foot.Count()
	// Client connections and leader roles move between servers, so the servers count as one.
	for _, server := range []string{"server1", "server2", "server3"} {
		goroutines, fds := vitals(t, server+"-server")
		n["goroutines of the servers"] += goroutines
		n["fds of the servers"] += fds
	}
	for _, node := range []string{"node1", "node2"} {
		n["goroutines of "+node], n["fds of "+node] = vitals(t, node+"-agent")
		for what, command := range map[string]string{
			"links":     "ip -o link | wc -l",
			"rules":     "nft list ruleset | wc -l",
			"routes":    "ip route show table all | wc -l",
			"snapshots": "ctr --address $(echo DIR/NODE/containerd/containerd.sock) -n muster snapshot ls | wc -l",
		} {
			command = strings.NewReplacer("DIR", cluster.Dir, "NODE", node).Replace(command)
			out := cluster.MustExec(t, node, "sh", "-c", command)
			var value int
			if _, err := fmt.Sscan(strings.TrimSpace(out), &value); err != nil {
				t.Fatalf("%s: %q", command, out)
			}
			n[what+" of "+node] = value
		}
	}
	return n
}

// vitals asks a process, by the signal that a person would use, and returns the
// goroutines and file descriptors that its log then tells.
func vitals(t *testing.T, process string) (goroutines, fds int) {
	t.Helper()
	log := filepath.Join(cluster.Dir, "logs", process+".log")
	before := vitalsIn(t, log)
	member, name, _ := strings.Cut(process, "-")
	if err := syscall.Kill(pidOf(t, member, name), syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	poll.NoError(t, func() error {
		now := vitalsIn(t, log)
		if len(now) == len(before) {
			return fmt.Errorf("%s has not answered", process)
		}
		goroutines, fds = now[len(now)-1][0], now[len(now)-1][1]
		return nil
	})
	return goroutines, fds
}

var vitalsLine = regexp.MustCompile(`msg=vitals.* goroutines=(\d+) fds=(\d+)`)

func vitalsIn(t *testing.T, log string) (found [][2]int) {
	t.Helper()
	data := harness.ReadFile(t, log)
	for _, m := range vitalsLine.FindAllStringSubmatch(data, -1) {
		goroutines, _ := strconv.Atoi(m[1])
		fds, _ := strconv.Atoi(m[2])
		found = append(found, [2]int{goroutines, fds})
	}
	return found
}

// pidOf reads a process's id from dev status.
func pidOf(t *testing.T, member, process string) int {
	t.Helper()
	out := cluster.MustDev(t, "status")
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) > 3 && f[0] == member && f[2] == process {
			pid, err := strconv.Atoi(f[3])
			if err != nil {
				t.Fatalf("%v in %q", err, line)
			}
			return pid
		}
	}
	t.Fatalf("no %s of %s in\n%s", process, member, out)
	return 0
}
