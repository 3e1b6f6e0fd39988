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

func TestStateSurvivesLevel4(t *testing.T) {
	state := &rollout.State{
		Phase:          rollout.Starting,
		Message:        "Step 1 of 1.",
		Rejection:      `pods "a" is forbidden: exceeded quota: q`,
		RejectionCause: rollout.QuotaExceeded,
	}
	state.SetHold("the PVC was deleted")
	revision := revisionWith(state.String())
	rollout.ToLevel4(revision)

	const v040 = `{"strategy":"","phase":"Starting","stable":"","attempt":0,"step":0,"steps":0,"since":null,` +
		`"message":"Step 1 of 1. The pods are not replaced, because the PVC was deleted.",` +
		`"rejection":"pods \"a\" is forbidden: exceeded quota: q"}`
	if got := revision.Annotations[rollout.StateAnnotation]; got != v040 {
		t.Errorf("stored %s\nwant   %s", got, v040)
	}
	read := rollout.StateOf(revision)
	if read.String() != state.String() {
		t.Errorf("read %s\nwant %s", read, state)
	}
	read.SetHold("")
	if read.Held() || read.Message != "Step 1 of 1." {
		t.Errorf("after the hold: %s", read)
	}
}

func TestFieldsDoNotDependOnTheWording(t *testing.T) {
	state := rollout.StateOf(revisionWith(
		`{"message":"Other words.","hold":{"reason":"r"},"rejection":"it is forbidden","rejectionCause":"QuotaExceeded"}`))
	if !state.Held() || state.RejectionCause != rollout.QuotaExceeded {
		t.Error(state)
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

func TestToLevel4LeavesOtherValues(t *testing.T) {
	for _, text := range []string{"", "not JSON", `{"phase":"Halted"}`} {
		revision := revisionWith(text)
		rollout.ToLevel4(revision)
		if got := revision.Annotations[rollout.StateAnnotation]; got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}
