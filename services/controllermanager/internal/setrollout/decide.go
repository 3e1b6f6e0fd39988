// Package setrollout adapts the state machine of checked rollouts to DaemonSets and StatefulSets. Decide is pure; the
// Manager reads and writes. The controllers replace the pods.
package setrollout

import (
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/history"
	"github.com/musterhq/muster/services/controllermanager/internal/phases"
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
	Budgets []*policyv1.PodDisruptionBudget
	// Query returns the result of the policy's query. It is only called while the checks run.
	Query func() []rollout.Result
	// Hold is why the pods must not be replaced, or empty.
	Hold string
	// Elected is when the controller became the leader.
	Now, Elected time.Time
}

// Decide returns the next state of the current revision's rollout.
func Decide(o Observed) (r *Rollout, err error) {
	current, c := o.History.Current, o.Census
	r = &Rollout{observed: o}
	r.Machine = phases.Machine{Policy: o.Policy, Request: o.Request, Name: current.Name, Now: o.Now, Output: new(phases.Output)}
	r.State, r.WasHeld, r.Elected = rollout.StateOf(current), stateOf(current).Held(), o.Elected
	if s := stateOf(current); s == nil {
		if stable, touched := o.predecessor(); stable == r.Name && r.State.Proven() {
			r.State.Revision = current.Revision // The stable revision's state says which revision was stable before it.
		} else {
			r.begin(stable, touched)
		}
	} else if s.Phase == rollout.Succeeded && s.Partial && (c.Want > s.Pods || c.Want > 0 && !c.Partial) {
		r.begin(s.Stable, s.Touched) // The rollout reaches more pods.
	}
	if r.current, err = history.Template(current); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(o.History.Old, func(old *appsv1.ControllerRevision) bool { return old.Name == r.State.Stable }); i >= 0 {
		r.Stable = o.History.Old[i]
		if r.Template, err = history.Template(r.Stable); err != nil {
			return nil, err
		}
	}
	r.StableDeleted = r.Stable == nil
	if touched := r.State.Touched; r.Obey() {
		r.State.Revision, r.State.Touched = current.Revision, touched
	}
	r.findBroken()
	if !r.State.Phase.Final() {
		r.judge()
	}
	returning := r.State.Proven() && slices.ContainsFunc(o.History.Old, func(old *appsv1.ControllerRevision) bool { return len(c.Pods[old.Name]) > 0 })
	if returning || !r.State.Phase.Final() && c.Done < c.Want || r.RollsBack() && len(c.Pods[r.Name]) > 0 {
		r.Hold(o.Hold)
	} else {
		r.Hold("")
	}
	r.State = r.Throttle(stateOf(current), r.State)
	return r, nil
}

func (r *Rollout) begin(stable string, touched []uint32) {
	others := map[string]*rollout.State{}
	for _, revision := range r.observed.History.Old {
		others[revision.Name] = stateOf(revision)
	}
	r.Begin(stable, others)
	r.State.Revision = r.observed.History.Current.Revision
	if r.Checked() {
		r.State.Touched = touched
	}
}

func (r *Rollout) judge() {
	s, c := r.State, r.observed.Census
	switch {
	case !r.Checked():
		s.SetMessage("The checks are skipped, because there is no other stable revision to roll back to.")
		if c.Done >= c.Want {
			r.Succeed(s.Message)
		}
	case c.Want == 0:
		r.Succeed("There are no pods to update. The checks resume when there are.")
	default:
		r.Judge(r.facts())
	}
	if s.Phase != rollout.Succeeded {
		return
	}
	if s.Partial = c.Partial || c.Want == 0; s.Partial {
		s.Pods = c.Want
	} else {
		s.Touched = nil
	}
}

func (r *Rollout) facts() phases.Facts {
	s, c := r.State, r.observed.Census
	pods := slices.DeleteFunc(slices.Clone(c.Pods[r.Name]), r.Replaces) // They failed an earlier attempt.
	f := phases.Facts{
		New: phases.Side{Pods: pods, Spec: &r.current.Spec}, Stable: phases.Side{Pods: c.Pods[s.Stable]},
		Rejection: phases.Rejection{Cause: s.RejectionCause, Message: s.Rejection, Since: s.RejectedSince.Time},
		Available: func() bool { return c.Done >= c.Want },
		Measure: func() []rollout.Result {
			if r.Policy.Checks.Query == "" || len(pods) == 0 {
				return nil
			}
			r.Requeue(verdict.Interval)
			return r.observed.Query()
		},
	}
	if r.Template != nil {
		f.Stable.Spec = &r.Template.Spec
	}
	return f
}
