package restic_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/restictest"
)

var errInjected = errors.New("injected failure")

// failAfter fails every change after the first n, as if the process had been killed.
func failAfter(m *restictest.Memory, n int32) {
	var changes atomic.Int32
	m.Before = func(operation, name string) error {
		if (operation == "save" || operation == "remove") && !strings.HasPrefix(name, "locks/") && changes.Add(1) > n {
			return errInjected
		}
		return nil
	}
}

func TestInit(t *testing.T) {
	m := restictest.NewMemory()
	failAfter(m, 1)
	if _, err := restic.Init(t.Context(), m, password); !errors.Is(err, errInjected) {
		t.Fatalf("Init = %v", err)
	}
	if _, err := restic.Open(t.Context(), m, password); !errors.Is(err, restic.ErrNoRepository) {
		t.Fatalf("Open after an interrupted Init = %v", err)
	}
	m.Before = nil
	first := initRepository(t, m)
	if keys, _ := list(t, m, "keys"); len(keys) != 1 || !slices.Equal(first.MasterKey(), initRepository(t, m).MasterKey()) {
		t.Fatalf("Init replaced the key: %v", keys)
	}
	if _, err := restic.Init(t.Context(), m, "other"); !errors.Is(err, restic.ErrWrongPassword) {
		t.Fatalf("Init with another password = %v", err)
	}
}

func TestBackupStoresOnlyChanges(t *testing.T) {
	dir, repo := t.TempDir(), initRepository(t, restictest.NewMemory())
	large := noise(1, 24<<20)
	write(t, dir, "large", large)
	write(t, dir, "a/\xff\"\\\n", []byte("name"))
	write(t, dir, "a.empty", nil)
	check(t, os.Symlink("\xfe", filepath.Join(dir, "a/link")))
	check(t, unix.Mknod(filepath.Join(dir, "socket"), unix.S_IFSOCK|0o600, 0))
	before := describe(t, dir)
	first, _ := backUp(t, repo, dir, restic.ID{})
	if _, total := backUp(t, repo, dir, first); total != (restic.Progress{Files: 7, Bytes: 24<<20 + 4}) {
		t.Errorf("an unchanged directory has the totals %+v", total)
	}
	// Only the ctime reveals this change.
	info, err := os.Stat(filepath.Join(dir, "large"))
	check(t, err)
	write(t, dir, "large", slices.Concat([]byte("shift"), large[:len(large)-5]))
	check(t, os.Chtimes(filepath.Join(dir, "large"), info.ModTime(), info.ModTime()))
	second, total := backUp(t, repo, dir, first)
	if total.Added > 16<<20 {
		t.Errorf("an insertion added %d bytes", total.Added)
	}
	wantRestored(t, repo, first, before)
	wantRestored(t, repo, second, describe(t, dir))
}

func TestInterruptedBackup(t *testing.T) {
	dir, base := t.TempDir(), restictest.NewMemory()
	write(t, dir, "a/file", noise(1, 1000))
	initRepository(t, base)
	for n := int32(0); ; n++ {
		m := base.Clone()
		repo := initRepository(t, m)
		failAfter(m, n)
		if _, _, err := repo.Backup(t.Context(), dir, restic.Snapshot{}); err == nil {
			return
		}
		m.Before = nil
		if snapshots, _ := list(t, m, "snapshots"); len(snapshots) > 0 {
			t.Fatalf("a backup that failed after %d changes left a snapshot", n)
		}
		id, _ := backUp(t, repo, dir, restic.ID{})
		check(t, repo.Prune(t.Context(), nil))
		wantRestored(t, repo, id, describe(t, dir))
	}
}

// twoSnapshots returns a repository in which the newer snapshot needs a tenth of the older snapshot's pack.
func twoSnapshots(t *testing.T, backend restic.Backend) (dir string, older, newer restic.ID) {
	dir, repo := t.TempDir(), initRepository(t, backend)
	write(t, dir, "gone", noise(1, 90_000))
	write(t, dir, "a/kept", noise(2, 10_000))
	older, _ = backUp(t, repo, dir, restic.ID{})
	check(t, os.Remove(filepath.Join(dir, "gone")))
	write(t, dir, "new", noise(3, 10_000))
	newer, _ = backUp(t, repo, dir, older)
	return dir, older, newer
}

