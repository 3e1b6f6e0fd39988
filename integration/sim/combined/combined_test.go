// Package combined_test tests Muster's features together. A seed chooses a workload, its features, and a sequence of user
// actions and faults. The invariants come from the manual, and are checked twice in each second of virtual time.
package combined_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/testing/randtest"
)

var (
	seedsFlag  = flag.Int("seeds", 0, "number of seeds to run, starting with MUSTER_TEST_SEED")
	scriptFlag = flag.String("script", "", "run only these scripts, separated by semicolons, in TestScripts, and print their traces")
	shrinkFlag = flag.Bool("shrink", true, "shrink the script of a seed that fails")
)

// scripts are common combinations, and the shrunk failures of bugs that are fixed.
var scripts = []string{
	"deployment canary restart-on-change: apply crash, wait 35, apply good, wait 8, promote-full, wait 15, configure unready, wait 20",
	"deployment autoscaler sleep: wait 15, load 3, wait 35, power-off 1, wait 25",
	"statefulset rolling halt budget: apply unready, wait 40, abort, wait 15, drain 1",
	"daemonset rolling restart-on-change: configure good, wait 35, kill-server 1, wait 35, apply crash",
	"deployment canary manual: apply good, complete, wait 5, apply crash, wait 5, apply stable, wait 10, apply former, wait 5",
	"deployment min-ready budget quota: apply good, wait 3, pause on, wait 8, scale 5, wait 5, drain 1, wait 1, drain 2, wait 1, drain 3",
	"deployment blue-green: apply unready, wait 5, checks off, wait 3, pause on, wait 3",
	"daemonset rolling manual: apply good, wait 20, power-off 3, wait 55, repair, wait 5, power-off 3, wait 5, repair, wait 5",
	"daemonset rolling manual: apply good, complete, wait 5, apply crash, wait 5, apply stable, wait 10, apply former, wait 5",
	"deployment blue-green single sleep: apply good, promote-full, wait 1, apply late, wait 1, rollout-undo, wait 3",
	"deployment canary slow-failover manual single sleep: apply good, wait 4, power-off 2, wait 5, repair, wait 8, power-off 2, wait 5, repair, wait 5",
	"deployment rolling single sleep: apply crash, wait 160",
	"deployment canary single: drain 1, wait 5, drain 3, wait 25, pause on, apply late, partition 2, wait 10, cordon off, pause off, wait 3",
	"daemonset one-shot: apply crash, wait 10",
	"daemonset one-shot: wait 15, partition-server 30, wait 54",
	"deployment canary one-shot: apply crash, fill-disk 2, wait 8",
	"daemonset rolling keep-completed: apply late",
	"deployment blue-green halt autoscaler sleep: apply late, wait 15, load 5",
	"statefulset rolling single: apply late, wait 6, power-off 1, wait 45, repair, wait 5",
	"statefulset volume: wait 35, standby true, power-off 2, wait 15, standby false, repair, wait 8, standby optional, apply good",
	"deployment rolling healthcheck fallback keep-completed: apply late, wait 30, power-off 2, wait 5, repair, apply unready, wait 10",
}

func TestScripts(t *testing.T) {
	for i, text := range when(*scriptFlag == "", scripts, strings.Split(*scriptFlag, ";")) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			result := simulate(t, nil, parse(text))[0]
			if result.violated != "" {
				t.Fail()
			}
			if t.Failed() || *scriptFlag != "" {
				t.Logf("%q\n%s", text, strings.Join(result.trace, "\n"))
			}
		})
	}
}

// perCluster is how many seeds share a simulated cluster, whose heartbeats cost more CPU time than a script.
const perCluster = 20

func TestSeeds(t *testing.T) {
	reached := coverage{}
	for seeds := range slices.Chunk(randtest.Seeds(t, cmp.Or(*seedsFlag, randtest.Iterations(perCluster, 10*perCluster))), perCluster) {
		t.Run(fmt.Sprint(seeds[0]), func(t *testing.T) {
			faults, scripts := batch(seeds)
			for i, result := range simulate(t, faults.steps, scripts...) {
				if result.violated == "" {
					reached.add(scripts[i], result)
					continue
				}
				result = shrunk(t, result)
				t.Errorf("seed %d violates %s: %q\n%s", seeds[i], result.violated, result.replay, strings.Join(result.trace, "\n"))
			}
		})
	}
	t.Log(reached)
	if *seedsFlag >= 2000 {
		if missed := reached.missed(); len(missed) > 0 {
			t.Errorf("no seed has combined %s", strings.Join(missed, ", "))
		}
	}
}

// shrunk returns the failure of the shortest script that violates the same invariant alone in a cluster.
func shrunk(t *testing.T, failure outcome) outcome {
	fails := func(s script) bool {
		again := simulate(t, nil, s)[0]
		if again.violated == failure.violated {
			failure, failure.replay = again, s
		}
		return again.violated == failure.violated
	}
	if *shrinkFlag && fails(failure.replay) {
		shrink(failure.replay, fails)
	}
	return failure
}

// coverage counts the seeds that reached each pair of features, and each action in each phase of a rollout.
type coverage map[string]map[string]int

func (c coverage) add(s script, result outcome) {
	count := func(row, column string) {
		if c[row] == nil {
			c[row] = map[string]int{}
		}
		c[row][column]++
	}
	for _, a := range s.features {
		for _, b := range s.features {
			if a != b {
				count("feature "+a, b)
			}
		}
	}
	for _, entry := range slices.Compact(slices.Sorted(slices.Values(result.reached))) {
		verb, phase, _ := strings.Cut(entry, " in ")
		count("action "+verb, phase)
	}
}

// missed returns the pairs of features that the generator can combine, but no seed has.
func (c coverage) missed() (pairs []string) {
	possible := coverage{}
	for seed := range uint64(100_000) {
		possible.add(script{features: append(generateFeatures(rand.New(rand.NewPCG(seed, 0))), "three-servers")}, outcome{})
	}
	for row, columns := range possible {
		for column := range columns {
			if c[row][column] == 0 {
				pairs = append(pairs, row+" with "+column)
			}
		}
	}
	return pairs
}

func (c coverage) String() string {
	text := "reached:"
	for _, row := range slices.Sorted(maps.Keys(c)) {
		text += fmt.Sprintf("\n%-26s %s", row, strings.TrimPrefix(fmt.Sprint(c[row]), "map"))
	}
	return text
}

func TestShrinkKeepsOnlyWhatFails(t *testing.T) {
	s := shrink(parse("deployment canary quota sleep: scale 2, apply crash, wait 3, drain 1, abort, wait 8"), func(s script) bool {
		return s.has("quota") && slices.Contains(s.steps, "apply crash") && slices.Contains(s.steps, "abort")
	})
	if got, want := s.String(), "deployment quota: apply crash, abort"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
