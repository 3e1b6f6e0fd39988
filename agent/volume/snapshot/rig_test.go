package snapshot_test

import (
	"context"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/cgroup"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// rig is a node on which one pod has mounted all volumes.
type rig struct {
	testing.TB
	*snapshot.Manager
	local directory.Driver
	// pod is the pod's freezer, if it runs.
	pod     *cgroup.Freezer
	awaited bool
	// usable, if set, is the space above the eviction threshold.
	usable *int64
	// grants are the volumes' sizes.
	grants map[string]int64
}

func newRig(t testing.TB, dir string, options ...func(*snapshot.Config)) *rig {
	r := &rig{TB: t, local: directory.Driver{Dir: filepath.Join(dir, "volumes")}}
	cfg := snapshot.Config{
		Local: r.local, Settle: 10 * time.Millisecond, PauseLimit: time.Minute, Logger: slog.New(slog.DiscardHandler),
		Users:   func(string) ([]string, bool) { return []string{"pod"}, true },
		Awaited: func(string) (bool, bool) { return r.awaited, true },
		Freezer: func(context.Context, string) (cgroup.Freezer, error) {
			if r.pod == nil {
				return cgroup.Freezer{}, fs.ErrNotExist
			}
			return *r.pod, nil
		},
		Space: space.New(space.Config{Local: r.local, Reserve: r.reserve, Grants: func() (map[string]int64, bool) { return r.grants, true }}),
	}
	for _, option := range options {
		option(&cfg)
	}
	r.Manager = snapshot.New(cfg)
	return r
}

func (r *rig) reserve(_ context.Context, disk runtime.Disk) int64 {
	if r.usable == nil {
		return 0
	}
	return disk.Available - *r.usable
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// write sets the content of a volume's file, and creates the volume if necessary.
func (r *rig) write(volume, content string) {
	r.Helper()
	r.must(r.local.Stage(r.Context(), driver.Volume{Handle: volume}, ""))
	r.must(os.WriteFile(filepath.Join(r.local.Path(volume), "file"), []byte(content), 0o600))
}

func (r *rig) read(dir string) string {
	r.Helper()
	content, err := os.ReadFile(filepath.Join(dir, "file"))
	r.must(err)
	return string(content)
}

func (r *rig) expect(dir, want string) {
	r.Helper()
	if got := r.read(dir); got != want {
		r.Errorf("%s has %q, want %q", dir, got, want)
	}
}

func (r *rig) capture(volumes ...string) ([]snapshot.Tree, func()) {
	r.Helper()
	trees, release, err := r.Capture(r.Context(), volumes)
	r.must(err)
	return trees, release
}

// create takes snapshots, given as pairs of a handle and a volume.
func (r *rig) create(pairs ...string) ([]*volumev1.SnapshotInfo, error) {
	request := &volumev1.CreateSnapshotsRequest{}
	for i := 0; i < len(pairs); i += 2 {
		request.Snapshots = append(request.Snapshots, &volumev1.SnapshotSpec{Handle: pairs[i], Volume: pairs[i+1]})
	}
	response, err := snapshot.Service{Manager: r.Manager}.CreateSnapshots(r.Context(), request)
	return response.GetSnapshots(), err
}

func (r *rig) delete(handle string) error {
	_, err := snapshot.Service{Manager: r.Manager}.DeleteSnapshot(r.Context(), &volumev1.DeleteSnapshotRequest{Handle: handle})
	return err
}

func (r *rig) expectNoCopies() {
	r.Helper()
	if left, _ := os.ReadDir(r.local.Path(".captures")); len(left) > 0 {
		r.Errorf("temporary copies remain: %v", left)
	}
}
