package disk_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/agent/volume/replica/disk"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// atRest captures a directory that nothing writes to.
type atRest string

func (dir atRest) CaptureChanges(context.Context, []string, bool) ([]snapshot.Tree, func(), error) {
	return []snapshot.Tree{{Dir: string(dir)}}, func() {}, nil
}

func (atRest) Unchanged(context.Context, snapshot.Tree) bool { return false }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expect(t *testing.T, dir, want string) {
	t.Helper()
	if got, err := os.ReadFile(filepath.Join(dir, "file")); string(got) != want {
		t.Fatalf("%s has %.20q, want %q: %v", dir, got, want, err)
	}
}

// newDisk returns a disk of free bytes, and volumes with these sizes.
func newDisk(t *testing.T, source string, free int64, grants map[string]int64) disk.Disk {
	local := directory.Driver{Dir: filepath.Join(t.TempDir(), "volumes")}
	return disk.Disk{Local: local, Snapshots: atRest(source), Space: space.New(space.Config{
		Local: local, Grants: func() (map[string]int64, bool) { return grants, true },
		Disk: func(dir string) (runtime.Disk, error) {
			used, _ := safedir.Usage(dir)
			return runtime.Disk{Capacity: free, Available: free - used.Bytes}, nil
		},
	})}
}

func transfer(t *testing.T, d disk.Disk, v replica.Volume, content string, first bool) error {
	must(t, os.WriteFile(filepath.Join(string(d.Snapshots.(atRest)), "file"), []byte(content), 0o600))
	capture, err := d.Capture(t.Context(), []string{v.Handle}, nil, false)
	must(t, err)
	near, far := net.Pipe()
	sent := make(chan error)
	go func() { sent <- capture.Send(t.Context(), 0, near) }()
	return errors.Join(d.Receive(t.Context(), v, first, far), far.Close(), <-sent)
}

func TestAFirstCopyLeavesGrantedSpace(t *testing.T) {
	v := replica.Volume{Handle: "pvc-1", Size: 1 << 20}
	d := newDisk(t, t.TempDir(), 2<<20, map[string]int64{"other": 2<<20 - 100<<10})
	if err := transfer(t, d, v, strings.Repeat("x", 1<<20), true); !errors.Is(err, replica.ErrFull) {
		t.Errorf("got %v", err)
	}
	if has, err := d.Has(v, replica.Copy); has || err != nil {
		t.Errorf("the partial copy remains: %v, %v", has, err)
	}
	must(t, transfer(t, d, v, "small", true))
	if grants := disk.Grants(d.Local); len(grants) != 1 || grants[0].Size != v.Size {
		t.Errorf("the copies were granted %v", grants)
	}
}

func TestOnlyACopyWithinItsSizeBorrowsGrantedSpace(t *testing.T) {
	const ki = 1 << 10
	for name, test := range map[string]struct {
		size, other int64
		fits        bool
	}{
		"oversized, in granted space":   {100 * ki, 7800 * ki, false},
		"oversized, in spare space":     {100 * ki, 6000 * ki, true},
		"oversized, when overcommitted": {100 * ki, 9000 * ki, true},
		"within its size":               {2000 * ki, 7800 * ki, true},
	} {
		d, v := newDisk(t, t.TempDir(), 8000*ki, map[string]int64{"other": test.other}), replica.Volume{Handle: "pvc-1", Size: test.size}
		must(t, transfer(t, d, v, "small", true))
		err := transfer(t, d, v, strings.Repeat("x", 1000*ki), false)
		if (err == nil) != test.fits || (err != nil && !errors.Is(err, replica.ErrFull)) {
			t.Errorf("%s: %v", name, err)
		}
		if !test.fits {
			must(t, d.Apply(v))
			expect(t, filepath.Join(d.Local.Dir, disk.CopiesDir, v.Handle, "data"), "small")
		}
	}
}

func TestCleanKeepsOnlyCommittedJournals(t *testing.T) {
	for want, committed := range map[string]bool{"one": false, "two": true} {
		d, v := newDisk(t, t.TempDir(), 1<<20, nil), replica.Volume{Handle: "pvc-1"}
		must(t, transfer(t, d, v, "one", true))
		must(t, transfer(t, d, v, "two", false))
		must(t, d.Save(map[string]replica.Record{v.Handle: {Copy: replica.CopyRecord{Journaled: committed}}}))
		must(t, errors.Join(d.Clean(), d.Apply(v)))
		expect(t, filepath.Join(d.Local.Dir, disk.CopiesDir, v.Handle, "data"), want)
	}
}

func TestLifeOfACopy(t *testing.T) {
	source, v := t.TempDir(), replica.Volume{Handle: "pvc-1", Size: 1 << 20}
	d := newDisk(t, source, 100<<10, nil)
	send := func(content string, first bool) error { return transfer(t, d, v, content, first) }
	copyDir := filepath.Join(d.Local.Dir, disk.CopiesDir, v.Handle, "data")
	must(t, send("one", true))
	must(t, send("never committed", false))
	must(t, send("two", false))
	expect(t, copyDir, "one")
	must(t, errors.Join(d.Apply(v), d.Apply(v)))
	if err := send(strings.Repeat("x", 1<<20), false); !errors.Is(err, replica.ErrFull) {
		t.Errorf("a transfer beyond the reserve returned %v", err)
	}
	if handles, err := d.Local.Volumes(); err != nil || len(handles) > 0 {
		t.Errorf("the copy is listed as a volume: %v, %v", handles, err)
	}

	must(t, os.CopyFS(d.Local.Path(v.Handle), os.DirFS(copyDir)))
	if _, err := d.Move(v, replica.Copy, replica.Live); err == nil {
		t.Fatal("the copy replaced data")
	}
	for _, move := range [][2]replica.Place{{replica.Live, replica.Aside}, {replica.Copy, replica.Live}, {replica.Live, replica.Copy}} {
		path, err := d.Move(v, move[0], move[1])
		must(t, err)
		again, err := d.Move(v, move[0], move[1])
		if again != "" || err != nil {
			t.Errorf("repeating move %v returned %q, %v", move, again, err)
		}
		expect(t, path, "two")
	}
}

func TestRecords(t *testing.T) {
	d := disk.Disk{Local: directory.Driver{Dir: filepath.Join(t.TempDir(), "volumes")}}
	_, err := d.Load()
	must(t, err)
	want := replica.Record{Name: "pv", Revoked: 3, Copy: replica.CopyRecord{Lineage: "l", Journaled: true}}
	must(t, d.Save(map[string]replica.Record{"h": want}))
	if got, err := d.Load(); err != nil || got["h"] != want {
		t.Errorf("loaded %v, %v", got, err)
	}
}
