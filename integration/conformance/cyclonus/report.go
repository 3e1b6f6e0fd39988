package main

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/mattfenwick/cyclonus/pkg/connectivity"
)

// report says how the cases end, one by one, and how many of each tag passed.
type report struct {
	out    io.Writer
	cases  []*connectivity.JUnitTestResult
	failed []string
	tags   map[string]*count
	took   time.Duration
	left   string // the numbers of cases that were not reached
}

// most is how many wrong connections of a step are told.
const most = 12

type count struct{ passed, failed int }

func (r *report) add(number string, result *connectivity.Result, took time.Duration) {
	passed, word := result.Err == nil && result.Passed(true), "passed"
	line := number + ": " + result.TestCase.Description
	if !passed {
		word = "FAILED"
		r.failed = append(r.failed, line)
	}
	fmt.Fprintf(r.out, "%s %5.1fs  %s\n", word, took.Seconds(), line)
	if result.Err != nil {
		fmt.Fprintln(r.out, "        ", result.Err)
	}
	for i, step := range result.Steps {
		wrong := differences(step.LastComparison())
		for _, line := range wrong[:min(len(wrong), most)] {
			fmt.Fprintf(r.out, "         step %d: %s\n", i+1, line)
		}
		if more := len(wrong) - most; more > 0 {
			fmt.Fprintf(r.out, "         step %d: %d more, which -details has\n", i+1, more)
		}
	}
	r.cases = append(r.cases, &connectivity.JUnitTestResult{Passed: passed, Name: line})
	r.took += took
	if r.tags == nil {
		r.tags = map[string]*count{}
	}
	for _, tag := range result.TestCase.Tags.Keys() {
		if r.tags[tag] == nil {
			r.tags[tag] = &count{}
		}
		if passed {
			r.tags[tag].passed++
		} else {
			r.tags[tag].failed++
		}
	}
}

// differences are the connections that were not as the policies say.
func differences(table *connectivity.ComparisonTable) []string {
	var out []string
	for _, key := range table.Wrapped.Keys() {
		if key.From == key.To {
			continue
		}
		item := table.Get(key.From, key.To)
		for port, got := range item.Kube.JobResults {
			if want := item.Simulated.JobResults[port]; want == nil || want.Combined != got.Combined {
				wanted := "nothing"
				if want != nil {
					wanted = string(want.Combined)
				}
				out = append(out, fmt.Sprintf("%s to %s, %s: %s, want %s", key.From, key.To, port, got.Combined, wanted))
			}
		}
	}
	slices.Sort(out)
	return out
}

// junit writes the results to a file, if it has a name.
func (r *report) junit(name string) error {
	if name == "" {
		return nil
	}
	text, err := xml.MarshalIndent(connectivity.ResultsToJUnit(r.cases), "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(name, text, 0o644)
}

// summarize returns an error unless all cases passed.
func (r *report) summarize() error {
	if len(r.cases) == 0 {
		return errors.New("no case was run")
	}
	fmt.Fprintln(r.out, "\npassed  failed  tag")
	tags := slices.Sorted(maps.Keys(r.tags))
	for _, tag := range tags {
		fmt.Fprintf(r.out, "%6d  %6d  %s\n", r.tags[tag].passed, r.tags[tag].failed, tag)
	}
	fmt.Fprintf(r.out, "\n%d cases passed, %d failed, in %s\n", len(r.cases)-len(r.failed), len(r.failed), r.took.Round(time.Second))
	for _, line := range r.failed {
		fmt.Fprintln(r.out, "FAILED", line)
	}
	if len(r.failed) > 0 {
		return fmt.Errorf("%d of %d cases failed", len(r.failed), len(r.cases))
	}
	if r.left != "" {
		return fmt.Errorf("the time is over; go on with -cases %s", r.left)
	}
	return nil
}
