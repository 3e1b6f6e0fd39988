package trash_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/agent/volume/trash"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

// The disk's eviction threshold is 2 MiB, so the trash gives way at 4.2 MiB. Each volume has 1 MiB.
const mib, capacity, reserve, day = 1 << 20, 20 * mib, 2 * mib, 24 * time.Hour

type node struct {
	*testing.T
	*trash.Trash
	local  directory.Driver
	keeper *space.Keeper
	stop   func()

	mu sync.Mutex
	// spacious makes the disk so large that days pass with few checks.
	spacious bool
	// foreign is the space that other programs have taken.
	foreign          int64
	grants           map[string]int64
	awaited, orphans []string
	warnings         []string
}

func simulate(t *testing.T, test func(*node)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := &node{T: t, local: directory.Driver{Dir: dir}, stop: func() {}}
		n.restart(7)
		defer func() { n.stop() }()
		test(n)
	})
}

func (n *node) locked(do func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	do()
}

func (n *node) disk(string) (runtime.Disk, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.spacious {
		return runtime.Disk{Capacity: 1 << 40, Available: 1 << 40}, nil
	}
	used, _ := safedir.Usage(n.local.Dir)
	return runtime.Disk{Capacity: capacity, Available: capacity - n.foreign - used.Bytes}, nil
}

func (n *node) restart(days int) {
	n.stop()
	threshold := func(context.Context, runtime.Disk) int64 { return reserve }
	n.Trash = trash.New(trash.Config{
		Local: n.local, Node: "n1", Days: days, Disk: n.disk, Reserve: threshold, Logger: slog.New(slog.DiscardHandler),
		Owed:    func(ctx context.Context) int64 { return n.keeper.Owed(ctx) },
		Orphans: func(context.Context) ([]string, error) { return n.orphans, nil },
		Awaited: func() (ids []string, _ bool) {
			n.locked(func() { ids = n.awaited })
			return ids, true
		},
		Warn: func(_ *trashv1.Entry, message string) { n.locked(func() { n.warnings = append(n.warnings, message) }) },
	})
	n.keeper = space.New(space.Config{Local: n.local, Trash: n.Trash, Disk: n.disk, Reserve: threshold,
		Grants: func() (sizes map[string]int64, _ bool) {
			n.locked(func() { sizes = n.grants })
			return sizes, true
		}})
	ctx, cancel := context.WithCancel(n.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = n.Trash.Run(ctx) })
	n.stop = func() {
		cancel()
		running.Wait()
	}
	synctest.Wait()
}

func (n *node) must(errs ...error) {
	n.Helper()
	if errors.Join(errs...) != nil {
		n.Fatal(errors.Join(errs...))
	}
}

func (n *node) fill(dir, content string) {
	n.must(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "file"), []byte(content+strings.Repeat(" ", mib-len(content))), 0o600))
}

func (n *node) content(handle string) string {
	content, _ := os.ReadFile(filepath.Join(n.local.Path(handle), "file"))
	return strings.TrimSpace(string(content))
}

// volume creates the volume of the PVC shop/NAME, whose handle and content are its name.
func (n *node) volume(name string) *corev1.PersistentVolume {
	claim := &corev1.PersistentVolumeClaim{Namespace: "shop", Name: name, UID: "uid", ResourceVersion: "42"}
	pv := volumebinding.NewLocal(claim, &storagev1.StorageClass{}, "n1")
	pv.Spec.CSI.VolumeHandle = name
	n.fill(n.local.Path(name), name)
	return pv
}

func (n *node) delete(names ...string) {
	for _, name := range names {
		n.must(n.Delete(n.volume(name)))
		time.Sleep(time.Second)
	}
}

func (n *node) entries() []*trashv1.Entry {
	synctest.Wait()
	listed, err := n.Entries(n.Context(), &trashv1.EntriesRequest{})
	n.must(err)
	return listed.GetEntries()
}

