package setrollout

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
)

// stateOf returns the state of the revision's latest rollout, or nil if that rollout has none.
func stateOf(revision *appsv1.ControllerRevision) *rollout.State {
	if s := rollout.StateOf(revision); s != nil && s.Revision == revision.Revision {
		return s
	}
	return nil
}

// predecessor returns the stable revision for a new rollout, or "" if there is none, and the data that unfinished
// rollouts have touched since that revision.
func (o Observed) predecessor() (stable string, touched []uint32) {
	var last *rollout.State
	for _, revision := range slices.Backward(o.History.Old) {
		// A revision without a state and without pods was replaced before its rollout began.
		last = stateOf(revision)
		stable = revision.Name
		if last != nil || len(o.Census.Pods[stable]) > 0 {
			break
		}
	}
	earlier := rollout.StateOf(o.History.Current) // of an earlier rollout of the same template
	onlyCurrentPods := len(o.Census.Pods) == 1 && len(o.Census.Pods[o.History.Current.Name]) > 0
	switch {
	case last != nil && !last.Proven() && last.Stable != "":
		return last.Stable, last.Touched
	case onlyCurrentPods && (earlier == nil || earlier.Proven()):
		return "", nil // The revision was rolled out before the annotation was added.
	case last.Proven():
		return stable, nil
	}
	return o.mostReady(), nil
}

// mostReady returns the old revision with the most ready pods, or "" if none has any. It stands in for the stable
// revision when no rollout has a verdict. The older revision wins a tie.
func (o Observed) mostReady() (name string) {
	most := 0
	for _, revision := range o.History.Old {
		ready := podstate.Count(o.Census.Pods[revision.Name], podstate.ReadyReplica)
		if ready > most && !rollout.StateOf(revision).Failed() {
			name = revision.Name
			most = ready
		}
	}
	return name
}
