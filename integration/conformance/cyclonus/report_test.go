package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/mattfenwick/cyclonus/pkg/connectivity"
	"github.com/mattfenwick/cyclonus/pkg/connectivity/probe"
	"github.com/mattfenwick/cyclonus/pkg/generator"
	corev1 "k8s.io/api/core/v1"
)

// table has what came of a connection by TCP from x/a to x/b, port 80.
func table(got probe.Connectivity) *probe.Table {
	pods := &probe.Resources{Pods: []*probe.Pod{{Namespace: "x", Name: "a"}, {Namespace: "x", Name: "b"}}}
	job := &probe.Job{FromKey: "x/a", ToKey: "x/b", Protocol: corev1.ProtocolTCP, ResolvedPort: 80}
	return probe.NewTableFromJobResults(pods, []*probe.JobResult{{Job: job, Combined: got}})
}

func ended(name string, got probe.Connectivity, err error) *connectivity.Result {
	step := connectivity.NewStepResult(table(probe.ConnectivityBlocked), nil, nil)
	step.AddKubeProbe(table(got))
	return &connectivity.Result{
		TestCase: &generator.TestCase{Description: name, Tags: generator.NewStringSet(generator.TagIngress)},
		Steps:    []*connectivity.StepResult{step}, Err: err,
	}
}

func TestReport(t *testing.T) {
	var out strings.Builder
	r := report{out: &out}
	if r.summarize() == nil {
		t.Error("no case is no success")
	}
	r.add("1 of 3", ended("closed", probe.ConnectivityBlocked, nil), time.Second)
	if err := r.summarize(); err != nil {
		t.Errorf("all passed: %v", err)
	}
	r.left = "2-3"
	if err := r.summarize(); err == nil || !strings.Contains(err.Error(), "-cases 2-3") {
		t.Errorf("without some cases: %v", err)
	}
	r.add("2 of 3", ended("open", probe.ConnectivityAllowed, nil), time.Second)
	r.add("3 of 3", ended("broken", probe.ConnectivityBlocked, errors.New("no server")), time.Second)
	if err := r.summarize(); err == nil || err.Error() != "2 of 3 cases failed" {
		t.Errorf("verdict %v", err)
	}
	for _, want := range []string{
		"passed   1.0s  1 of 3: closed\n", "FAILED   1.0s  2 of 3: open\n         step 1: x/a to x/b, TCP/80: allowed, want blocked\n",
		"3 of 3: broken\n         no server\n", "     1       2  ingress\n", "1 cases passed, 2 failed, in 3s\nFAILED 2 of 3: open\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
}

func TestSpan(t *testing.T) {
	for numbers, want := range map[string][2]int{"": {1, 9}, "7": {7, 7}, "3-9": {3, 9}} {
		if first, last, err := span(numbers, 9); err != nil || [2]int{first, last} != want {
			t.Errorf("%q: %d to %d, %v", numbers, first, last, err)
		}
	}
	for _, wrong := range []string{"0", "10", "5-3", "3-10", "a", "-", "1,2"} {
		if _, _, err := span(wrong, 9); err == nil {
			t.Errorf("%q is taken", wrong)
		}
	}
}

func TestNews(t *testing.T) {
	seen := map[string]bool{}
	for i, want := range []bool{true, false, true} {
		tag := []string{generator.TagIngress, generator.TagIngress, generator.TagEgress}[i]
		if got := news(seen, &generator.TestCase{Tags: generator.NewStringSet(tag)}); got != want {
			t.Errorf("case %d has a new tag: %v", i+1, got)
		}
	}
}