// expect checks the entries' handles, with a "!" for an evicted one, and that no other data is on the disk.
func (n *node) expect(want string, volumes int64) {
	n.Helper()
	var got []string
	for _, e := range n.entries() {
		if e.GetEvicted() {
			got = append(got, "!"+e.GetVolume().GetHandle())
		} else {
			got, volumes = append(got, e.GetVolume().GetHandle()), volumes+1
		}
	}
	if used, _ := safedir.Usage(n.local.Dir); strings.Join(got, " ") != want || used.Bytes/mib != volumes {
		n.Fatalf("the trash has %q and the disk %d MiB, want %q and %d MiB", got, used.Bytes/mib, want, volumes)
	}
}

func TestDeletedVolumeIsRestored(t *testing.T) {
	simulate(t, func(n *node) {
		pv := n.volume("data")
		n.must(n.Delete(pv), n.Delete(pv))
		n.restart(7)
		n.expect("data", 0)
		e := n.entries()[0]
		if c := e.GetClaim(); c.GetNamespace() != "shop" || c.GetUid() != "uid" || c.GetRevision() != 42 || e.GetBytes() < mib {
			n.Errorf("entry: %v", e)
		}
		n.volume("taken")
		if err := n.Restore(n.Context(), e.GetId(), "taken"); err == nil || errors.Is(err, directory.ErrHasData) {
			n.Errorf("other data passes for the entry's: %v", err)
		}
		n.must(n.Restore(n.Context(), e.GetId(), "again"))
		if err := n.Restore(n.Context(), e.GetId(), "again"); !errors.Is(err, directory.ErrHasData) || n.content("again") != "data" {
			n.Errorf("repeated restore: %v, content %q", err, n.content("again"))
		}
		if err := n.Restore(n.Context(), e.GetId(), "empty"); err == nil || errors.Is(err, directory.ErrHasData) {
			n.Errorf("a missing entry passes for restored: %v", err)
		}
		n.expect("", 2)
	})
}

func TestRetention(t *testing.T) {
	simulate(t, func(n *node) {
		n.locked(func() { n.spacious = true })
		n.delete("default")
		for _, days := range []string{"0", "1", "30"} {
			pv := n.volume("days" + days)
			pv.Annotations[localvolume.AnnotationTrashDays] = days
			n.must(n.Delete(pv))
			time.Sleep(time.Second)
		}
		n.expect("default days1 days30", 0)
		time.Sleep(7*day - time.Hour)
		n.expect("default days30", 0)
		time.Sleep(2 * time.Hour)
		n.expect("days30", 0)
		n.restart(0)
		n.delete("secret")
		n.expect("", 0)
	})
}

func TestOverwrittenDataSurvivesAKill(t *testing.T) {
	simulate(t, func(n *node) {
		pv, staged := n.volume("data"), n.local.Staging()
		n.fill(staged, "imported")
		id, err := n.Exchange(staged, pv)
		n.must(err)
		n.stop()
		entry := filepath.Join(n.local.Path(trash.Dir), id)
		interrupt := func(former string) {
			info, err := os.Stat(former)
			n.must(err)
			inode := strconv.FormatUint(info.Sys().(*syscall.Stat_t).Ino, 10)
			n.must(os.Rename(filepath.Join(entry, "entry.json"), filepath.Join(entry, "pending-"+inode)))
			n.restart(7)
		}
		interrupt(filepath.Join(entry, trash.DataDir)) // after the exchange
		n.expect("data", 1)
		if n.content("data") != "imported" || n.content(filepath.Join(trash.Dir, id, trash.DataDir)) != "data" {
			n.Error("the data was not exchanged")
		}
		interrupt(n.local.Path("data")) // before the exchange
		n.expect("", 1)
	})
}

func TestFullDiskEvictsTheOldestEntries(t *testing.T) {
	simulate(t, func(n *node) {
		n.delete("a", "b", "c", "d")
		awaited := n.entries()[0].GetId()
		n.locked(func() { n.foreign, n.awaited = capacity-6*mib-mib/2, []string{awaited} })
		time.Sleep(time.Second)
		n.expect("a !b !c d", 0)
		if len(n.warnings) != 2 || !strings.Contains(n.warnings[0], "shop/b") {
			n.Errorf("warnings: %q", n.warnings)
		}
		if err := n.Restore(n.Context(), n.entries()[1].GetId(), "b"); err == nil {
			n.Error("evicted data was restored")
		}
	})
}

