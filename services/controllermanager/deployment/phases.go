package deployment

import (
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/failover"
	"github.com/musterhq/muster/internal/model/podstate"
	model "github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/services/controllermanager/internal/phases"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
)

// run performs one step of a checked rollout that has not succeeded.
func (c *checked) run() {
	restarted := c.ApplyRequest()
	if restarted {
		c.startAttempt()
	}
	if !c.State.Phase.Final() {
		c.evaluate()
	}
	c.splitTraffic()
	if c.State.Phase == model.RolledBack && size(c.latest) > 0 && c.rollbackBlocked() {
		removed := c.shrink(c.latest, size(c.latest)-1)
		if removed {
			c.State.Shifted = c.Stamp() // A failed pod has freed capacity for a stable pod.
		}
	}
	c.move(c.limit(), c.targets()...)
	c.Hold(c.held)
	if c.State.Failed() {
		prunable := slices.DeleteFunc(slices.Clone(c.old), func(rs *appsv1.ReplicaSet) bool {
			return rs == c.stable || rs == c.latest
		})
		c.plan.Delete = beyondHistoryLimit(c.d, prunable)
	}
}

func (c *checked) evaluate() {
	s := c.State
	hold := c.holdOfOthers()
	wasBlocked := phases.Blocked(s)
	f := phases.Facts{
		New:          phases.Side{Pods: c.podsOf(c.latest), Spec: &c.latest.Spec.Template.Spec},
		Stable:       phases.Side{Pods: c.podsOf(c.stable), Spec: &c.stable.Spec.Template.Spec},
		Available:    c.hasPods,
		Measure:      c.measurements,
		Idle:         desired(c.d) == 0,
		Held:         hold != "",
		MayDropSurge: s.Strategy != model.BlueGreen && !c.frozen(),
	}
	if failure := replicaFailure(c.latest); failure != nil {
		f.Rejection = phases.Rejection{
			Cause:   model.RejectionCauseOf(failure.Message), // As in Kubernetes, the reason is FailedCreate for every cause.
			Message: clip.Bytes(failure.Message, phases.MaxQuotedBytes),
			Since:   failure.LastTransitionTime.Time,
		}
	}
	if !wasBlocked && c.overdue() {
		f.Overdue = fmt.Sprintf("it made no progress for %ds: %d of %d new pods are available",
			*c.d.Spec.ProgressDeadlineSeconds, reliablyAvailable(c.latest), c.newTarget())
	}
	c.Evaluate(f)
	if s.Phase == model.Promoting && c.hasPods() {
		c.held = hold
	}
	switch {
	case phases.Blocked(s):
		c.Requeue(budgetInterval)
	case wasBlocked:
		c.restartDeadline() // The wait for capacity does not count against the revision.
	}
}

func (c *checked) measurements() []model.Result {
	trial := c.trial()
	checks := c.Policy.Checks
	measured := trial != "" || checks.Query != ""
	if !measured || desired(c.d) == 0 {
		return nil
	}
	c.Requeue(verdict.Interval)
	if trial == "" {
		return verdict.Query(checks, c.observed.Measure(trial, checks))
	}
	return verdict.Traffic(checks, c.observed.Measure(trial, checks))
}

// podsOf omits the pods that fast failover has replaced: their node failed, not their revision.
func (c *checked) podsOf(rs *appsv1.ReplicaSet) []*corev1.Pod {
	var pods []*corev1.Pod
	replaced := map[string]bool{}
	for _, pod := range c.observed.Pods {
		if metav1.IsControlledBy(pod, rs) {
			pods = append(pods, pod)
			if original := failover.Original(pod); original != "" && podstate.Active(pod) {
				replaced[original] = true
			}
		}
	}
	return slices.DeleteFunc(pods, func(pod *corev1.Pod) bool { return replaced[pod.Name] })
}

// hasPods reports whether the new set has the available pods that the phase needs.
func (c *checked) hasPods() bool {
	return desired(c.d) > 0 && reliablyAvailable(c.latest) >= c.newTarget()
}
