package snapshot_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/cgroup"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/testing/poll"
)

const unit = 16 << 10

// smallDisk returns a node with a disk of 400 units without reflinks, and the size of its volume a in units.
func smallDisk(t *testing.T) (*rig, *atomic.Int64) {
	size := new(atomic.Int64)
	return newRig(t, memoryDir(t), func(c *snapshot.Config) {
		c.Space = space.New(space.Config{
			Local: c.Local, Grants: func() (map[string]int64, bool) { return map[string]int64{"a": size.Load() * unit}, true },
			Disk: func(dir string) (runtime.Disk, error) {
				used, _ := safedir.Usage(dir)
				return runtime.Disk{Capacity: 400 * unit, Available: 400*unit - used.Bytes}, nil
			},
		})
	}), size
}

func (r *rig) fill(volume string, units int) { r.write(volume, strings.Repeat("x", units*unit)) }

func TestAShadowDoesNotStayInGrantedSpace(t *testing.T) {
	r, size := smallDisk(t)
	size.Store(300)
	r.fill("a", 160)
	_, release := r.capture("a")
	release()
	r.expectNoCopies()
	if _, err := r.create("s", "a"); err == nil {
		t.Error("a snapshot took granted space")
	}
	r.expectNoCopies()
}

func TestAnIdleVolumeNeedsNoShadow(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.write("a", "one")
	var tree snapshot.Tree
	poll.True(t, "the idle volume counts as unchanged", func() bool {
		trees, release := r.capture("a")
		release()
		r.must(r.Release())
		tree = trees[0]
		return r.Unchanged(t.Context(), tree)
	})
	r.write("a", "other")
	if r.Unchanged(t.Context(), tree) {
		t.Error("a write went unnoticed")
	}
	trees, release := r.capture("a")
	defer release()
	r.expect(trees[0].Dir, "other")
}

func TestAShadowMakesWayForAnExpansion(t *testing.T) {
	r, size := smallDisk(t)
	r.fill("a", 160)
	_, release := r.capture("a")
	release()
	if r.Size() < 160*unit {
		t.Fatalf("the shadows have %d bytes", r.Size())
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- r.Run(ctx) }()
	size.Store(300)
	r.Changed()
	poll.True(t, "the shadow is deleted", func() bool { return r.Size() == 0 })
	cancel()
	<-done
	r.expectNoCopies()
}

func TestACaptureMakesWayWhileItIsRead(t *testing.T) {
	r, _ := smallDisk(t)
	r.fill("a", 160)
	trees, release := r.capture("a")
	r.fill("a", 230)
	poll.True(t, "the capture is invalid", func() bool { return errors.Is(trees[0].Verify(t.Context()), snapshot.ErrNoSpace) })
	release()
	if r.Problem() == nil {
		t.Error("no problem is reported")
	}
	r.expectNoCopies()
}

func TestALargeVolumeDoesNotStopOtherCaptures(t *testing.T) {
	r, _ := smallDisk(t)
	r.fill("large", 150)
	r.fill("small", 60)
	for _, volume := range []string{"large", "small"} {
		trees, release := r.capture(volume)
		if trees[0].Dir == r.local.Path(volume) {
			t.Errorf("volume %s was not copied", volume)
		}
		release()
	}
	r.fill("large", 250)
	r.pod = &cgroup.Freezer{}
	if _, _, err := r.Capture(t.Context(), []string{"large"}); !errors.Is(err, snapshot.ErrNoSpace) {
		t.Errorf("got %v", err)
	}
	r.pod = nil
	_, release := r.capture("small")
	release()
}

func TestAShadowMayBeDeletedByHand(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.write("a", "one")
	poll.True(t, "the idle volume counts as unchanged", func() bool {
		trees, release := r.capture("a")
		release()
		return r.Unchanged(t.Context(), trees[0])
	})
	r.must(os.RemoveAll(r.local.Path(".captures")))
	trees, release := r.capture("a")
	defer release()
	r.expect(trees[0].Dir, "one")
}
