package replica_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/internal/model/localvolume"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// runWithCopy runs a test with the volume x on node a, and its copy on node b.
func runWithCopy(t *testing.T, name string, test func(t *testing.T, r *rig, a, b *node)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, "x")
			r.place("a", localvolume.Placement{Standby: "b"})
			time.Sleep(time.Second)
			r.expect("b", replica.Copy, "1")
			test(t, r, r.nodes["a"], r.nodes["b"])
		})
	})
}

func (r *rig) loss() string { return localvolume.DataLost(r.list()[0]) }

func TestLostDataIsReportedAndNeverSent(t *testing.T) {
	for name, lose := range map[string]func(*node){
		"missing directory": func(a *node) { a.Lose("x", replica.Live) },
		"empty directory":   func(a *node) { a.Lose("x", replica.Live); a.Write("x", "") },
		"I/O errors":        func(a *node) { a.Break(true) },
		"no disk":           func(a *node) { a.Unplug() },
		"reinstalled":       func(a *node) { a.Unplug(); a.restart() },
		"reinstalled, with an empty directory": func(a *node) {
			a.Unplug()
			a.restart()
			time.Sleep(time.Second)
			a.Write("x", "")
		},
	} {
		runWithCopy(t, name, func(t *testing.T, r *rig, a, _ *node) {
			lose(a)
			time.Sleep(3 * time.Minute)
			r.expect("b", replica.Copy, "1")
			err := a.mount("pod")
			if r.loss() == "" || !errors.Is(err, driver.ErrLost) || !strings.Contains(err.Error(), "promote the standby on node b") {
				t.Errorf("the loss is %q, and the mount returned %v", r.loss(), err)
			}
			if a.activate() == nil || !errors.Is(a.agent().Intact("x"), driver.ErrLost) {
				t.Error("the node vouches for the data")
			}
		})
	}
}

func TestReturningDisk(t *testing.T) {
	runWithCopy(t, "in time", func(t *testing.T, r *rig, a, _ *node) {
		a.Unplug()
		time.Sleep(time.Minute)
		a.Replug()
		time.Sleep(15 * time.Second)
		if err := a.mount("pod"); err != nil || r.loss() != "" {
			t.Errorf("the loss is %q, and the mount returned %v", r.loss(), err)
		}
	})
	runWithCopy(t, "without its records, in an armed term", func(t *testing.T, r *rig, a, _ *node) {
		r.place("a", localvolume.Placement{Standby: "b", Term: 1, Armed: true})
		time.Sleep(time.Second)
		a.Unplug()
		a.restart()
		time.Sleep(time.Second)
		a.Replug()
		time.Sleep(15 * time.Second)
		r.must(nil, a.mount("pod"))
		if !localvolume.Disarmed(r.list()[0]) {
			t.Error("the primary may grant itself a second lease in the term")
		}
	})
	for name, restart := range map[string]func(*node){"too late": func(*node) {}, "too late, with a restart": (*node).restart} {
		runWithCopy(t, name, func(t *testing.T, r *rig, a, _ *node) {
			r.write("a", "2")
			a.Unplug()
			r.place("b", localvolume.Placement{Epoch: 1, Lost: []string{"a"}, Former: []localvolume.Former{{Node: "a", Diverged: true}}})
			r.must(nil, a.retire())
			r.place("b", localvolume.Placement{Epoch: 1, Lost: []string{"a"}})
			a.Replug()
			restart(a)
			time.Sleep(2 * time.Minute)
			r.expect("a", replica.Live, "")
			if !slices.Equal(a.Aside(), []string{"x 2"}) {
				t.Errorf("node a has set aside %q", a.Aside())
			}
		})
	}
}

