package stateful_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/integration/sim"
)

// script is an application, its user's steps, and the faults that occur at the same time. Its text form is
// "compose task: delete-pod db, wait 8, down trash / wait 3, partition 1 400".
type script struct {
	// features begins with the client. The files in testdata show what each feature does.
	features, steps, faults []string
}

// clients are Compose, the dashboard's form, and plain manifests with each kind of workload that stops first.
var clients = []string{"compose", "form", "recreate", "no-surge", "statefulset", "daemonset"}

func parse(text string) script {
	features, rest, _ := strings.Cut(text, ":")
	steps, faults, _ := strings.Cut(rest, "/")
	return script{strings.Fields(features), sim.Steps(steps), sim.Steps(faults)}
}

func (s script) String() string {
	return strings.Join(s.features, " ") + ": " + strings.Join(s.steps, ", ") + " / " + strings.Join(s.faults, ", ")
}

// Has reports whether the script has one of the features.
func (s script) Has(features ...string) bool {
	return slices.ContainsFunc(features, func(f string) bool { return slices.Contains(s.features, f) })
}

func needsBackup(step string) bool { return strings.HasSuffix(step, " backup") }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func seconds(text string) time.Duration { return time.Duration(must(strconv.Atoi(text))) * time.Second }

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// generate returns the scripts of one cluster. The first seed also chooses the faults, and whether there is a backup.
func generate(seeds []uint64) (scripts []script) {
	shared := rand.New(rand.NewPCG(seeds[0], 1))
	faults := generateFaults(shared)
	backup := shared.IntN(5) == 0
	for _, seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 0))
		s := script{features: generateFeatures(r), faults: faults}
		s.steps = generateSteps(r, s, backup)
		scripts = append(scripts, s)
	}
	return scripts
}

func generateFeatures(r *rand.Rand) []string {
	var s script
	oneOf := func(choices ...string) {
		if feature := pick(r, choices...); feature != "" {
			s.features = append(s.features, feature)
		}
	}
	oneOf(append([]string{"compose", "compose", "form"}, clients...)...)
	switch {
	case s.Has("compose"):
		oneOf("", "always")
		oneOf("", "", "above", "above", "anonymous", "host-path")
	case s.Has("form", "statefulset"):
		oneOf("", "above")
	default:
		oneOf("", "above", "host-path")
	}
	if !s.Has("form") {
		oneOf("", "task", "task", "task", "global-task", "job")
	}
	if s.Has("compose") && s.Has("task", "job") && !s.Has("anonymous", "host-path") {
		oneOf("", "shared")
	}
	return s.features
}

func generateSteps(r *rand.Rand, s script, backup bool) (steps []string) {
	var weighted []action
	for _, a := range actions {
		weighted = append(weighted, slices.Repeat([]action{a}, a.weight)...)
	}
	for left := pick(r, 2, 2, 3, 3, 4, 7); left > 0; {
		step := pick(r, pick(r, weighted...).steps()...)
		if (needsBackup(step) && !backup) || (strings.HasSuffix(step, task) && s.TaskKind() == "") {
			continue
		}
		left--
		steps = append(steps, step)
		if pause := pick(r, "", "", "wait 1", "wait 3", "wait 8", "wait 20", "await-fault"); pause != "" {
			steps = append(steps, pause)
		}
	}
	return steps
}

// generateFaults includes at most one long outage, because virtual time costs CPU time.
func generateFaults(r *rand.Rand) (steps []string) {
	count := 1 + r.IntN(3)
	long := r.IntN(4 * count)
	for i := range count {
		name, duration := pick(r, slices.Sorted(maps.Keys(faults))...), pick(r, 1, 3, 15, 30)
		if i == long {
			name, duration = pick(r, "partition", "power-off", "kill-agent"), 400
		}
		steps = append(steps, fmt.Sprint("wait ", pick(r, 0, 1, 3, 8)), fmt.Sprintf("%s %d %d", name, 1+r.IntN(nodes), duration))
	}
	return steps
}