func TestInterruptedPrune(t *testing.T) {
	base := restictest.NewMemory()
	dir, older, newer := twoSnapshots(t, base)
	for n, done := int32(0), false; !done; n++ {
		m := base.Clone()
		repo := initRepository(t, m)
		failAfter(m, n)
		done = repo.Prune(t.Context(), []restic.ID{older}) == nil
		m.Before = nil
		wantRestored(t, repo, newer, describe(t, dir))
		check(t, repo.Prune(t.Context(), []restic.ID{older}))
		wantRestored(t, repo, newer, describe(t, dir))
		if _, size := list(t, m, "data"); size > 25_000 {
			t.Fatalf("%d bytes remain of a prune that was interrupted after %d changes", size, n)
		}
	}
}

// TestDamage alters each file. A restore must succeed with the right data or report the damage, and pruning must not
// make it worse.
func TestDamage(t *testing.T) {
	base := restictest.NewMemory()
	dir, older, newer := twoSnapshots(t, base)
	packs, _ := list(t, base, "data")
	indexes, _ := list(t, base, "index")
	for _, kind := range []string{"flip", "truncate", "remove"} {
		detected := 0
		for _, f := range append(packs, indexes...) {
			m, target := base.Clone(), t.TempDir()
			repo := initRepository(t, m)
			data, err := m.Load(t.Context(), f.Name, 0, 0)
			check(t, err)
			data[20]++
			switch kind {
			case "flip":
				check(t, m.Save(t.Context(), f.Name, data))
			case "truncate":
				check(t, m.Save(t.Context(), f.Name, data[:30]))
			case "remove":
				check(t, m.Remove(t.Context(), f.Name))
			}
			// A restore that fails indexes lost packs again, so it gets a copy.
			if err := initRepository(t, m.Clone()).Restore(t.Context(), newer, target); err == nil {
				wantTree(t, target, describe(t, dir))
				check(t, repo.Prune(t.Context(), []restic.ID{older}))
				wantRestored(t, repo, newer, describe(t, dir))
				continue
			} else if !errors.Is(err, restic.ErrDamaged) {
				t.Fatalf("%s %s: Restore = %v", kind, f.Name, err)
			}
			detected++
			if kind == "flip" {
				continue // Only reading the data reveals it.
			}
			_, before := list(t, m, "data")
			checkErr, pruneErr := initRepository(t, m.Clone()).Check(t.Context(), newer), repo.Prune(t.Context(), nil)
			if _, after := list(t, m, "data"); !errors.Is(checkErr, restic.ErrDamaged) || !errors.Is(pruneErr, restic.ErrDamaged) || after != before {
				t.Fatalf("%s %s: Check = %v, Prune = %v, and %d of %d bytes remain", kind, f.Name, checkErr, pruneErr, after, before)
			}
			repaired, _ := backUp(t, repo, dir, newer)
			check(t, repo.Prune(t.Context(), []restic.ID{older, newer}))
			wantRestored(t, repo, repaired, describe(t, dir))
		}
		if detected == 0 {
			t.Errorf("%s: no damage was detected", kind)
		}
	}
}

func TestPruneKeepsTheIntactCopy(t *testing.T) {
	for damaged := range 2 {
		m, dir := restictest.NewMemory(), t.TempDir()
		repo := initRepository(t, m)
		write(t, dir, "file", noise(1, 50_000))
		other := m.Clone()
		id, _ := backUp(t, repo, dir, restic.ID{})
		backUp(t, initRepository(t, other), dir, restic.ID{})
		for i, from := range []*restictest.Memory{m.Clone(), other} {
			packs, _ := list(t, from, "data")
			indexes, _ := list(t, from, "index")
			for j, f := range append(packs, indexes...) {
				data, err := from.Load(t.Context(), f.Name, 0, 0)
				check(t, err)
				if i == damaged && j < len(packs) {
					data[20]++
				}
				check(t, m.Save(t.Context(), f.Name, data))
			}
		}
		check(t, repo.Prune(t.Context(), nil))
		wantRestored(t, repo, id, describe(t, dir))
	}
}

