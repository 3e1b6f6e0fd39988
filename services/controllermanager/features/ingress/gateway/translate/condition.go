package translate

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/text/clip"
)

// The condition types, which are the same for all kinds.
const (
	accepted         = "Accepted"
	programmed       = "Programmed"
	resolvedRefs     = "ResolvedRefs"
	conflicted       = "Conflicted"
	partiallyInvalid = "PartiallyInvalid"
	overlapping      = "OverlappingTLSConfig"
	insecure         = "InsecureFrontendValidationMode"
	supportedVersion = "SupportedVersion"
)

// transientConditions are present only while they are true.
var transientConditions = []string{partiallyInvalid, overlapping, insecure}

// maxMessage limits a condition message, which may quote user input.
const maxMessage = 1000

// fault is the reason and message of a problem; nil means no problem.
type fault struct{ reason, message string }

func faultf[Reason ~string](reason Reason, format string, args ...any) *fault {
	return &fault{string(reason), fmt.Sprintf(format, args...)}
}

// unless returns a condition that is true unless there is a fault.
func unless(condition string, f *fault) metav1.Condition {
	if f == nil {
		return metav1.Condition{Type: condition, Status: metav1.ConditionTrue, Reason: condition}
	}
	return metav1.Condition{Type: condition, Status: metav1.ConditionFalse, Reason: f.reason, Message: f.message}
}

// because returns a true condition if there is a fault, and otherwise nothing.
func because(condition string, f *fault) []metav1.Condition {
	if f == nil {
		return nil
	}
	return []metav1.Condition{{Type: condition, Status: metav1.ConditionTrue, Reason: f.reason, Message: f.message}}
}

// cut truncates a message to limit bytes.
func cut(message string, limit int) string {
	const more = "..."
	if len(message) <= limit {
		return message
	}
	return clip.Bytes(message, limit-len(more)) + more
}

// updates collects the objects whose status changes.
type updates struct {
	now     metav1.Time
	objects []Object
}

// conditions returns before with the wanted conditions set. The conditions of other controllers are kept.
func (u *updates) conditions(of metav1.Object, before []metav1.Condition, wanted ...metav1.Condition) []metav1.Condition {
	out := slices.DeleteFunc(slices.Clone(before), func(c metav1.Condition) bool {
		return slices.Contains(transientConditions, c.Type) && meta.FindStatusCondition(wanted, c.Type) == nil
	})
	for _, c := range wanted {
		c.Message = cut(c.Message, maxMessage)
		c.ObservedGeneration, c.LastTransitionTime = of.GetGeneration(), u.now
		meta.SetStatusCondition(&out, c)
	}
	return out
}
