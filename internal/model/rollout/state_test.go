package rollout_test

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
)

func revisionWith(state string) *metav1.ObjectMeta {
	return &metav1.ObjectMeta{Annotations: map[string]string{rollout.StateAnnotation: state}}
}

func TestHoldSurvivesStorage(t *testing.T) {
	state := &rollout.State{
		Phase:          rollout.Starting,
		Message:        "Step 1 of 1.",
		Rejection:      `pods "a" is forbidden: exceeded quota: q`,
		RejectionCause: rollout.QuotaExceeded,
	}
	state.SetHold("the PVC was deleted")
	revision := revisionWith(state.String())
	read := rollout.StateOf(revision)
	if read.String() != state.String() {
		t.Errorf("read %s\nwant %s", read, state)
	}
	read.SetHold("")
	if read.Held() || read.Message != "Step 1 of 1." {
		t.Errorf("after the hold: %s", read)
	}
}

func TestNewMessageEndsTheHold(t *testing.T) {
	state := &rollout.State{Message: "Promoting."}
	state.SetHold("the PVC was deleted")
	state.SetMessage("Aborted.")
	state.SetHold("the PVC was deleted")
	if !strings.HasPrefix(state.Message, "Aborted. ") {
		t.Error(state)
	}
}

func TestRejectionCauseOf(t *testing.T) {
	for message, want := range map[string]rollout.RejectionCause{
		`pods "a" is forbidden: exceeded quota: q`:            rollout.QuotaExceeded,
		`pods "a" is forbidden: violates PodSecurity`:         rollout.Denied,
		`Pod "a" is invalid: spec.containers: Required value`: rollout.Denied,
		`admission webhook "w" denied the request: no`:        rollout.Denied,
		"context deadline exceeded":                           "",
	} {
		if got := rollout.RejectionCauseOf(message); got != want {
			t.Errorf("%s: got %q, want %q", message, got, want)
		}
	}
}
