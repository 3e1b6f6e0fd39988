package diagnosis

import (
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
	p := &problem{cause: finding.RolloutRolledBack, subject: r, health: severity(ready), since: failed.Failure.LastTransitionTime.Time,
		title: "The rollout of " + r.name + " was rolled back", explanation: sentence(failed.Failure.Message), command: r.needs("get", r.command("muster rollout status")),
		next: "The spec still has the failed pod template. Correct or revert the template, or try it again with `muster rollout retry`."}
	if failed.Phase == rollout.Halted {
		const next = "Correct the pod template, roll back with `muster rollout abort`, or continue with `muster rollout retry`."
		if cause := s.blamed[r]; cause != nil && cause.subject == r { // The failing pods still run, and explain more.
			cause.explanation += " The rollout has halted."
			cause.next += " " + next
			return
		}
		p.cause = finding.RolloutHalted
		p.title = "The rollout of " + r.name + " has halted"
		p.next = next
	}
	s.report(p)
}
