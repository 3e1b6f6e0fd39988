//go:build root

package snapshot_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/space"
)

// store writes a file of a volume in place, durably.
func (r *rig) store(volume, name string, mebibytes int) {
	r.Helper()
	f, err := os.OpenFile(filepath.Join(r.local.Path(volume), name), os.O_WRONLY|os.O_CREATE, 0o600)
	r.must(err)
	defer f.Close()
	block := slices.Repeat([]byte{1}, 1<<20)
	for range mebibytes {
		_, err := f.Write(block)
		r.must(err)
	}
	r.must(f.Sync())
}

func TestBtrfsCountsWritesThatAreNotSynced(t *testing.T) {
	r := newRig(t, mountDisk(t, "btrfs", "400M"))
	r.write("a", "")
	lease, err := r.Space().Begin(t.Context(), space.Request{Kind: space.Journal})
	r.must(err)
	defer func() { _ = lease.End() }()
	before, err := lease.Ensure(0)
	r.must(err)
	r.must(os.WriteFile(filepath.Join(r.local.Path("a"), "data"), make([]byte, 32<<20), 0o600))
	if after, _ := lease.Ensure(0); before-after < 30<<20 {
		t.Errorf("%d bytes were free before the write, and %d after it", before, after)
	}
}

func TestAVolumeKeepsItsSpace(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs", "btrfs"} {
		t.Run(kind, func(t *testing.T) {
			r := newRig(t, mountDisk(t, kind, "400M"))
			r.write("a", "")
			r.store("a", "data", 100)
			disk, err := runtime.DiskOf(r.local.Dir)
			r.must(err)
			free := int(disk.Available >> 20)

			// Even shared blocks need space, once the volume overwrites them.
			r.grants = map[string]int64{"a": int64(100+free-50) << 20}
			if _, err := r.create("s", "a"); status.Code(err) != codes.ResourceExhausted {
				t.Errorf("a snapshot in granted space: %v", err)
			}
			_, release := r.capture("a")
			release()
			r.expectNoCopies()

			r.grants = map[string]int64{"a": int64(100+free-130) << 20}
			_, release = r.capture("a")
			release()
			_, err = r.create("s", "a")
			r.must(err)
			r.store("a", "data", 100+free-130)
		})
	}
}
