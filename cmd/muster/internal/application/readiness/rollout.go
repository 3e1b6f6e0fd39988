package readiness

import (
	"fmt"

	"github.com/musterhq/muster/internal/model/rollout"
)

// RolloutError means that a checked rollout was rolled back or has halted. Applying the same manifest again changes nothing.
type RolloutError struct {
	Object Object
	Phase  rollout.Phase
}

// Error names the workload and the phase.
func (e *RolloutError) Error() string {
	return fmt.Sprintf("the rollout of %s has ended as %s", e.Object.Title, e.Phase)
}

// reportSteps calls OnStep for the rollouts whose duration is up to their configuration or a user.
func (w *Waiter) reportSteps(waiting []*awaited) {
	for _, a := range waiting {
		isStep := a.phase == rollout.Observing || a.phase == rollout.AwaitingApproval || a.phase == rollout.Promoting
		if isStep && w.OnStep != nil {
			w.OnStep(a.phase)
		}
	}
}
