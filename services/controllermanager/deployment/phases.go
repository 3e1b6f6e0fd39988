package deployment

import (
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/failover"
	"github.com/musterhq/muster/internal/model/podstate"
	model "github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
)

// run performs one step of a checked rollout that has not succeeded.
func (c *checked) run() {
	c.obey()
	if !c.state.Phase.Final() {
		c.judge()
	}
	c.divide()
	c.move(c.limit(), c.targets()...)
	c.explainHold()
	if failed(c.state) {
		c.plan.Delete = beyondHistoryLimit(c.d, slices.DeleteFunc(slices.Clone(c.old), func(rs *appsv1.ReplicaSet) bool {
			return rs == c.stable || rs == c.latest
		}))
	}
	c.report()
}

func failed(s *model.State) bool {
	return s != nil && (s.Phase == model.RolledBack || s.Phase == model.Halted)
}

// requested reports whether a user has requested the action for the current step.
func (c *checked) requested(action model.Action) bool {
	return model.RequestOf(c.d) == model.Request{Action: action, Position: c.state.Position(c.latest.Name)}
}

// obey handles the requests that need no checks, and a change of the policy.
func (c *checked) obey() {
	// An abort applies to the whole attempt, because the step may have ended while the request was in flight.
	request := model.RequestOf(c.d)
	aborted := request.Action == model.Abort && strings.HasPrefix(request.Position, fmt.Sprintf("%s/%d/", c.latest.Name, c.state.Attempt))
	switch {
	case aborted && c.state.Phase != model.RolledBack:
		c.fail(model.RolledBack, "a user aborted it")
	case c.d.Spec.Paused:
	case failed(c.state) && c.requested(model.Retry), !failed(c.state) && c.state.Strategy != c.policy.Strategy:
		c.begin(c.state.Stable)
	}
	if !c.state.Phase.Final() && c.state.Phase != model.Promoting {
		// The last step is repeated if the policy has lost steps, so that an edit promotes nothing.
		if c.state.Steps = len(c.policy.Steps); c.state.Step >= c.state.Steps {
			c.state.Step = c.state.Steps - 1
			c.enter(model.Starting)
		}
	}
}

// judge runs the checks, and then fails or advances the rollout. A paused rollout can fail, but does not advance.
func (c *checked) judge() {
	c.state.Results = c.check()
	outcome, deciding := verdict.Overall(c.state.Results)
	phase := model.RolledBack
	if c.policy.Halt {
		phase = model.Halted
	}
	switch {
	case outcome == model.Failing:
		c.fail(phase, "a check failed: "+describe(deciding))
	case c.d.Spec.Paused:
		c.state.Message = "The Deployment is paused. The checks continue."
	case c.overdue():
		c.fail(phase, fmt.Sprintf("it made no progress for %ds: %d of %d new pods are available",
			*c.d.Spec.ProgressDeadlineSeconds, reliablyAvailable(c.latest), c.newTarget()))
	case c.state.Phase == model.Promoting:
		c.finishPromotion(outcome)
	default:
		c.advance(outcome)
	}
}

func (c *checked) check() []model.Result {
	results, recheck := verdict.Health(c.policy.Checks, c.podsOf(c.latest), c.podsOf(c.stable), c.state.Started.Time, c.now)
	c.requeue(recheck)
	if trial := c.trial(); desired(c.d) > 0 && (trial != "" || c.policy.Checks.Query != "") {
		evaluate := verdict.Traffic
		if trial == "" {
			evaluate = verdict.Query
		}
		results = append(results, evaluate(c.policy.Checks, c.measure(trial, c.policy.Checks))...)
		c.requeue(verdict.Interval)
	}
	return results
}

// podsOf omits the pods that fast failover has replaced: their node failed, not their revision.
func (c *checked) podsOf(rs *appsv1.ReplicaSet) []*corev1.Pod {
	var pods []*corev1.Pod
	replaced := map[string]bool{}
	for _, pod := range c.pods {
		if metav1.IsControlledBy(pod, rs) {
			pods = append(pods, pod)
			if original := failover.Original(pod); original != "" && podstate.Active(pod) {
				replaced[original] = true
			}
		}
	}
	return slices.DeleteFunc(pods, func(pod *corev1.Pod) bool { return replaced[pod.Name] })
}

