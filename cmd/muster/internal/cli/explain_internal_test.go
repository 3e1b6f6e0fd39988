package cli

import (
	"strings"
	"testing"

	schedulerv1 "github.com/musterhq/muster/proto/muster/scheduler/v1"
)

func TestExplanationWithAdvice(t *testing.T) {
	var out strings.Builder
	if err := printExplanation(&out, &schedulerv1.ExplainResponse{Message: "none fits", Advice: []string{"kubectl uncordon a", "add a node"}, Nodes: []*schedulerv1.NodeVerdict{{Node: "a"}}}); err != nil {
		t.Fatal(err)
	}
	const want = "none fits\n\nAny of these would make the pod schedulable:\n  kubectl uncordon a\n  add a node\n\nNODE"
	if !strings.HasPrefix(out.String(), want) {
		t.Errorf("said %q", out.String())
	}
}

// The scheduler cannot say why a scheduled pod is not running.
func TestExplainScheduledPod(t *testing.T) {
	var out strings.Builder
	if err := printExplanation(&out, &schedulerv1.ExplainResponse{NodeName: "n1"}); err != nil {
		t.Fatal(err)
	}
	if got, _, _ := strings.Cut(out.String(), "\n"); got != "The pod is scheduled on node n1. If it is not running, `kubectl describe pod` shows why." {
		t.Errorf("said %q", got)
	}
}

func TestExplanationListsWhatAPodWaitsFor(t *testing.T) {
	var out strings.Builder
	if err := printExplanation(&out, &schedulerv1.ExplainResponse{NodeName: "n1", WaitsFor: []string{"a volume", "a device"}}); err != nil {
		t.Fatal(err)
	}
	if want := "The pod waits for volumes or devices:\n  a volume\n  a device\n"; !strings.Contains(out.String(), want) {
		t.Errorf("the output lacks %q:\n%s", want, out.String())
	}
}