func TestStandbyKeepsItsCopyOfOtherData(t *testing.T) {
	for name, change := range map[string]func(*rig, *node){
		"replaced directory": func(_ *rig, a *node) { a.Lose("x", replica.Live); a.Write("x", "older") },
		"emptied again and again": func(_ *rig, a *node) {
			for _, content := range []string{"", "more", ""} {
				a.Write("x", content)
				time.Sleep(2 * time.Minute)
			}
		},
	} {
		runWithCopy(t, name, func(t *testing.T, r *rig, a, b *node) {
			change(r, a)
			time.Sleep(2 * time.Minute)
			if !slices.Equal(b.Aside(), []string{"x 1"}) || r.loss() != "" {
				t.Errorf("node b has set aside %q, and the loss is %q", b.Aside(), r.loss())
			}
		})
	}
}

func TestStandbyWithoutItsCopySaysSo(t *testing.T) {
	for name, lose := range map[string]func(*node){
		"missing directory": func(b *node) { b.Lose("x", replica.Copy) },
		"I/O errors":        func(b *node) { b.Break(true) },
		"restart":           func(b *node) { b.Break(true); b.restart(); time.Sleep(time.Minute) },
	} {
		runWithCopy(t, name, func(t *testing.T, r *rig, _, b *node) {
			lose(b)
			time.Sleep(15 * time.Second)
			response, err := b.agent().Status(t.Context(), &volumev1.ReplicaServiceStatusRequest{Volumes: r.refs()})
			r.must(nil, err)
			r.locked(func() {
				if response.GetVolumes()[0].GetComplete() || !r.probed["x"].IsZero() {
					t.Errorf("the standby reports %v, and a copy as of %v", response, r.probed["x"])
				}
			})
		})
	}
}

func TestAnOlderCopyThatReturnsIsUpdated(t *testing.T) {
	runWithCopy(t, "idle volume", func(t *testing.T, r *rig, _, b *node) {
		b.Unplug()
		r.write("a", "2")
		time.Sleep(3 * time.Minute)
		r.expect("b", replica.Copy, "2")
		b.Replug()
		time.Sleep(3 * time.Minute)
		r.expect("b", replica.Copy, "2")
	})
}

func TestAnEmptyVolumeMayGetAnotherDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, "x")
		a := r.nodes["a"]
		a.Write("x", "")
		r.place("a", localvolume.Placement{Standby: "b"})
		time.Sleep(time.Minute)
		a.Lose("x", replica.Live)
		a.Write("x", "")
		time.Sleep(time.Minute)
		if err := a.mount("pod"); err != nil || r.loss() != "" {
			t.Errorf("the loss is %q, and the mount returned %v", r.loss(), err)
		}
	})
}

// hangingDisk is a disk whose inspections block until its tests have failed.
type hangingDisk struct {
	replica.Disk
	node *node
}

func (d hangingDisk) Inspect(v replica.Volume, at replica.Place) (replica.Directory, error) {
	if err := d.node.diskFailure(); err != nil {
		return replica.Directory{}, err
	}
	var hang chan struct{}
	d.node.rig.locked(func() { hang = d.node.hang })
	if hang != nil {
		<-hang
	}
	return d.Disk.Inspect(v, at)
}

func (n *node) diskFailure() (err error) {
	n.rig.locked(func() { err = n.diskErr })
	return err
}

func TestHungDiskIsReportedUntilItRecovers(t *testing.T) {
	runWithCopy(t, "with a blocked inspection", func(t *testing.T, r *rig, a, _ *node) {
		r.locked(func() { a.hang = make(chan struct{}) })
		time.Sleep(35 * time.Second)
		r.locked(func() { a.diskErr = replica.ErrDiskFailed })
		a.agent().DiskChanged()
		time.Sleep(time.Second)
		if r.loss() == "" {
			t.Error("the loss is not reported")
		}
		r.locked(func() {
			a.diskErr = nil
			close(a.hang)
		})
		a.agent().DiskChanged()
		time.Sleep(time.Second)
		if err := a.mount("pod"); err != nil || r.loss() != "" {
			t.Errorf("the loss is %q, and the mount returned %v", r.loss(), err)
		}
	})
}