// advance moves through the phases of a step.
func (c *checked) advance(outcome model.Outcome) {
	s, step := c.state, c.policy.Steps[c.state.Step]
	switch {
	case c.requested(model.PromoteFull):
		c.endStep(s.Steps, "was promoted by a user, who skipped the remaining steps")
		return
	case c.requested(model.Promote):
		c.endStep(s.Step+1, "was promoted by a user")
		return
	case desired(c.d) == 0:
		if s.Phase != model.Starting {
			c.enter(model.Starting) // Time without pods must not count as observation.
		}
	case s.Phase == model.Starting && !c.hasPods():
	case step.Manual && s.Phase != model.AwaitingApproval:
		c.enter(model.AwaitingApproval)
		c.event(corev1.EventTypeNormal, "RolloutAwaitingApproval", "Step %d of %d of replica set %s awaits approval: run \"muster rollout promote\"",
			s.Step+1, s.Steps, c.latest.Name)
	case !step.Manual && s.Phase != model.Observing:
		c.enter(model.Observing)
	}
	if s.Phase == model.Observing {
		s.Until = metav1.NewTime(s.Since.Add(step.Duration))
		if c.passed(s.Until.Time) && c.hasPods() && outcome != model.Unknown {
			c.endStep(s.Step+1, "passed")
			return
		}
	}
	s.Message = c.waitingFor(outcome)
}

func (c *checked) endStep(next int, how string) {
	s := c.state
	c.event(corev1.EventTypeNormal, "RolloutStepCompleted", "Step %d of %d of replica set %s %s. %s", s.Step+1, s.Steps, c.latest.Name, how, describe(s.Results...))
	if s.Step = next; next < s.Steps {
		c.enter(model.Starting)
	} else {
		c.enter(model.Promoting)
	}
	s.Message = c.waitingFor(model.Passing)
}

// finishPromotion gives the verdict once the new set has its pods and, for blue-green, the time to switch back is over.
func (c *checked) finishPromotion(outcome model.Outcome) {
	s := c.state
	done := c.hasPods()
	if s.Strategy == model.BlueGreen {
		if c.weight() == 100 && s.Until.IsZero() {
			s.Until = metav1.NewTime(s.Shifted.Add(c.policy.SwitchBack))
		}
		promoted := c.requested(model.Promote) || c.requested(model.PromoteFull)
		done = c.weight() == 100 && (c.passed(s.Until.Time) && outcome != model.Unknown || promoted) && done
	}
	if done {
		c.held = c.holdOfOthers() // The rollout cannot end while it keeps old pods.
	}
	if !done || c.held != "" {
		s.Message = c.waitingFor(outcome)
		return
	}
	c.enter(model.Succeeded)
	s.Message = "The rollout succeeded."
	c.event(corev1.EventTypeNormal, "RolloutSucceeded", "Replica set %s is now the stable replica set. %s", c.latest.Name, describe(s.Results...))
}

func (c *checked) fail(phase model.Phase, cause string) {
	c.enter(phase)
	if phase == model.Halted {
		c.state.Message = fmt.Sprintf("The rollout of %s was halted because %s.", c.latest.Name, cause)
	} else {
		c.state.Message = fmt.Sprintf("The rollout of %s was rolled back to %s because %s.", c.latest.Name, c.state.Stable, cause)
	}
	c.event(corev1.EventTypeWarning, "Rollout"+string(phase), "%s", c.state.Message)
}

func (c *checked) enter(phase model.Phase) {
	c.state.Phase, c.state.Since, c.state.Until = phase, metav1.NewTime(c.now), metav1.Time{}
}

// hasPods reports whether the new set has the available pods that the phase needs.
func (c *checked) hasPods() bool {
	return desired(c.d) > 0 && reliablyAvailable(c.latest) >= c.newTarget()
}

// passed reports whether t has come, and otherwise requests a reconcile then.
func (r *rollout) passed(t time.Time) bool {
	r.requeue(t.Sub(r.now))
	return !r.now.Before(t)
}

// requeue requests a reconcile after a positive delay, unless one is due sooner.
func (r *rollout) requeue(after time.Duration) {
	if after > 0 && (r.plan.RequeueAfter == 0 || after < r.plan.RequeueAfter) {
		r.plan.RequeueAfter = after
	}
}
