package replica_test

import (
	"context"
	"io"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/internal/model/localvolume"
)

func withOptionalStandby(t *testing.T, test func(r *rig, a, b *node)) {
	t.Helper()
	withStandby(t, false, func(r *rig, a, b *node) {
		r.place("a", localvolume.Placement{Standby: "b", Term: 1, Optional: true})
		time.Sleep(2 * time.Minute)
		test(r, a, b)
	})
}

// capturesInAnHour counts the captures of volumes that change every second.
func (r *rig) capturesInAnHour() int {
	steps := r.nodes["a"].stepsDuring(func() {
		for i := range 3600 {
			r.write("a", strconv.Itoa(i))
			time.Sleep(time.Second)
		}
	})
	return len(slices.DeleteFunc(steps, func(step string) bool { return step != "capture" }))
}

func (r *rig) conditionOf(name string) (c corev1.PersistentVolumeClaimCondition) {
	r.locked(func() { c = r.reported[name] })
	return c
}

func TestCostlyUpdatesLengthenOnlyAnOptionalInterval(t *testing.T) {
	for name, test := range map[string]struct {
		optional       bool
		pause, capture time.Duration
		min, max       int
		announced      time.Duration
	}{
		"cheap":           {true, 100 * time.Millisecond, time.Second, 59, 61, 0},
		"a long pause":    {true, 1500 * time.Millisecond, time.Second, 11, 13, 6 * time.Minute},
		"a long capture":  {true, 0, time.Minute, 5, 7, 11 * time.Minute},
		"requested, slow": {false, 1500 * time.Millisecond, time.Second, 59, 61, 0},
	} {
		withOptionalStandby(t, func(r *rig, a, _ *node) {
			r.place("a", localvolume.Placement{Standby: "b", Term: 1, Optional: test.optional})
			a.SetPause(test.pause)
			r.locked(func() { a.captureTime = test.capture })
			if got := r.capturesInAnHour(); got < test.min || got > test.max {
				r.t.Errorf("%s: %d captures in an hour, want %d to %d", name, got, test.min, test.max)
			}
			for _, pv := range r.list() {
				if got := localvolume.LengthenedInterval(pv.Annotations); got != test.announced {
					r.t.Errorf("%s: %s announces %v, want %v", name, pv.Name, got, test.announced)
				}
			}
			time.Sleep(30 * time.Minute)
			if got := localvolume.LengthenedInterval(r.list()[0].Annotations); got != 0 {
				r.t.Errorf("%s: an idle volume announces %v", name, got)
			}
		})
	}
}

func TestFailingOptionalStandbyBacksOffUntilAMoveNeedsIt(t *testing.T) {
	withOptionalStandby(t, func(r *rig, _, b *node) {
		b.Fill(true)
		if got := r.capturesInAnHour(); got > 7 {
			r.t.Errorf("%d captures failed in an hour", got)
		}
		if c := r.conditionOf("data"); c.Status != corev1.ConditionTrue || c.Reason != localvolume.ReasonYielding {
			r.t.Errorf("a copy without space for its journal reports %v", c)
		}
		b.Fill(false)
		r.write("a", "last")
		r.place("a", localvolume.Placement{Standby: "b", Term: 1, Optional: true, Move: &localvolume.Move{To: "b"}})
		time.Sleep(time.Second)
		r.expect("b", replica.Copy, "last")
	})
}

func TestOptionalCopyIsOfferedButKept(t *testing.T) {
	withOptionalStandby(t, func(r *rig, _, b *node) {
		b.NeedSpace("wal")
		time.Sleep(11 * time.Second)
		if c := r.conditionOf("wal"); c.Status != corev1.ConditionTrue || c.Reason != localvolume.ReasonYielding || time.Since(c.LastProbeTime.Time) > 2*time.Minute {
			r.t.Errorf("the surplus copy reports %v", c)
		}
		r.write("a", "2")
		time.Sleep(time.Hour)
		r.expect("b", replica.Copy, "2")
		if r.conditionOf("wal").Reason != localvolume.ReasonYielding || r.conditionOf("data").Reason == localvolume.ReasonYielding {
			r.t.Errorf("after updates, the copies report %v and %v", r.conditionOf("wal"), r.conditionOf("data"))
		}
		b.NeedSpace()
		time.Sleep(11 * time.Second)
		if c := r.conditionOf("wal"); c.Reason == localvolume.ReasonYielding {
			r.t.Errorf("with enough space, the copy reports %v", c)
		}
	})
}

