package space_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/safedir"
)

const (
	unit     = 16 << 10
	capacity = 400 * unit
)

// rig is a disk of 400 units, whose cache is the directory .cache.
type rig struct {
	*testing.T
	*space.Keeper
	local directory.Driver
}

// newRig takes the volumes' sizes in units.
func newRig(t *testing.T, sizes map[string]int64) *rig {
	r := &rig{T: t, local: directory.Driver{Dir: t.TempDir()}}
	grants := map[string]int64{}
	for handle, size := range sizes {
		grants[handle] = size * unit
	}
	r.Keeper = space.New(space.Config{
		Local: r.local, Grants: func() (map[string]int64, bool) { return grants, sizes != nil },
		Disk: func(string) (runtime.Disk, error) { return r.disk(), nil },
	})
	r.SetCache(r)
	return r
}

func (r *rig) disk() runtime.Disk {
	used, _ := safedir.Usage(r.local.Dir)
	return runtime.Disk{Capacity: capacity, Available: capacity - used.Bytes}
}

func (r *rig) Size() int64 {
	used, _ := safedir.Usage(r.local.Path(".cache"))
	return used.Bytes
}

func (r *rig) Release() error { return os.RemoveAll(r.local.Path(".cache")) }

func (r *rig) write(dir string, units int) {
	r.Helper()
	path := filepath.Join(r.local.Path(dir), "file")
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, make([]byte, units*unit), 0o600)); err != nil {
		r.Fatal(err)
	}
}

func TestWhoMayUseGrantedSpace(t *testing.T) {
	for name, test := range map[string]struct {
		kind  space.Kind
		sizes map[string]int64
		units int
		fits  bool
	}{
		"a capture borrows":                     {space.Capture, map[string]int64{"a": 390}, 160, true},
		"a snapshot does not":                   {space.Snapshot, map[string]int64{"a": 300}, 160, false},
		"a snapshot uses the rest":              {space.Snapshot, map[string]int64{"a": 300}, 90, true},
		"a volume without a directory counts":   {space.Snapshot, map[string]int64{"a": 200, "b": 150}, 90, false},
		"an oversized volume is owed nothing":   {space.Snapshot, map[string]int64{"a": 10, "b": 100}, 130, true},
		"and makes nothing free":                {space.Snapshot, map[string]int64{"a": 10, "b": 100}, 150, false},
		"huge requests do not overflow":         {space.Snapshot, map[string]int64{"a": 1 << 48, "b": 1 << 48}, 1, false},
		"a volume uses its own grant":           {space.Volume, map[string]int64{"a": 200, "new": 190}, 190, true},
		"but not that of others":                {space.Volume, map[string]int64{"a": 300, "new": 50}, 150, false},
		"a restore works when overcommitted":    {space.Volume, map[string]int64{"a": 390, "new": 200}, 200, true},
		"a first copy overcommits nothing":      {space.Copy, map[string]int64{"a": 300}, 150, false},
		"a first copy works when overcommitted": {space.Copy, map[string]int64{"a": 900}, 150, true},
	} {
		for _, announced := range []int{0, test.units} {
			r := newRig(t, test.sizes)
			r.write("a", 160)
			r.write(".cache", 20)
			request := space.Request{Kind: test.kind, Handle: "new", Bytes: int64(announced) * unit}
			err := r.Write(t.Context(), request, func(context.Context) error { r.write(".new", test.units); return nil })
			if (err == nil) != test.fits || (err != nil && !errors.Is(err, space.ErrNoSpace)) {
				t.Errorf("%s, with %d units announced: %v", name, announced, err)
			}
		}
	}
}

func TestABorrowerMakesWayForAVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, map[string]int64{"a": 300})
		r.write("a", 160)
		r.write(".cache", 50)
		lease, err := r.Begin(t.Context(), space.Request{Kind: space.Capture, Bytes: 160 * unit, Paths: []string{r.local.Path(".copy")}})
		if err != nil {
			t.Fatal(err)
		}
		r.write(".copy", 160)
		reader, err := os.Open(r.local.Path(".copy/file"))
		if err != nil {
			t.Fatal(err)
		}
		defer reader.Close()

		r.write("a", 180)
		time.Sleep(time.Second)
		if err := lease.Err(); err != nil || r.Size() > 0 {
			t.Errorf("the cache, which goes first, has %d bytes; the lease: %v", r.Size(), err)
		}
		r.write("a", 230)
		time.Sleep(time.Second)
		if left, _ := io.ReadAll(reader); !errors.Is(lease.End(), space.ErrNoSpace) || len(left) > 0 {
			t.Errorf("the open copy has %d bytes; the lease: %v", len(left), lease.Err())
		}
	})
}

func TestAStalledUploadLeavesGrantedSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, map[string]int64{"a": 300, "new": 10})
		err := r.Resume(t.Context(), "new", 0, func(ctx context.Context, dir string) error {
			r.write(filepath.Base(dir), 150)
			<-ctx.Done()
			return ctx.Err()
		})
		if left, _ := os.ReadDir(r.local.Dir); !errors.Is(err, space.ErrNoSpace) || len(left) > 0 {
			t.Errorf("got %v, and the disk has %v", err, left)
		}
	})
}

func TestTheCacheUsesOnlySpareSpace(t *testing.T) {
	for units, want := range map[int]bool{90: true, 160: false} {
		r := newRig(t, map[string]int64{"a": 300})
		r.write("a", 160)
		r.write(".cache", units)
		if got := r.MayCache(t.Context()); got != want {
			t.Errorf("MayCache is %v for %d units", got, units)
		}
		if got := r.Withheld(t.Context(), r.disk()); got != -r.Size() {
			t.Errorf("%d bytes are withheld from new volumes, with a cache of %d", got, r.Size())
		}
	}
}

func TestUnknownGrantsAreNotZero(t *testing.T) {
	r := newRig(t, nil)
	if _, err := r.Begin(t.Context(), space.Request{Kind: space.Snapshot}); !errors.Is(err, space.ErrStarting) || r.MayCache(t.Context()) {
		t.Errorf("a snapshot got %v, and MayCache is %v", err, r.MayCache(t.Context()))
	}
}

func TestErrorsSayWhatToDo(t *testing.T) {
	r := newRig(t, map[string]int64{"a": 320})
	_, err := r.Begin(t.Context(), space.Request{Kind: space.Snapshot, Bytes: 3 << 20})
	for _, want := range []string{"at least 2Mi more", "needs 3Mi", "keeps 5Mi for its volumes", "Free or add disk space"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v lacks %q", err, want)
		}
	}
	err = r.Write(t.Context(), space.Request{Kind: space.Volume}, func(context.Context) error { return unix.EDQUOT })
	if !errors.Is(err, space.ErrNoSpace) || !strings.Contains(err.Error(), "increase the PVC's request") {
		t.Errorf("beyond the quota: %v", err)
	}
}

func TestAStandbyCostsNoVolumeItsSpace(t *testing.T) {
	for name, test := range map[string]struct {
		kind            space.Kind
		volume, standby int64
		fits            bool
	}{
		"all grants fit":              {space.Journal, 300, 90, true},
		"only the volume fits":        {space.Journal, 300, 200, false},
		"not even the volume fits":    {space.Journal, 900, 200, true},
		"the volume leaves the space": {space.Journal, 200, 900, true},
		"a snapshot in spare space":   {space.Snapshot, 200, 900, true},
		"a restore in granted space":  {space.Volume, 300, 900, false},
	} {
		r := newRig(t, nil)
		r.Keeper = space.New(space.Config{
			Local: r.local, Disk: func(string) (runtime.Disk, error) { return r.disk(), nil },
			Grants: func() (map[string]int64, bool) { return map[string]int64{"a": test.volume * unit}, true },
			Copies: func() []space.Grant {
				return []space.Grant{{Handle: "b", Dir: r.local.Path(".b"), Size: test.standby * unit}}
			},
		})
		request := space.Request{Kind: test.kind, Handle: "new", Bytes: 150 * unit}
		err := r.Write(t.Context(), request, func(context.Context) error { return nil })
		if (err == nil) != test.fits {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSnapshotsOnALargeOvercommittedDisk(t *testing.T) {
	const gi = 1 << 30
	for name, test := range map[string]struct {
		sizes map[string]int64
		bytes int64
		fits  bool
	}{
		"a small snapshot":          {map[string]int64{"a": 8 * gi, "b": 8 * gi, "c": 8 * gi, "d": 8 * gi}, gi, true},
		"10 GiB stay free":          {map[string]int64{"a": 8 * gi, "b": 8 * gi, "c": 8 * gi, "d": 8 * gi}, 21 * gi, false},
		"any one volume can grow":   {map[string]int64{"a": 25 * gi, "b": 25 * gi}, 6 * gi, false},
		"grants that fit stay free": {map[string]int64{"a": 14 * gi, "b": 14 * gi}, 3 * gi, false},
	} {
		keeper := space.New(space.Config{
			Local: directory.Driver{Dir: t.TempDir()}, Grants: func() (map[string]int64, bool) { return test.sizes, true },
			Disk: func(string) (runtime.Disk, error) { return runtime.Disk{Capacity: 40 * gi, Available: 30 * gi}, nil },
		})
		err := keeper.Write(t.Context(), space.Request{Kind: space.Snapshot, Bytes: test.bytes}, func(context.Context) error { return nil })
		if (err == nil) != test.fits {
			t.Errorf("%s: %v", name, err)
		}
	}
}
