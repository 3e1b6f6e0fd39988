package qualify

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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
	// goTestEvents are the files of scripts/go-test.
	goTestEvents = format{"build/test/*.json", func(report []byte, r *Result) error { return countTests(report, 0, r) }}
	// goTestOutput is the output of go test -v.
	goTestOutput = goTestLog("", 0)
	specs        = format{"build/conformance/specs.json", countSpecs}
)

// goTestLog is a file with the output of go test -v. For depth, see countTests.
func goTestLog(file string, depth int) format {
	return format{file, func(report []byte, r *Result) error {
		convert := exec.Command("go", "tool", "test2json")
		convert.Stdin = bytes.NewReader(bytes.ReplaceAll(report, []byte("\r"), nil)) // A serial console adds carriage returns.
		events, err := convert.Output()
		return cmp.Or(err, countTests(events, depth, r))
	}}
}

// lines counts the lines of the output that match regular expressions as passed and failed cases.
func lines(passed, failed string) format {
	return format{parse: func(report []byte, r *Result) error {
		r.Passed = len(matching(report, passed))
		for _, line := range matching(report, failed) {
			r.Failed.add("see the suite's log", line)
		}
		return nil
	}}
}

func matching(report []byte, expression string) []string {
	return regexp.MustCompile("(?m)"+expression+".*").FindAllString(string(report), -1)
}

// goBenchmarks is the output of go test -bench.
var goBenchmarks = format{parse: func(report []byte, r *Result) (err error) {
	if found := matching(report, `^Benchmark\S+\s+\d+\s`); found != nil {
		r.Figures, err = json.Marshal(found)
	}
	return err
}}

// figures is the report of a benchmark.
func figures(name string) format {
	return format{"build/bench/" + name + ".json", func(report []byte, r *Result) error { return json.Unmarshal(report, &r.Figures) }}
}

var logLine = regexp.MustCompile(`^\s+\w+\.go:\d+: (.{1,300})`)

// countTests counts tests and subtests in the events of go test -json. If depth is not 0, only the subtests at that
// depth count. A test's last log line is the reason why it did not pass.
func countTests(events []byte, depth int, r *Result) error {
	reasons := map[string]string{}
	for decoder := json.NewDecoder(bytes.NewReader(events)); decoder.More(); {
		var e struct{ Action, Package, Test, Output string }
		if err := decoder.Decode(&e); err != nil {
			return err
		}
		if e.Test == "" || depth != 0 && strings.Count(e.Test, "/") != depth {
			continue
		}
		name := strings.TrimSpace(strings.TrimPrefix(e.Package, "github.com/musterhq/muster/") + " " + e.Test)
		switch reason := cmp.Or(reasons[name], "the test logged no reason"); e.Action {
		case "output":
			if match := logLine.FindStringSubmatch(e.Output); match != nil {
				reasons[name] = match[1]
			}
		case "pass":
			r.Passed++
		case "fail":
			r.Failed.add(reason, name)
		case "skip":
			r.Skipped.add(reason, name)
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
