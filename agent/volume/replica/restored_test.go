package replica_test

import (
	"slices"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/internal/model/localvolume"
)

// The restored cluster does not know of a promotion, and moves the volume to the node that was promoted.
func TestMoveToANodeFromAForgottenEpochBringsTheData(t *testing.T) {
	withStandby(t, false, func(r *rig, a, b *node) {
		a.Release("old")
		r.place("b", localvolume.Placement{Epoch: 1, Term: 2})
		r.must(nil, b.activate())
		r.write("b", "forgotten")
		r.place("a", localvolume.Placement{Move: &localvolume.Move{To: "b", Stopping: true}})
		r.write("a", "current")
		time.Sleep(time.Second)
		r.must(nil, a.seal("b"))
		r.place("b", localvolume.Placement{Epoch: 1, Former: []localvolume.Former{{Node: "a"}}})
		r.must(nil, a.retire())
		r.expect("b", replica.Live, "current")
		if !slices.Contains(b.Aside(), "data forgotten") {
			r.t.Errorf("the target kept only %v", b.Aside())
		}
	})
}
