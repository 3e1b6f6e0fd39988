package localvolume

import (
	"fmt"

	"github.com/musterhq/muster/internal/model/finding"
	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// problem is the fields of a placement that describe its problem. The zero value is no problem.
type problem struct {
	reason model.ProblemReason
	text   string
	cause  finding.Finding
}

// prefixes begin the text of the problems that quote an error.
var prefixes = map[model.ProblemReason]string{
	model.ProblemMoveFailed:       "The move failed: ",
	model.ProblemPromotionFailed:  "The promotion failed: ",
	model.ProblemMoveWaiting:      "The move is waiting: ",
	model.ProblemPromotionWaiting: "The promotion is waiting: ",
	model.ProblemDeletionWaiting:  "The deletion is waiting, because another node may have the only copy: ",
	model.ProblemDrainBlocked:     "The volume cannot leave its cordoned node: ",
}

// problemOf returns the problem that quotes an error. The reason must be in prefixes.
func problemOf(reason model.ProblemReason, err error) problem {
	return problem{reason: reason, text: prefixes[reason] + err.Error(), cause: finding.First(finding.In(err))}
}

// problemf returns a problem with a complete text.
func problemf(reason model.ProblemReason, format string, args ...any) problem {
	return problem{reason: reason, text: fmt.Sprintf(format, args...)}
}

// heldError explains why no step may stop a pod.
func heldError(held volumebinding.Held) error {
	return model.CauseDeletedClaim(held.Claim.Name).Errorf("%s", held.String())
}

func (v volume) hasProblem(p problem) bool {
	return v.Problem == p.text && v.Reason == p.reason && v.Explains(p.cause)
}

func (v *volume) setProblem(p problem) {
	v.Problem = p.text
	v.Reason = p.reason
	v.Cause = p.cause
}

func (v *volume) clearProblem() { v.setProblem(problem{}) }

// requestFailed reports whether the volume's problem is a failed move or promotion.
func (v volume) requestFailed() bool { return v.Reason.RequestFailed() }
