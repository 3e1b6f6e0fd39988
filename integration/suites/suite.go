// Package suites reads integration/suites.yaml, the table of the suites and benchmarks that CI does not run. It generates
// their make targets and the manual's tables.
package suites

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

//go:generate go run ../cmd/gensuites ../..

// Release is the set of suites that every release repeats.
const Release = "release"

// Suite is an entry of the table. With Steps or a Test, it becomes a make target, whose fields can use make's variables.
// Otherwise it is a variant of the target in Make, and inherits the Needs and the Report that it omits.
type Suite struct {
	Name string `json:"name"`
	// About appears in make help-all, in the manual's tables of suites, and in the table of results.
	About string `json:"about"`
	// Minutes is the approximate duration of Command on two cores.
	Minutes int      `json:"minutes"`
	Sets    []string `json:"sets"`
	// Needs lists what the machine must provide.
	Needs string `json:"needs"`
	// Options shows the target's variables in make help-all.
	Options string `json:"options"`
	// Setup lists the target's prerequisites.
	Setup string `json:"setup"`
	// Steps has one shell command on each line. They run before Test.
	Steps string `json:"steps"`
	Test  *Test  `json:"test"`
	// Make has the target and the variables with which qualify runs the suite. The default is Name.
	Make string `json:"make"`
	// Report names the format in which qualify reads the results; see integration/qualify/suites.go. With "none", qualify
	// omits the suite. The default is "events" for a Test that is not Plain, and otherwise "output".
	Report string `json:"report"`
}

// Test is a run of go test.
type Test struct {
	// Env has assignments of environment variables.
	Env string `json:"env"`
	// Packages has shell words, relative to the repository.
	Packages string `json:"packages"`
	// With the tag "long", only the tests in files with that tag run, in Packages and their subdirectories.
	Tags string `json:"tags"`
	// All also runs the tests without the tag "long", and omits the subdirectories.
	All bool `json:"all"`
	// Plain is like All, but runs go test -v without scripts/go-test.
	Plain bool `json:"plain"`
	// Verbose prints the tests' logs.
	Verbose bool   `json:"verbose"`
	Run     string `json:"run"`
	Skip    string `json:"skip"`
	// Bench selects benchmarks, which run instead of the tests.
	Bench   string `json:"bench"`
	Timeout string `json:"timeout"`
	// Flags precede the user's ARGS, and Args follow them.
	Flags string `json:"flags"`
	Args  string `json:"args"`
}

// Load reads the table of the repository in the directory root, and fills in the defaults.
func Load(root string) ([]Suite, error) {
	data, err := os.ReadFile(filepath.Join(root, "integration", "suites.yaml"))
	if err != nil {
		return nil, err
	}
	var all []Suite
	if err := yaml.UnmarshalStrict(data, &all); err != nil {
		return nil, fmt.Errorf("read integration/suites.yaml: %w", err)
	}
	for i := range all {
		s := &all[i]
		s.Make = cmp.Or(s.Make, s.Name)
		j := slices.IndexFunc(all, func(other Suite) bool { return other.Name == s.Target() && other.isTarget() })
		if j < 0 {
			return nil, fmt.Errorf("suite %s in integration/suites.yaml: %s has neither steps nor a test", s.Name, s.Target())
		}
		target := all[j]
		s.Needs = cmp.Or(s.Needs, target.Needs)
		s.Report = cmp.Or(s.Report, target.Report, target.defaultReport())
	}
	return all, nil
}

// Command returns the command that qualify runs and records.
func (s Suite) Command() string { return "make " + s.Make }

// Target returns the make target of Command.
func (s Suite) Target() string {
	target, _, _ := strings.Cut(s.Make, " ")
	return target
}

// IsBenchmark reports whether the suite measures instead of testing.
func (s Suite) IsBenchmark() bool { return strings.HasPrefix(s.Name, "bench") }

func (s Suite) isTarget() bool { return s.Steps != "" || s.Test != nil }

func (s Suite) defaultReport() string {
	if s.Test != nil && !s.Test.Plain {
		return "events"
	}
	return "output"
}
