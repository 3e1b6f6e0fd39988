package gitstatus_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/gitstatus"
)

func TestWithoutParts(t *testing.T) {
	failure := &gitstatus.Failure{Message: "denied; check the token", Parts: gitstatus.Parts{Explanation: "denied"}}
	status := gitstatus.Status{Failure: failure, Targets: map[string]gitstatus.Target{"web": {Failure: failure}}}
	plain, differs := status.WithoutParts()
	if !differs || plain.Failure.Summary() != failure.Message || plain.Targets["web"].Failure.Summary() != failure.Message {
		t.Errorf("got %+v, want only the messages", plain)
	}
	if got := status.Targets["web"].Failure.Summary(); got != "denied" {
		t.Errorf("the original has the summary %q", got)
	}
}
