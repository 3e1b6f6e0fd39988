package verdict

import "strings"

// ReasonHeld is the reason of the event of a rollout that keeps pods because they hold a deleted PVC.
const ReasonHeld = "RolloutHeld"

const holdPrefix = "The pods are not replaced, because "

// WithHold returns a rollout's message with the current reason why its pods are kept, or without a reason if that is
// empty.
func WithHold(message, reason string) string {
	message, _, _ = strings.Cut(message, " "+holdPrefix)
	if reason == "" {
		return message
	}
	return message + " " + Hold(reason)
}

// Hold returns the sentence that explains why pods are kept.
func Hold(reason string) string { return holdPrefix + reason + "." }