func TestRequestedCopyIsNeverOffered(t *testing.T) {
	withOptionalStandby(t, func(r *rig, _, b *node) {
		r.place("a", localvolume.Placement{Standby: "b", Term: 1})
		time.Sleep(2 * time.Minute)
		b.NeedSpace("wal")
		time.Sleep(time.Minute)
		if c := r.conditionOf("wal"); c.Reason == localvolume.ReasonYielding {
			r.t.Errorf("the copy reports %v", c)
		}
	})
}

func TestIdleOptionalStandbyReportsRarelyButIsNeverStale(t *testing.T) {
	withOptionalStandby(t, func(r *rig, _, _ *node) {
		reported := map[time.Time]bool{}
		for range 360 {
			time.Sleep(10 * time.Second)
			at := r.conditionOf("data").LastProbeTime.Time
			reported[at] = true
			if age := time.Since(at); age > localvolume.StaleAfter(nil)-time.Minute {
				r.t.Fatalf("the report is %v old", age)
			}
		}
		if len(reported) > 21 {
			r.t.Errorf("%d reports in an hour", len(reported))
		}
		r.write("a", "2")
		written := time.Now()
		time.Sleep(61 * time.Second)
		if at := r.conditionOf("data").LastProbeTime.Time; at.Before(written) {
			r.t.Errorf("a minute after a write, the report is %v old", time.Since(at))
		}
	})
}

func TestOptionalStandbyLeavesASlowLinkIdleHalfOfTheTime(t *testing.T) {
	withOptionalStandby(t, func(r *rig, _, b *node) {
		r.locked(func() { b.journalTime = 90 * time.Second }) // for each of two volumes
		if got := r.capturesInAnHour(); got < 9 || got > 11 {
			r.t.Errorf("%d transfers of 3 minutes in an hour", got)
		}
	})
}

func TestCopyThatBecomesOptionalOnAFullDiskIsOffered(t *testing.T) {
	withStandby(t, false, func(r *rig, _, b *node) {
		time.Sleep(2 * time.Minute)
		b.Fill(true)
		r.place("a", localvolume.Placement{Standby: "b", Term: 1, Optional: true})
		time.Sleep(2 * time.Minute)
		if c := r.conditionOf("data"); c.Reason != localvolume.ReasonYielding {
			r.t.Errorf("the copy reports %v", c)
		}
	})
}

func TestVolumeThatLeavesAFullNodeDoesNotStayThereAsItsStandby(t *testing.T) {
	withOptionalStandby(t, func(r *rig, a, _ *node) {
		a.Fill(true)
		a.Release("old")
		r.place("a", localvolume.Placement{Standby: "b", Term: 1, Optional: true, Move: &localvolume.Move{To: "b", Stopping: true}})
		r.must(nil, a.seal("b"))
		r.place("b", localvolume.Placement{Epoch: 1, Standby: "a", Term: 2, Optional: true, Former: []localvolume.Former{{Node: "a"}}})
		r.must(nil, a.retire())
		r.place("b", localvolume.Placement{Epoch: 1, Standby: "a", Term: 2, Optional: true})
		time.Sleep(time.Minute)
		if c := r.conditionOf("data"); c.Status != corev1.ConditionFalse || c.Reason != localvolume.ReasonYielding {
			r.t.Errorf("the former primary reports %v", c)
		}
	})
}

func TestCopyOfADeletedVolumeGivesWayImmediately(t *testing.T) {
	withOptionalStandby(t, func(r *rig, _, b *node) {
		r.locked(func() { delete(r.volumes, "wal") })
		b.NeedSpace("wal")
		time.Sleep(11 * time.Second)
		if _, exists := b.Read("wal", replica.Copy); exists || len(b.Aside()) > 0 {
			r.t.Errorf("the copy remains, or was set aside: %q", b.Aside())
		}
		r.expect("b", replica.Copy, "1")
	})
}

func (d hangingDisk) Receive(ctx context.Context, v replica.Volume, first bool, peer io.ReadWriter) error {
	var fits bool
	d.node.rig.locked(func() { fits = v.Handle != d.node.tooLarge })
	if !fits {
		return replica.ErrFull
	}
	return d.Disk.Receive(ctx, v, first, peer)
}

func TestGroupThatDoesNotFitLeavesNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, "data", "wal")
		r.locked(func() { r.nodes["b"].tooLarge = "wal" })
		r.place("a", localvolume.Placement{Standby: "b", Term: 1, Optional: true})
		time.Sleep(10 * time.Second)
		if c := r.conditionOf("wal"); c.Reason != localvolume.ReasonDiskFull {
			t.Errorf("the copy reports %v", c)
		}
		r.expect("b", replica.Copy, "")
	})
}
