package verdict_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
)

func TestHoldEndsWithItsReason(t *testing.T) {
	state := &rollout.State{Message: "Aborted."}
	verdict.SetHold(state, "one")
	verdict.SetHold(state, "two")
	if !state.Held || state.Message != "Aborted. "+verdict.Hold("two") {
		t.Errorf("held: %+v", state)
	}
	if verdict.SetHold(state, ""); state.Held || state.Message != "Aborted." {
		t.Errorf("released: %+v", state)
	}
}
