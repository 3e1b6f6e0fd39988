package verdict

import (
	"strings"

	"github.com/musterhq/muster/internal/model/rollout"
)

// ReasonHeld is the reason of the event of a rollout that keeps pods because they hold a deleted PVC.
const ReasonHeld = "RolloutHeld"

const holdPrefix = "The pods are not replaced, because "

// SetHold records why a rollout keeps its pods now. An empty reason means that it does not.
func SetHold(state *rollout.State, reason string) {
	state.Held = reason != ""
	state.Message, _, _ = strings.Cut(state.Message, " "+holdPrefix)
	if state.Held {
		state.Message += " " + Hold(reason)
	}
}

// Hold returns the sentence that explains why pods are kept.
func Hold(reason string) string { return holdPrefix + reason + "." }
