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
	Now  time.Time
	// Elected is when the controller became the leader.
	Elected time.Time
}

// Decide returns the next state of the current revision's rollout.
func Decide(o Observed) (*Rollout, error) {
	current := o.History.Current
	stored := stateOf(current)
	r := &Rollout{observed: o}
	r.Machine = phases.Machine{
		Policy:  o.Policy,
		Request: o.Request,
		Name:    current.Name,
		State:   rollout.StateOf(current),
		Now:     o.Now,
		Elected: o.Elected,
		WasHeld: stored.Held(),
		Output:  new(phases.Output),
	}
	r.beginIfDue(stored)
	if err := r.readTemplates(); err != nil {
		return nil, err
	}
	touched := r.State.Touched
	restarted := r.ApplyRequest()
	if restarted {
		r.State.Revision = current.Revision
		r.State.Touched = touched
	}
	r.findBroken()
	if !r.State.Phase.Final() {
		r.evaluate()
	}
	if r.hasPodsToReplace() {
		r.Hold(o.Hold)
	} else {
		r.Hold("")
	}
	r.State = r.Throttle(stored, r.State)
	return r, nil
}

// beginIfDue begins an attempt if the revision has no stored state, or if a partial rollout reaches more pods.
func (r *Rollout) beginIfDue(stored *rollout.State) {
	o := r.observed
	if stored == nil {
		stable, touched := o.predecessor()
		if stable == r.Name && r.State.Proven() {
			r.State.Revision = o.History.Current.Revision // The stable revision's state says which revision was stable before it.
		} else {
			r.begin(stable, touched)
		}
		return
	}
	reachesAll := o.Census.Want > 0 && !o.Census.Partial
	reachesMore := o.Census.Want > stored.Pods || reachesAll
	if stored.Phase == rollout.Succeeded && stored.Partial && reachesMore {
		r.begin(stored.Stable, stored.Touched)
	}
}

// readTemplates finds the stable revision, and decodes its template and that of the current revision.
func (r *Rollout) readTemplates() (err error) {
	past := r.observed.History
	r.current, err = rollout.TemplateOf(past.Current)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(past.Old, func(old *appsv1.ControllerRevision) bool { return old.Name == r.State.Stable })
	if i < 0 {
		r.StableDeleted = true
		return nil
	}
	r.Stable = past.Old[i]
	r.Template, err = rollout.TemplateOf(r.Stable)
	return err
}

// hasPodsToReplace reports whether the rollout, its rollback or a return to the stable revision still has to replace pods.
func (r *Rollout) hasPodsToReplace() bool {
	c := r.observed.Census
	switch {
	case r.State.Proven():
		return slices.ContainsFunc(r.observed.History.Old, func(old *appsv1.ControllerRevision) bool {
			return len(c.Pods[old.Name]) > 0
		})
	case r.RollsBack():
		return len(c.Pods[r.Name]) > 0
	}
	return !r.State.Phase.Final() && c.Done < c.Want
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

func (r *Rollout) evaluate() {
	s := r.State
	c := r.observed.Census
	switch {
	case !r.Checked():
		s.SetMessage("The checks are skipped, because there is no other stable revision to roll back to.")
		if c.Done >= c.Want {
			r.Succeed(s.Message)
		}
	case c.Want == 0:
		r.Succeed("There are no pods to update. The checks resume when there are.")
	default:
		r.Evaluate(r.facts())
	}
	if s.Phase != rollout.Succeeded {
		return
	}
	s.Partial = c.Partial || c.Want == 0
	if s.Partial {
		s.Pods = c.Want
	} else {
		s.Touched = nil
	}
}

func (r *Rollout) facts() phases.Facts {
	s := r.State
	c := r.observed.Census
	pods := slices.DeleteFunc(slices.Clone(c.Pods[r.Name]), r.Replaces) // They failed an earlier attempt.
	f := phases.Facts{
		New:       phases.Side{Pods: pods, Spec: &r.current.Spec},
		Stable:    phases.Side{Pods: c.Pods[s.Stable]},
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
