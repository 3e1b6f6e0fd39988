package qualify

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	conformance "github.com/musterhq/muster/integration/conformance/kubernetes"
)

// format says where a suite reports its results, and how to read them.
type format struct {
	// files is a glob pattern. If it is empty, the suite's output is the report.
	files string
	parse func(report []byte, r *Result) error
}

// remove deletes the reports of earlier runs.
func (f format) remove(c Checkout) error {
	if f.files == "" {
		return nil
	}
	files, err := filepath.Glob(c.path(f.files))
	for _, file := range files {
		err = errors.Join(err, os.Remove(file))
	}
	return err
}

func (f format) read(c Checkout, log string, r *Result) (err error) {
	files := []string{log}
	if f.files != "" {
		files, err = filepath.Glob(c.path(f.files))
	}
	for _, file := range files {
		data, readErr := os.ReadFile(file)
		// The record is published, and the checkout's location is private.
		err = cmp.Or(err, readErr, f.parse(bytes.ReplaceAll(data, []byte(c+"/"), nil), r))
	}
	return err
}

var (
	// goTestOutput is the output of go test -v.
	goTestOutput = goTestLog("", 0)
	specs        = format{"build/conformance/specs.json", countSpecs}
	// certifiedSpecs are the conformance specs, of which none may be skipped.
	certifiedSpecs = format{specs.files, func(report []byte, r *Result) error {
		if err := countSpecs(report, r); err != nil || len(r.Skipped) == 0 {
			return err
		}
		return errors.New("conformance specs were skipped")
	}}
	// printedSpecs are the conformance specs in the output of a Go test that runs integration/cmd/conformance.
	printedSpecs = lines(`^passed +[\d.]+s  (.*)`, `^(?:(?:failed|unasked) +[\d.]+s  |skipped +\d+ specs: |--- FAIL: )(.*)`)
)

// goTestEvents are the files that scripts/go-test writes for the names that match a glob pattern.
func goTestEvents(names string) format {
	return format{"build/test/" + names + ".json", func(report []byte, r *Result) error { return countTests(report, 0, r) }}
}

// goTestLog is a file with the output of go test -v. For depth, see countTests.
func goTestLog(file string, depth int) format {
	return format{file, func(report []byte, r *Result) error {
		convert := exec.Command("go", "tool", "test2json")
		convert.Stdin = bytes.NewReader(bytes.ReplaceAll(report, []byte("\r"), nil)) // A serial console adds carriage returns.
		events, err := convert.Output()
		return cmp.Or(err, countTests(events, depth, r))
	}}
}

// seeLog is the reason of a failed case whose report gives none.
const seeLog = "see the suite's log"

// lines finds passed and failed cases in the output with two regular expressions, whose first group names the case.
// A case counts once, and has failed if both match.
func lines(passed, failed string) format {
	return format{parse: func(report []byte, r *Result) error {
		failures := matching(report, failed)
		for _, name := range failures {
			r.Failed.add(seeLog, name)
		}
		for _, name := range matching(report, passed) {
			if !slices.Contains(failures, name) {
				r.Passed++
			}
		}
		return nil
	}}
}

// matching returns the distinct values of the expression's first group.
func matching(report []byte, expression string) (found []string) {
	for _, match := range regexp.MustCompile("(?m)"+expression).FindAllSubmatch(report, -1) {
		if value := string(match[1]); !slices.Contains(found, value) {
			found = append(found, value)
		}
	}
	return found
}

// goBenchmarks is the output of go test -bench, including the figures that a benchmark prints as "NAME: NUMBER UNIT".
var goBenchmarks = format{parse: func(report []byte, r *Result) (err error) {
	for _, name := range matching(report, `^ *--- FAIL: (\S+)`) {
		r.Failed.add(seeLog, name)
	}
	if found := matching(report, `^ *(Benchmark\S+\s+\d+\s.*|(?:[^:\n]+: )+\d+ \S+)$`); found != nil {
		r.Figures, err = json.Marshal(found)
	}
	return err
}}

// figures is the report of a benchmark.
func figures(name string) format {
	return format{"build/bench/" + name + ".json", func(report []byte, r *Result) error {
		if string(bytes.TrimSpace(report)) == "null" { // No case was selected.
			return nil
		}
		return json.Unmarshal(report, &r.Figures)
	}}
}

var logLine = regexp.MustCompile(`^\s+\w+\.go:\d+: (.{1,300})`)

// countTests counts tests and subtests in the events of go test -json. If depth is not 0, only the subtests at that
// depth count. A test's last log line is the reason why it did not pass.
func countTests(events []byte, depth int, r *Result) error {
	reasons, running := map[string]string{}, map[string]bool{}
	for decoder := json.NewDecoder(bytes.NewReader(events)); decoder.More(); {
		var e struct{ Action, Package, Test, Output string }
		if err := decoder.Decode(&e); err != nil {
			return err
		}
		name := strings.TrimSpace(strings.TrimPrefix(e.Package, "github.com/musterhq/muster/") + " " + e.Test)
		if e.Test == "" && e.Action == "fail" && name != "" && !r.Failed.hasPrefix(name+" ") {
			r.Failed.add("the package failed in its build, its setup or an unfinished test", name)
		}
		if e.Test == "" || (depth != 0 && strings.Count(e.Test, "/") != depth) {
			continue
		}
		switch reason := cmp.Or(reasons[name], "the test logged no reason"); e.Action {
		case "run":
			running[name] = true
		case "output":
			if match := logLine.FindStringSubmatch(e.Output); match != nil {
				reasons[name] = match[1]
			}
		case "pass":
			r.Passed++
			delete(running, name)
		case "fail":
			r.Failed.add(reason, name)
			delete(running, name)
		case "skip":
			r.Skipped.add(reason, name)
			delete(running, name)
		}
	}
	// A timeout or a crash ends the test binary without results for the running tests.
	if r.Error != "" {
		for _, name := range slices.Sorted(maps.Keys(running)) {
			r.Failed.add("the test did not finish", name)
		}
	}
	return nil
}

func countSpecs(report []byte, r *Result) error {
	var all []conformance.Spec
	err := json.Unmarshal(report, &all)
	for _, s := range all {
		switch s.State {
		case conformance.Passed:
			r.Passed++
		case conformance.Skipped:
			r.Skipped.add(s.Why, s.Name)
		default:
			r.Failed.add(s.Why, s.Name)
		}
	}
	return err
}
