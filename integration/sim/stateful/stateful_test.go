// Package stateful_test checks that no ordinary command or fault destroys data. A seed chooses a client, an application
// with a database and a task, and a sequence of user actions. The invariants are:
//
//   - writers: two databases never run on one directory.
//   - finished: a task whose success the API has reported runs again only if the user changes or starts it.
//   - stopped: a database that the user has stopped or killed starts only on a command.
//   - continuity: a database finds all earlier writes, unless the user has deleted or overwritten them and has not reverted that.
//   - recoverable: in the end, every write is in a PVC's export or in a listed entry of the trash, unless the user has
//     purged it or the trash reports an eviction.
//   - progress: without faults, deletions complete and can be reverted, and the database starts.
//
// The server, the agents, their volume directories and the muster commands are real. The network, the clock and the
// containers are simulated. API calls replace kubectl. The dashboard's unit tests keep testdata/form.yaml equal to the
// objects that its form creates.
package stateful_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/testing/randtest"
)

var (
	seedsFlag  = flag.Int("seeds", 0, "number of seeds to run, starting with MUSTER_TEST_SEED")
	scriptFlag = flag.String("script", "", "run only this script in TestScripts, and print its trace")
	shrinkFlag = flag.Bool("shrink", true, "shrink the script of a seed that fails")
)

// TestMain saves CPU time. A simulation has little parallel work, and much garbage.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(400)
	m.Run()
}

// scripts take every kind of step, and include the shrunk failures of bugs that are fixed. Each list shares a cluster,
// and has its faults as the key.
var scripts = map[string][]string{
	"": {
		"compose task shared: delete-pod db, delete-pod task, wait 8, crash db, wait 20, restart task, delete-namespace undo",
		"compose above job: compose-restart db, compose-restart task, down trash, import trash, down purge",
		"compose anonymous global-task: evict task, force-delete db, stop db, update task, up, compose-restart all",
		"compose task: delete-namespace backup, down undo, down backup, down nothing",
		"form: evict db, update db, undo db, delete-pvc undo, delete-pvc trash, delete-pvc backup, import nothing, import purge",
		"recreate host-path task: recreate db, delete-workload task, undo-restart task, force-delete task, recreate task, crash task",
		"no-surge above task: restart db, delete-workload db, stop task, delete-pvc nothing, delete-pvc purge",
		"compose global-task: down nothing, up, restart task",
		"compose always anonymous job: compose-stop db, restart db, compose-start db, compose-kill db, wait 8, " +
			"compose-start task, compose-kill task, up, compose-stop task",
		"compose global-task: compose-start task, compose-stop task, compose-start task, wait 8, compose-stop task, compose-restart all",
		"statefulset: force-delete db, delete-namespace trash, delete-namespace nothing, delete-namespace purge",
	},
	"kill-agent 1 3, restart-agent 1 3, partition 1 400, wait 20, power-off 1 30, wait 20, fill-disk 1 20, wait 60, " +
		"drain 2 20, drain 1 20, wait 20, remove-node 1 30": {
		"compose task shared:",
		"compose host-path global-task:",
		"compose always: compose-stop db",
		"form:",
		"daemonset task:",
	},
	"kill-agent 1 30, drain 1 30": {
		"statefulset above task: delete-namespace undo, delete-pvc undo",
	},
}

func TestScripts(t *testing.T) {
	if *scriptFlag != "" {
		result := simulate(t, parse(*scriptFlag))[0]
		t.Log(result)
		if result.violated != "" {
			t.Fail()
		}
		return
	}
	reached := coverage{}
	for faults, texts := range scripts {
		var together []script
		for _, text := range texts {
			together = append(together, parse(text+" / "+faults))
		}
		for i, result := range simulate(t, together...) {
			reached.add(result)
			if result.violated != "" {
				t.Errorf("%q\n%s", together[i], result)
			}
		}
	}
	reached.check(t)
}

// perCluster is how many seeds share a simulated cluster, whose heartbeats cost more CPU time than a script.
const perCluster = 25

func TestSeeds(t *testing.T) {
	reached := coverage{}
	all := randtest.Seeds(t, cmp.Or(*seedsFlag, randtest.Iterations(5, 8*perCluster)))
	for seeds := range slices.Chunk(all, perCluster) {
		t.Run(fmt.Sprint(seeds[0]), func(t *testing.T) {
			together := generate(seeds)
			for i, result := range simulate(t, together...) {
				reached.add(result)
				if result.violated != "" {
					s, result := shrunk(t, together[i], result)
					t.Errorf("seed %d violates %s: %q\n%s", seeds[i], result.violated, s, result)
				}
			}
		})
	}
	t.Log(reached)
	if len(all) >= 2000 {
		reached.check(t, "crash task") // A random step rarely meets a running task. TestScripts covers this step.
	}
}

// shrunk returns the shortest script that violates the same invariant alone in a cluster.
func shrunk(t *testing.T, s script, failure outcome) (script, outcome) {
	fails := func(candidate script) bool {
		again := simulate(t, candidate)[0]
		if again.violated != failure.violated {
			return false
		}
		failure = again
		return true
	}
	if *shrinkFlag && fails(s) {
		s.faults = sim.Shrink(s.faults, func(faults []string) bool { return fails(script{s.features, s.steps, faults}) })
		s.steps = sim.Shrink(s.steps, func(steps []string) bool { return fails(script{s.features, steps, s.faults}) })
	}
	return s, failure
}

// coverage counts how often each kind of step has taken effect.
type coverage map[string]int

func (c coverage) add(result outcome) {
	for _, kind := range result.reached {
		c[kind]++
	}
}

func (c coverage) check(t *testing.T, except ...string) {
	kinds := slices.Concat(clients, slices.Collect(maps.Keys(faults)), []string{taskFinished, longOutage, readFromTrash})
	for _, a := range actions {
		kinds = append(kinds, a.steps()...)
	}
	for _, kind := range without(kinds, except) {
		if c[kind] == 0 {
			t.Errorf("%q never took effect", kind)
		}
	}
}

func (c coverage) String() string {
	lines := []string{"reached:"}
	for _, kind := range slices.Sorted(maps.Keys(c)) {
		lines = append(lines, fmt.Sprintf("%6d %s", c[kind], kind))
	}
	return strings.Join(lines, "\n")
}