func TestTrashGivesWayToVolumesAndCopies(t *testing.T) {
	simulate(t, func(n *node) {
		n.delete("a", "b", "c", "d") // 14 MiB are free above the threshold.
		grant := func(size int64) {
			n.locked(func() { n.grants = map[string]int64{"new": size} })
			n.VolumeChanged(nil, &corev1.PersistentVolume{})
		}
		grant(100 * mib)
		n.expect("a b c d", 0)
		grant(14*mib + mib/2)
		n.expect("!a b c d", 0)
		capture := func(size int64) error {
			return n.keeper.Write(n.Context(), space.Request{Kind: space.Capture, Bytes: size}, func(context.Context) error { return nil })
		}
		if err := capture(100 * mib); !errors.Is(err, space.ErrNoSpace) {
			n.Errorf("a hopeless capture: %v", err)
		}
		n.must(capture(15*mib + mib/2))
		n.expect("!a !b c d", 0)
		if withheld := n.keeper.Withheld(n.Context(), runtime.Disk{}); withheld > 0 {
			n.Errorf("the trash reduces the capacity: %d bytes are withheld", withheld)
		}
	})
}

func TestOrphansAndCopiesStayUntilPurged(t *testing.T) {
	simulate(t, func(n *node) {
		n.volume("orphan")
		n.fill(n.local.Path(".diverged/pvc-1-20260102T030405Z-ABCD"), "copy")
		n.orphans = []string{"orphan"}
		n.delete("deleted")
		n.locked(func() { n.foreign = capacity })
		time.Sleep(8 * day)
		n.expect("orphan pvc-1", 0)
		entries := n.entries()
		_, err := n.Erase(n.Context(), &trashv1.EraseRequest{Id: entries[0].GetId()})
		n.must(err, n.Restore(n.Context(), entries[1].GetId(), "copy"))
		if handles, _ := n.local.Volumes(); !slices.Equal(handles, []string{"copy"}) || n.content("copy") != "copy" {
			n.Errorf("volumes: %q", handles)
		}
	})
}

func TestEmptyVolumeIsRestoredUnlessItsDataWasLost(t *testing.T) {
	simulate(t, func(n *node) {
		empty, waiting, missing := n.volume("empty"), n.volume("waiting"), n.volume("missing")
		localvolume.SetSource(waiting, localvolume.Source{Backup: true})
		n.must(os.Remove(n.local.Path("empty/file")), os.Remove(n.local.Path("waiting/file")), os.RemoveAll(n.local.Path("missing")))
		n.must(n.Delete(empty), n.Delete(waiting), n.Delete(missing))
		entries := n.entries()
		if len(entries) != 1 || !entries[0].GetEmpty() || entries[0].GetVolume().GetHandle() != "empty" {
			n.Fatalf("entries: %v", entries)
		}
		n.must(n.Restore(n.Context(), entries[0].GetId(), "again"), os.Remove(n.local.Path("again")))
	})
}

func TestEvictionKeepsUpWithAWriter(t *testing.T) {
	simulate(t, func(n *node) {
		n.delete("a", "b", "c")
		n.locked(func() { n.foreign = 12 * mib })
		for _, want := range []string{"!a b c", "!a !b c", "!a !b !c"} {
			n.locked(func() { n.foreign += mib })
			time.Sleep(50 * time.Millisecond)
			n.expect(want, 0)
		}
	})
}

func TestUnusedGrantsEvictNothing(t *testing.T) {
	simulate(t, func(n *node) {
		n.locked(func() { n.grants = map[string]int64{"other": 17*mib + mib/2} })
		n.delete("a")
		n.expect("a", 0)

		restored := &corev1.PersistentVolume{}
		localvolume.SetSource(restored, localvolume.Source{Trash: "id"})
		n.VolumeChanged(nil, restored)
		n.expect("a", 0)

		n.locked(func() { n.spacious, n.grants = true, map[string]int64{"new": 1<<40 - reserve + mib/2} })
		n.VolumeChanged(nil, &corev1.PersistentVolume{})
		n.expect("a", 0)
	})
}
