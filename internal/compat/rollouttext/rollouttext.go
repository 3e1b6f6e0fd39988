// Package rollouttext reads the facts about rollouts that release v0.4.0 stores only in messages. Below feature level 5,
// later releases do the same.
package rollouttext

import "strings"

// SplitHold splits the message of a rollout's state into the sentence about the phase, and the reason why pods are kept.
// held is false if the message has no such reason.
func SplitHold(message string) (phaseMessage, reason string, held bool) {
	phaseMessage, reason, held = strings.Cut(message, " The pods are not replaced, because ")
	return phaseMessage, strings.TrimSuffix(reason, "."), held
}

// CompleteBeforePause reports whether the message of a Deployment's Progressing condition says that a pause has followed
// a complete rollout.
func CompleteBeforePause(message string) bool {
	return strings.HasSuffix(message, " after a complete rollout")
}

// ExceedsQuota reports whether the API server's message says that an object exceeds a ResourceQuota.
func ExceedsQuota(message string) bool {
	return strings.Contains(message, "exceeded quota")
}

// Denied reports whether the API server's message says that authorization, admission or validation has rejected an
// object. That includes an exceeded quota.
func Denied(message string) bool {
	return strings.Contains(message, "is forbidden") ||
		strings.Contains(message, "is invalid") ||
		strings.Contains(message, "denied the request")
}
