// Package readiness waits until applied objects are ready, and reports what is blocking them.
package readiness

import (
	"cmp"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/internal/model/rollout"
)

// state is an object's readiness.
type state int

const (
	waiting state = iota // may still become ready
	ready
	terminal // will not become ready without intervention
)

// verdict is the readiness that an object's status reports.
type verdict struct {
	state state
	why   string // empty if ready
	// parentMissing is set if why names a missing GatewayClass, Gateway or ListenerSet.
	parentMissing bool
	// phase is that of a checked rollout that has not succeeded.
	phase rollout.Phase
	// cause is set if the verdict needs no diagnosis.
	cause problem
}

func pending(why string) verdict { return verdict{state: waiting, why: why} }

func failed(why string) verdict { return verdict{state: terminal, why: why} }

// evaluate computes an object's readiness with kstatus, as Helm and Flux do. overrides handles workloads, and the
// kinds for which kstatus reports ready too early or would wait forever. Custom resources may also report Available.
func evaluate(u *unstructured.Unstructured) verdict {
	if evaluate := overrides[u.GroupVersionKind().GroupKind()]; evaluate != nil {
		if v, decided := evaluate(u); decided {
			return v
		}
	}
	result, err := status.Compute(u)
	switch {
	case err != nil && u.GetKind() == "Pod": // the pod has an unknown phase
		return pending(err.Error())
	case err != nil: // A status that follows other conventions says nothing about readiness.
		return verdict{state: ready}
	}
	why := result.Message
	for _, c := range result.Conditions {
		why = cmp.Or(why, c.Reason)
	}
	why = cmp.Or(why, "no reason reported")
	switch result.Status {
	case status.CurrentStatus:
		return evaluateConditions(u)
	case status.FailedStatus:
		if u.GetKind() == "Pod" {
			break // keep waiting: an image may appear, or a node may join
		}
		return failed(why)
	case status.TerminatingStatus:
		return pending("being deleted")
	}
	return pending(why)
}

// evaluateConditions checks a custom resource's Ready condition, or else its Available condition.
func evaluateConditions(u *unstructured.Unstructured) verdict {
	if status.GetLegacyConditionsFn(u) != nil {
		return verdict{state: ready}
	}
	c, ok := condition(u, "Ready")
	if !ok {
		c, ok = condition(u, "Available")
	}
	switch {
	case !ok:
	case c.ObservedGeneration > 0 && c.ObservedGeneration < u.GetGeneration():
		return pending("its operator has not observed the change yet")
	case c.Status != metav1.ConditionTrue:
		return pending(cmp.Or(c.Message, c.Reason, "not available"))
	}
	return verdict{state: ready}
}

// condition returns one of an object's conditions.
func condition(u *unstructured.Unstructured, name string) (metav1.Condition, bool) {
	all, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions")
	for _, one := range all {
		fields, _ := one.(map[string]any)
		if fields["type"] != name {
			continue
		}
		text := func(field string) string { return status.GetStringField(fields, field, "") }
		return metav1.Condition{
			Type:               name,
			Status:             metav1.ConditionStatus(text("status")),
			Reason:             text("reason"),
			Message:            text("message"),
			ObservedGeneration: int64(status.GetIntField(fields, "observedGeneration", 0)),
		}, true
	}
	return metav1.Condition{}, false
}
