package diagnosis

import (
	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// failedRollout reports a checked rollout that was rolled back or has halted.
func (s *workloadRules) failedRollout(k kind, workload registry.Object, ready int32) {
	failed, r := health.RolloutOf(workload), k.of(workload)
	if failed.Failure == nil {
		return
	}
	retry := r.action(advice.Retry, "patch")
	p := &problem{cause: finding.RolloutRolledBack, subject: r, health: severity(ready), since: failed.Failure.LastTransitionTime.Time,
		title: "The rollout of " + r.name + " was rolled back", explanation: sentence(failed.Failure.Message), command: r.explain().or(retry),
		next: "The spec still has the failed pod template. Correct or revert the template, or retry the rollout."}
	if failed.Phase == rollout.Halted {
		const next = "Correct the pod template, abort the rollout to roll back, or retry the rollout."
		choices := r.action(advice.Abort, "patch").or(retry)
		if cause := s.blamed[r]; cause != nil && cause.subject == r { // The failing pods still run, and explain more.
			cause.explanation += " The rollout has halted."
			cause.next += " " + next
			cause.command = cause.command.or(choices)
			return
		}
		p.cause = finding.RolloutHalted
		p.title = "The rollout of " + r.name + " has halted"
		p.next = next
		p.command = r.explain().or(choices)
	}
	s.report(p)
}
