// Package setrollout checks the rollouts of DaemonSets and StatefulSets, and decides whether they succeed, halt or
// roll back. Decide is pure; the Manager reads and writes. The controllers replace the pods.
package setrollout

import (
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/history"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
)

// Census describes a set's pods.
type Census struct {
	// Pods are the pods to check, by the name of their revision. None is terminating.
	Pods map[string][]*corev1.Pod
	// Want is the number of pods that the rollout has to update, and Done is how many are updated and available.
	Want, Done int
	// Partial is true if a partition keeps other pods from being updated.
	Partial bool
}

// Observed is the input of Decide, which does not modify it.
type Observed struct {
	Policy  *rollout.Policy
	Request rollout.Request
	History *history.Plan
	Census  Census
	// Query returns the result of the policy's query. It is only called while the checks run.
	Query func() []rollout.Result
	// Hold is why the pods must not be replaced, or empty.
	Hold string
	Now  time.Time
}

// Decide returns the next state of the current revision's rollout.
func Decide(o Observed) (*Rollout, error) {
	r := &Rollout{observed: o, name: o.History.Current.Name}
	switch s := stateOf(o.History.Current); {
	case s == nil:
		stable, touched := o.predecessor()
		r.start(stable, touched)
	case failed(s) && r.asked(s, rollout.Retry), r.widened(s):
		r.start(s.Stable, s.Touched)
	default:
		r.State = *s
	}
	if i := slices.IndexFunc(o.History.Old, func(old *appsv1.ControllerRevision) bool { return old.Name == r.State.Stable }); i >= 0 {
		var err error
		r.Stable = o.History.Old[i]
		if r.Template, err = history.Template(r.Stable); err != nil {
			return nil, err
		}
	}
	r.findBroken()
	switch {
	case r.State.Phase == rollout.Halted && r.Stable != nil && r.asked(&r.State, rollout.Abort):
		r.fail("The halted rollout was aborted", false)
	case r.State.Phase.Final():
	case r.checked():
		r.check()
	default:
		why := "there is no stable revision to roll back to"
		if r.State.Stable == r.name {
			why = "this is the stable revision"
		}
		r.State.Message = "The checks are skipped, because " + why + ": " + r.progress() + "."
		if o.Census.Done >= o.Census.Want {
			r.succeed("The checks were skipped, because " + why + ".")
		}
	}
	r.explainHold()
	return r, nil
}

// explainHold says why the pods that the rollout or its rollback would replace are kept.
func (r *Rollout) explainHold() {
	o, reason := r.observed, ""
	if !r.State.Phase.Final() && o.Census.Done < o.Census.Want || r.RollsBack() && len(o.Census.Pods[r.name]) > 0 {
		reason = o.Hold
	}
	verdict.SetHold(&r.State, reason)
	if last := stateOf(o.History.Current); reason != "" && (last == nil || last.Message != r.State.Message) {
		r.event(corev1.EventTypeWarning, verdict.ReasonHeld, verdict.Hold(reason))
	}
}

func (r *Rollout) asked(s *rollout.State, action rollout.Action) bool {
	return r.observed.Request == rollout.Request{Action: action, Position: s.Position(r.name)}
}

// widened reports whether a rollout that succeeded in part now reaches more pods.
func (r *Rollout) widened(s *rollout.State) bool {
	c := r.observed.Census
	return s.Phase == rollout.Succeeded && s.Partial && (c.Want > s.Pods || c.Want > 0 && !c.Partial)
}

// start begins an attempt.
func (r *Rollout) start(stable string, touched []uint32) {
	current := r.observed.History.Current
	r.State = rollout.State{Strategy: rollout.Rolling, Stable: stable, Attempt: 1, Steps: 1, Revision: current.Revision, Touched: touched, Started: r.now()}
	if last := rollout.StateOf(current); last != nil {
		r.State.Attempt = last.Attempt + 1
	}
	// The request may be for an earlier revision of the same name, which was pruned.
	for r.State.Step = range r.State.Steps + 1 {
		if r.observed.Request.Position == r.State.Position(r.name) {
			r.State.Attempt++
		}
	}
	if !r.checked() {
		r.State.Step, r.State.Touched = r.State.Steps, nil
		r.enter(rollout.Promoting)
		return
	}
	r.State.Step = 0
	r.enter(rollout.Starting)
	r.event(corev1.EventTypeNormal, reasonStarted, fmt.Sprintf("Checking revision %s (attempt %d). The stable revision is %s.", r.name, r.State.Attempt, stable))
}

// check evaluates the new pods, and advances the rollout if they pass.
func (r *Rollout) check() {
	o, s := r.observed, &r.State
	// Pods that failed an earlier attempt are being replaced.
	pods := slices.DeleteFunc(slices.Clone(o.Census.Pods[r.name]), r.Replaces)
	results, recheck := verdict.Health(o.Policy.Checks, pods, o.Census.Pods[s.Stable], s.Started.Time, o.Now)
	r.requeueAfter(recheck)
	if o.Policy.Checks.Query != "" && len(pods) > 0 {
		results = append(results, steady(o.Query(), s.Results)...)
		r.requeueAfter(verdict.Interval)
	}
	if s.Rejection != "" {
		results = append(results, r.creation())
	}
	s.Results = results
	outcome, cause := verdict.Overall(results)
	switch {
	case r.asked(s, rollout.Abort):
		r.fail("The rollout was aborted", false)
	case outcome == rollout.Failing:
		r.fail("The rollout failed the check "+describe(cause), o.Policy.Halt)
	default:
		r.advance(outcome, cause)
	}
}

