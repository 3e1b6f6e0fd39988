package qualify

import (
	"fmt"
	"strings"

	"github.com/musterhq/muster/integration/suites"
)

// Suite is the unit that is run, recorded and repeated after an interruption.
type Suite struct {
	Name string
	// Title says what the manual's table counts. Benchmarks have none.
	Title   string
	Command string
	Sets    []string
	report  format
}

// coversEveryChange reports whether the suite must pass on the released commit itself.
func (s Suite) coversEveryChange() bool { return s.Name == "ci" || s.Name == "conformance" }

// Suites returns CI, followed by the entries of integration/suites.yaml that have a report.
func (c Checkout) Suites() ([]Suite, error) {
	table, err := suites.Load(string(c))
	if err != nil {
		return nil, err
	}
	all := []Suite{{Name: "ci", Title: "Unit, kernel and end-to-end tests", Command: ".ci/run", report: goTestEvents("*")}}
	for _, entry := range table {
		if entry.Report == "none" {
			continue
		}
		report, ok := formatOf(entry)
		if !ok {
			return nil, fmt.Errorf("suite %s in integration/suites.yaml: unknown report %q", entry.Name, entry.Report)
		}
		s := Suite{Name: entry.Name, Command: entry.Command(), Sets: entry.Sets, report: report}
		if !entry.IsBenchmark() {
			s.Title = entry.About
		}
		all = append(all, s)
	}
	return all, nil
}

// formatOf returns the format that an entry's report names. "figures NAME" is the file build/bench/NAME.json.
func formatOf(entry suites.Suite) (format, bool) {
	kind, name, _ := strings.Cut(entry.Report, " ")
	formats := map[string]format{
		"events":          goTestEvents(entry.Target()),
		"output":          goTestOutput,
		"benchmarks":      goBenchmarks,
		"figures":         figures(name),
		"specs":           specs,
		"certified-specs": certifiedSpecs,
		"printed-specs":   printedSpecs,
		"gateway":         goTestLog("build/gateway/suite.log", 1),
		"cyclonus":        lines(`^passed +[\d.]+s  (.*)`, `^FAILED +[\d.]+s  (.*)`),
		"chaos-seeds":     lines(`^(seed \d+): \d`, `^(seed \d+) failed`),
		"chaos-rounds":    lines(`(round \d+, seed \d+): \d+ operations`, `(round \d+, seed \d+|^--- FAIL: \S+):? \D`),
		"fuzz":            lines(`^(Fuzz\w+ +\S+)\n  elapsed: `, `^fuzz: (\w+) failed`),
		"package":         lines(`^(test-package): passed`, `^FAIL: (.*)`),
	}
	report, ok := formats[kind]
	return report, ok
}
