package combined_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/musterhq/muster/integration/sim"
)

// script is a workload and what happens to it. Its text form is "deployment canary quota: apply crash, wait 20, scale 5".
type script struct {
	// features begins with the workload's kind.
	features []string
	steps    []string
}

func parse(text string) script {
	features, steps, _ := strings.Cut(text, ":")
	return script{strings.Fields(features), sim.Steps(steps)}
}

func (s script) String() string {
	return strings.Join(s.features, " ") + ": " + strings.Join(s.steps, ", ")
}

// has reports whether the script has one of the features.
func (s script) has(features ...string) bool {
	return slices.ContainsFunc(features, func(f string) bool { return slices.Contains(s.features, f) })
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// generate returns the script of a seed. Each seed uses only some of the actions, so that it repeats rare pairs.
func generate(seed uint64) script {
	r := rand.New(rand.NewPCG(seed, 0))
	s := script{features: generateFeatures(r)}
	enabled := []action{actionNamed("apply"), actionNamed("apply")}
	for _, a := range actions() {
		if (a.needs == nil && r.IntN(3) == 0) || (s.has(a.needs...) && r.IntN(3) > 0) {
			enabled = append(enabled, a)
		}
	}
	s.steps = generateSteps(r, actionNamed(when(s.has("restart-on-change"), pick(r, "apply", "release"), "apply")), enabled)
	return s
}

// generateFaults returns the cluster and the faults for the scripts that begin with a seed.
func generateFaults(seed uint64) (s script) {
	r := rand.New(rand.NewPCG(seed, 1))
	if r.IntN(12) == 0 { // Raft heartbeats cost more CPU time than everything else.
		s.features = []string{"three-servers"}
	}
	enabled := []action{{name: "repair"}}
	for _, name := range slices.Sorted(maps.Keys(faults)) {
		if (name == "partition-server" && s.has("three-servers")) || (name != "partition-server" && r.IntN(4) == 0) {
			enabled = append(enabled, action{name: name, arguments: faults[name]})
		}
	}
	s.steps = append(generateSteps(r, enabled[0], enabled), "repair", "cordon off")
	return s
}

func generateSteps(r *rand.Rand, first action, enabled []action) (steps []string) {
	for i := range 2 + r.IntN(6) {
		a := when(i == 0, first, pick(r, enabled...))
		step := a.name
		if a.arguments != "" {
			step += " " + pick(r, strings.Fields(a.arguments)...)
		}
		steps = append(steps, step)
		if seconds := pick(r, 0, 1, 3, 3, 8, 8, 15, 25, 55); seconds > 0 {
			steps = append(steps, fmt.Sprint("wait ", seconds))
		}
	}
	return steps
}

// batch returns the faults of one cluster, and the scripts that share it.
func batch(seeds []uint64) (faults script, scripts []script) {
	faults = generateFaults(seeds[0])
	for _, seed := range seeds {
		s := generate(seed)
		s.features = append(s.features, faults.features...)
		scripts = append(scripts, s)
	}
	return faults, scripts
}

func generateFeatures(r *rand.Rand) []string {
	var s script
	oneOf := func(choices ...string) {
		if f := pick(r, choices...); f != "" {
			s.features = append(s.features, f)
		}
	}
	oneOf("deployment", "deployment", "deployment", "statefulset", "daemonset")
	switch {
	case s.has("deployment"):
		oneOf("", "rolling", "canary", "canary", "blue-green", "blue-green")
		if s.has("canary") {
			oneOf("", "", "no-surge")
		} else if !s.has("blue-green") {
			oneOf("", "", "no-surge", "recreate")
		}
		oneOf("", "", "", "slow-failover")
	case s.has("statefulset"):
		oneOf("", "rolling", "rolling", "rolling")
		oneOf("", "parallel")
		oneOf("", "volume")
	default:
		oneOf("", "rolling", "rolling", "rolling")
		oneOf("", "no-surge")
	}
	if s.has(strategies...) {
		oneOf("", "", "manual")
		oneOf("", "", "", "halt")
		oneOf("", "ingress")
	}
	if !s.has("daemonset") {
		oneOf("", "", "single", "single", "triple")
		oneOf("", "", "autoscaler")
		oneOf("", "", "sleep")
	}
	oneOf("", "restart-on-change")
	oneOf("", "", "", "min-ready")
	oneOf("", "", "", "budget")
	oneOf("", "", "quota")
	oneOf("", "", "healthcheck")
	oneOf("", "", "fallback")
	if !s.has("statefulset", "sleep") {
		// A one-shot program exits with code 0, so it has no traffic.
		oneOf("", "keep-completed", when(s.has("ingress", "autoscaler", "budget"), "", "one-shot"))
	}
	return s.features
}

// shrink removes steps and features for as long as the script still fails.
func shrink(s script, fails func(script) bool) script {
	s.steps = sim.Shrink(s.steps, func(steps []string) bool { return fails(script{s.features, steps}) })
	kind := s.features[:1]
	others := sim.Shrink(s.features[1:], func(others []string) bool { return fails(script{slices.Concat(kind, others), s.steps}) })
	s.features = slices.Concat(kind, others)
	return s
}
