package snapshot_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/internal/linux/cgroup"
	"github.com/musterhq/muster/internal/model/localvolume"
)

func TestSnapshotsAndClones(t *testing.T) { testSnapshotsAndClones(newRig(t, t.TempDir())) }

func testSnapshotsAndClones(r *rig) {
	r.write("a", "old")
	first, err := r.create("s", "a")
	r.must(err)
	r.write("a", "new")
	if again, err := r.create("s", "a"); err != nil || !again[0].GetTime().AsTime().Equal(first[0].GetTime().AsTime()) {
		r.Errorf("a repeated request returned %v, %v, want %v", again, err, first)
	}
	r.must(r.Fill(r.Context(), "clone", 0, localvolume.Source{Volume: "a"}))
	r.must(r.local.Delete("a"))
	r.must(r.Fill(r.Context(), "restored", 0, localvolume.Source{Snapshot: "s"}))
	if err := r.Fill(r.Context(), "clone", 0, localvolume.Source{Snapshot: "s"}); !errors.Is(err, directory.ErrHasData) {
		r.Errorf("filling a volume with data: %v", err)
	}
	r.expect(r.local.Path("clone"), "new")
	r.expect(r.local.Path("restored"), "old")
	r.awaited = true
	if err := r.delete("s"); status.Code(err) != codes.FailedPrecondition {
		r.Errorf("deleting a snapshot that a volume waits for: %v", err)
	}
	r.awaited = false
	r.must(errors.Join(r.delete("s"), r.delete("s")))
	if err := r.Fill(r.Context(), "late", 0, localvolume.Source{Snapshot: "s"}); err == nil {
		r.Error("a deleted snapshot filled a volume")
	}
	if volumes, _ := r.local.Volumes(); strings.Join(volumes, " ") != "clone restored" {
		r.Errorf("the volumes are %q", volumes)
	}
	r.expectNoCopies()
}

func TestRejectedRequestsCreateNothing(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.write("a", "x")
	_, err := r.create("taken", "a")
	r.must(err)
	for request, want := range map[string]codes.Code{
		"s a t missing": codes.NotFound, "s a taken b": codes.AlreadyExists, "s a s a": codes.InvalidArgument,
		"../a a": codes.InvalidArgument, "s .snapshots": codes.InvalidArgument,
	} {
		if _, err := r.create(strings.Fields(request)...); status.Code(err) != want {
			t.Errorf("%s: got %v, want %v", request, err, want)
		}
	}
	r.usable = new(int64(-1 << 30))
	if _, err := r.create("s", "a"); status.Code(err) != codes.ResourceExhausted || r.Problem() == nil {
		t.Errorf("on a full disk: %v; the problem is %v", err, r.Problem())
	}
	all, _ := os.ReadDir(r.local.Path(snapshot.Dir))
	if listed, err := (snapshot.Service{Manager: r.Manager}).ListSnapshots(t.Context(), nil); len(all) != 1 || strings.Join(listed.GetHandles(), " ") != "taken" {
		t.Errorf("the snapshots are %v, and listed as %v, %v", all, listed, err)
	}
	r.expectNoCopies()
}

func TestAGroupKeepsItsInstantAfterACrash(t *testing.T) {
	dir := t.TempDir()
	r := newRig(t, dir)
	r.write("a", "old")
	r.write("b", "old")
	_, err := r.create("sa", "a", "sb", "b")
	r.must(err)
	// The agent died after it had moved only one snapshot out of the batch.
	batch := filepath.Join(r.local.Path(snapshot.Dir), ".ready-1")
	r.must(errors.Join(os.Mkdir(batch, 0o700), os.Rename(filepath.Join(batch, "..", "sb"), filepath.Join(batch, "sb"))))
	r.write("b", "new")
	r = newRig(t, dir)
	_, err = r.create("sa", "a", "sb", "b")
	r.must(err)
	r.expect(filepath.Join(r.local.Path(snapshot.Dir), "sb", "data"), "old")
}

func TestAHeldCaptureStaysUnchanged(t *testing.T) {
	dir := t.TempDir()
	r := newRig(t, dir)
	r.write("a", "one")
	first, release := r.capture("a")
	r.write("a", "two")
	second, releaseSecond := r.capture("a")
	r.must(r.Release())
	r.expect(first[0].Dir, "one")
	r.expect(second[0].Dir, "two")
	release()
	releaseSecond()
	r.must(r.Release())
	r.expectNoCopies()

	r.capture("a")
	r.must(newRig(t, dir).local.FinishDeletions())
	if left, _ := os.ReadDir(r.local.Dir); len(left) != 1 {
		t.Errorf("after a restart, the volumes directory has %v", left)
	}
}

func TestAnUnusedVolumeNeedsNoSpace(t *testing.T) {
	r := newRig(t, t.TempDir())
	r.write("a", strings.Repeat("x", 1<<20))
	if r.Method() != snapshot.Copy {
		r = newRig(t, memoryDir(t))
		r.write("a", strings.Repeat("x", 1<<20))
	}
	r.usable, r.pod = new(int64(0)), &cgroup.Freezer{}
	if _, _, err := r.Capture(t.Context(), []string{"a"}); !errors.Is(err, snapshot.ErrNoSpace) || r.Problem() == nil {
		t.Fatalf("with a pod: %v; the problem is %v", err, r.Problem())
	}
	r.pod = nil
	trees, release := r.capture("a")
	r.must(errors.Join(trees[0].Verify(t.Context()), r.Problem()))
	r.expectNoCopies()
	if !r.Unchanged(t.Context(), trees[0]) {
		t.Error("an idle volume counts as changed")
	}
	changed := strings.Repeat("y", 1<<20)
	r.write("a", changed)
	if trees[0].Verify(t.Context()) == nil || r.Unchanged(t.Context(), trees[0]) {
		t.Error("a write during the capture was not detected")
	}
	release()
	if r.read(r.local.Path("a")) != changed {
		t.Error("releasing the capture changed the volume")
	}
}

// memoryDir returns a directory without reflinks.
func memoryDir(t *testing.T) string {
	t.Setenv("TMPDIR", "/dev/shm")
	dir, err := os.MkdirTemp("", "volumes")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func TestSnapshotEndsAtItsTimeLimit(t *testing.T) {
	for stall, fails := range map[time.Duration]bool{12*time.Hour - time.Second: false, 12*time.Hour + time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			end := time.Now().Add(stall)
			r := newRig(t, t.TempDir(), func(c *snapshot.Config) {
				c.Users = func(string) ([]string, bool) { time.Sleep(time.Until(end)); return nil, true }
			})
			r.write("a", "data")
			_, err := r.create("s", "a")
			if (err != nil) != fails || (fails && !strings.Contains(err.Error(), "time limit of 12h")) {
				t.Errorf("after %v: %v", stall, err)
			}
			listed, err := snapshot.Service{Manager: r.Manager}.ListSnapshots(t.Context(), nil)
			if err != nil || (len(listed.GetHandles()) == 0) != fails {
				t.Errorf("after %v, the snapshots are %v, %v", stall, listed, err)
			}
			r.expectNoCopies()
		})
	}
}
