// Package combined_test tests Muster's features together. A seed chooses a workload, its features, and a sequence of user
// actions and faults. The invariants come from the manual, and are checked twice in each second of virtual time.
package combined_test

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/testing/randtest"
)

var (
	seedsFlag  = flag.Int("seeds", 0, "number of seeds to run, starting with MUSTER_TEST_SEED")
	scriptFlag = flag.String("script", "", "run only this script in TestScripts, and print its trace")
	shrinkFlag = flag.Bool("shrink", true, "shrink the script of a seed that fails")
)

// scripts are common combinations, and the shrunk failures of bugs that are fixed.
var scripts = []string{
	"deployment canary restart-on-change: apply crash, wait 35, apply good, wait 8, promote-full, wait 15, configure unready, wait 20",
	"deployment autoscaler sleep: wait 15, load 3, wait 35, power-off 1, wait 25",
	"statefulset rolling halt budget: apply unready, wait 40, abort, wait 15, drain 1",
	"daemonset rolling restart-on-change: configure good, wait 35, kill-server 1, wait 35, apply crash",
}

func TestScripts(t *testing.T) {
	for i, text := range when(*scriptFlag == "", scripts, []string{*scriptFlag}) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			result := run(t, parse(text))
			if result.violated != "" {
				t.Fail()
			}
			if t.Failed() || *scriptFlag != "" {
				t.Logf("%q\n%s", text, strings.Join(result.trace, "\n"))
			}
		})
	}
}

func TestSeeds(t *testing.T) {
	reached := coverage{}
	for _, seed := range randtest.Seeds(t, when(*seedsFlag > 0, *seedsFlag, randtest.Iterations(2, 100))) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := generate(seed)
			t.Logf("%q", s)
			result := run(t, s)
			reached.add(s, result)
			if result.violated == "" {
				return
			}
			if *shrinkFlag {
				s = shrink(s, func(candidate script) bool {
					again := run(t, candidate)
					if again.violated != result.violated {
						return false
					}
					result = again
					return true
				})
			}
			t.Errorf("seed %d violates %s: %q\n%s", seed, result.violated, s, strings.Join(result.trace, "\n"))
		})
	}
	t.Log(reached)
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