// creation is the check of a set whose pods are rejected, for example by a quota. They have as long as an unready pod.
func (r *Rollout) creation() rollout.Result {
	result := rollout.Result{Check: "Creation", Outcome: rollout.Failing, New: r.State.Rejection}
	if left := r.State.RejectedSince.Add(r.observed.Policy.Checks.ReadyTimeout).Sub(r.observed.Now); left > 0 {
		result.Outcome = rollout.Unknown
		r.requeueAfter(left)
	}
	return result
}

// steady keeps the previous numbers of results whose outcome is unchanged, so that not every measurement is stored.
func steady(results, previous []rollout.Result) []rollout.Result {
	results = slices.Clone(results)
	for i, result := range results {
		if at := slices.IndexFunc(previous, func(p rollout.Result) bool { return p.Check == result.Check && p.Outcome == result.Outcome }); at >= 0 {
			results[i] = previous[at]
		}
	}
	return results
}

// advance moves a rollout that has not failed through its phases.
func (r *Rollout) advance(outcome rollout.Outcome, cause rollout.Result) {
	o, s, step := r.observed, &r.State, r.observed.Policy.Steps[0]
	complete := o.Census.Done >= o.Census.Want
	if s.Phase != rollout.Promoting && (r.asked(s, rollout.Promote) || r.asked(s, rollout.PromoteFull)) {
		s.Step = s.Steps
		r.enter(rollout.Promoting)
	}
	switch {
	case o.Census.Want == 0:
		r.succeed("There are no pods to update. The checks resume when there are.")
	case s.Phase == rollout.Promoting && complete:
		r.succeed("The rollout was promoted: " + r.progress() + ".")
	case !complete && (s.Phase == rollout.Starting || s.Phase == rollout.Promoting):
		s.Message = "Updating pods: " + r.progress() + "."
	case step.Manual:
		s.Message = "Waiting for muster rollout promote: " + r.progress() + "."
		if r.enter(rollout.AwaitingApproval) {
			r.event(corev1.EventTypeNormal, reasonAwaiting, s.Message)
		}
	default:
		r.enter(rollout.Observing)
		s.Until = metav1.NewTime(s.Since.Add(step.Duration))
		s.Message = fmt.Sprintf("Observing the new pods for %v: %s.", step.Duration, r.progress())
		switch left := s.Until.Sub(o.Now); {
		case left > 0:
			r.requeueAfter(left)
		case outcome == rollout.Unknown:
			s.Message = "Waiting for the check " + describe(cause) + "."
		case complete:
			r.succeed(fmt.Sprintf("The new pods passed the checks for %v: %s.", step.Duration, r.progress()))
		}
	}
}

func (r *Rollout) succeed(message string) {
	c, s := r.observed.Census, &r.State
	r.enter(rollout.Succeeded)
	s.Step, s.Message = s.Steps, message
	if s.Partial = c.Partial || c.Want == 0; s.Partial {
		s.Pods = c.Want
	} else {
		s.Touched = nil
	}
	if r.checked() {
		r.event(corev1.EventTypeNormal, reasonSucceeded, message)
	}
}

func (r *Rollout) fail(cause string, halt bool) {
	const next = "Apply another template, or run muster rollout retry."
	phase, reason, effect := rollout.Halted, reasonHalted, "No more pods are updated."
	switch {
	case r.Stable == nil:
		effect = fmt.Sprintf("It cannot be rolled back, because revision %s was deleted.", r.State.Stable)
	case !halt:
		phase, reason, effect = rollout.RolledBack, reasonRolledBack, fmt.Sprintf("The pods return to revision %s.", r.State.Stable)
		r.State.Touched = nil
	}
	r.enter(phase)
	r.State.Message = fmt.Sprintf("%s. %s %s", cause, effect, next)
	r.event(corev1.EventTypeWarning, reason, r.State.Message)
}

// enter sets the phase, and reports whether it changed.
func (r *Rollout) enter(phase rollout.Phase) bool {
	if r.State.Phase == phase {
		return false
	}
	r.State.Phase, r.State.Since, r.State.Until = phase, r.now(), metav1.Time{}
	return true
}

// now has the precision of a stored time, so that a new leader computes the same deadlines.
func (r *Rollout) now() metav1.Time { return metav1.NewTime(r.observed.Now.Truncate(time.Second)) }

func (r *Rollout) progress() string {
	return fmt.Sprintf("%d of %d pods are updated and available", r.observed.Census.Done, r.observed.Census.Want)
}

// describe returns a check's name and numbers.
func describe(result rollout.Result) string {
	if result.Stable == "" {
		return fmt.Sprintf("%s (%s)", result.Check, result.New)
	}
	return fmt.Sprintf("%s (new: %s; stable: %s)", result.Check, result.New, result.Stable)
}