func TestPruneMergesSmallFiles(t *testing.T) {
	m, dir := restictest.NewMemory(), t.TempDir()
	repo := initRepository(t, m)
	var id restic.ID
	for i := range 10 {
		write(t, dir, fmt.Sprint(i), noise(byte(i), 100))
		id, _ = backUp(t, repo, dir, id)
	}
	check(t, repo.Prune(t.Context(), nil))
	if packs, _ := list(t, m, "data"); len(packs) != 2 {
		t.Errorf("%d packs remain", len(packs))
	}
	wantRestored(t, repo, id, describe(t, dir))
}

func TestRestoreFromReadOnlyDestination(t *testing.T) {
	m := restictest.NewMemory()
	dir, _, id := twoSnapshots(t, m)
	m.Before = func(operation, _ string) error {
		if operation == "save" {
			return errInjected
		}
		return nil
	}
	wantRestored(t, initRepository(t, m), id, describe(t, dir))
}

func TestLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := restictest.NewMemory()
		repo := initRepository(t, m)
		var unreachable atomic.Bool
		m.Before = func(string, string) error {
			if unreachable.Load() {
				return errInjected
			}
			return nil
		}
		err := repo.Shared(t.Context(), func(ctx context.Context) error {
			time.Sleep(time.Hour + time.Second)
			check(t, repo.Shared(ctx, func(context.Context) error { return nil }))
			if err := repo.Prune(ctx, nil); !errors.Is(err, restic.ErrLocked) {
				t.Errorf("Prune during a backup = %v", err)
			}
			unreachable.Store(true)
			<-ctx.Done()
			return ctx.Err()
		})
		if err == nil || !strings.Contains(err.Error(), "could not be refreshed") {
			t.Errorf("Shared = %v", err)
		}
		unreachable.Store(false)
		if err := repo.Prune(t.Context(), nil); !errors.Is(err, restic.ErrLocked) {
			t.Errorf("the lock expired before its holder stopped: %v", err)
		}
		time.Sleep(11 * time.Minute)
		check(t, repo.Prune(t.Context(), nil))
		if locks, _ := list(t, m, "locks"); len(locks) > 0 {
			t.Errorf("locks remain: %v", locks)
		}
	})
}

func TestBackupOutwaitsOnlyAbandonedPruning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := restictest.NewMemory()
		repo := initRepository(t, m)
		var killed atomic.Bool
		resume, pruned := make(chan struct{}), make(chan error)
		m.Before = func(operation, name string) error {
			if operation == "remove" && strings.HasPrefix(name, "snapshots/") {
				<-resume
			}
			if killed.Load() {
				return errInjected
			}
			return nil
		}
		go func() { pruned <- repo.Prune(t.Context(), []restic.ID{{1}}) }()
		time.Sleep(time.Hour + time.Second/2)
		idle := func(context.Context) error { return nil }
		if err := repo.Shared(t.Context(), idle); !errors.Is(err, restic.ErrLocked) {
			t.Errorf("Shared during pruning = %v", err)
		}
		killed.Store(true)
		time.Sleep(time.Minute)
		close(resume)
		if err := <-pruned; err == nil || !strings.Contains(err.Error(), "could not be refreshed") {
			t.Errorf("Prune = %v", err)
		}
		killed.Store(false)
		start := time.Now()
		check(t, repo.Reading(t.Context(), idle))
		if time.Since(start) > 0 {
			t.Errorf("a restore waited for %v", time.Since(start))
		}
		check(t, repo.Shared(t.Context(), idle))
		if time.Since(start) != 90*time.Second {
			t.Errorf("a backup waited for %v", time.Since(start))
		}
	})
}
