// Package qualify runs all test suites and benchmarks on one commit, records their results, and publishes the record in
// the manual.
package qualify

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/linux/durable"
)

// recordDir has one file for each suite, so that you can merge the results of several machines with Git.
const recordDir = "results"

// Result is the last completed run of a suite.
type Result struct {
	Command string `json:"command"`
	Commit  string `json:"commit"`
	Machine string `json:"machine"`
	Seconds int    `json:"seconds"`
	// Stages has the times of a suite that runs scripts/stages.
	Stages []Stage `json:"stages,omitempty"`
	// Error is empty if the suite has passed.
	Error   string `json:"error,omitempty"`
	Passed  int    `json:"passed"`
	Failed  Cases  `json:"failed,omitempty"`
	Skipped Cases  `json:"skipped,omitempty"`
	// Figures is the report of a benchmark.
	Figures json.RawMessage `json:"figures,omitempty"`
}

// Cases holds the names of test cases, by the reason why they did not pass.
type Cases map[string][]string

func (c Cases) add(reason, name string) { c[reason] = append(c[reason], name) }

func (c Cases) hasPrefix(prefix string) bool {
	for _, names := range c {
		if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, prefix) }) {
			return true
		}
	}
	return false
}

// Count returns the number of cases.
func (c Cases) Count() (n int) {
	for _, names := range c {
		n += len(names)
	}
	return n
}

func (r *Result) String() string {
	if r.Figures != nil && r.Error == "" {
		return "measured"
	}
	return fmt.Sprintf("%d passed, %d failed, %d skipped", r.Passed, r.Failed.Count(), r.Skipped.Count())
}

// load returns the recorded result of a suite, or nil if there is none.
func (c Checkout) load(suite string) (*Result, error) {
	var r Result
	err := readJSON(c.path(recordDir, suite+".json"), &r)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%w; restore or delete that file in %s", err, recordDir)
	}
	return &r, nil
}

func (c Checkout) save(suite string, r *Result) error {
	data, err := json.MarshalIndent(r, "", " ")
	if err := errors.Join(err, os.MkdirAll(c.path(recordDir), 0o755)); err != nil {
		return err
	}
	return durable.ReplaceFile(c.path(recordDir, suite+".json"), append(data, '\n'), 0o644)
}

func readJSON(file string, into any) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return fmt.Errorf("read %s: %w", filepath.Base(file), err)
	}
	return nil
}
