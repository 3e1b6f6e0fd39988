package restic_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/process/budget"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/restictest"
)

// writeWide creates a directory whose listing has several frames, and is read as a stream.
func writeWide(t *testing.T, dir string) {
	write(t, dir, "wide/middle/file", []byte("text"))
	for i := range 300 {
		check(t, os.Symlink(strings.Repeat("t", 4000), filepath.Join(dir, "wide", fmt.Sprint(string(rune('a'+i%26)), i))))
	}
}

func TestLargeListingsSurviveRepacking(t *testing.T) {
	repo, dir := initRepository(t, restictest.NewMemory()), t.TempDir()
	writeWide(t, dir)
	for i := range 40 {
		write(t, dir, fmt.Sprint("old/", i, "/file"), noise(byte(i), 10))
	}
	older, _ := backUp(t, repo, dir, restic.ID{})
	check(t, os.RemoveAll(filepath.Join(dir, "old")))
	newer, _ := backUp(t, repo, dir, older)
	check(t, repo.Prune(t.Context(), []restic.ID{older}))
	wantRestored(t, repo, newer, describe(t, dir))
}

func TestHolesCostNoMemory(t *testing.T) {
	const levels, size = 4, 2 << 40
	repo, dir, target := initRepository(t, restictest.NewMemory()), t.TempDir(), t.TempDir()
	for i := range levels {
		name := strings.Repeat("next/", i) + "disk.img"
		write(t, dir, name, []byte("boot"))
		check(t, os.Truncate(filepath.Join(dir, name), size))
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	id, _ := backUp(t, repo, dir, restic.ID{})
	check(t, errors.Join(repo.Check(t.Context(), id), repo.Restore(t.Context(), id, target)))
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 256<<20 {
		t.Errorf("%d MiB were allocated", allocated>>20)
	}
	if info, err := os.Stat(filepath.Join(target, "next/disk.img")); err != nil || info.Size() != size {
		t.Errorf("restored %v, %v", info, err)
	}
}

func TestExhaustedMemoryIsNotDamage(t *testing.T) {
	repo, dir := initRepository(t, restictest.NewMemory()), t.TempDir()
	write(t, dir, "file", noise(1, 100))
	id, _ := backUp(t, repo, dir, restic.ID{})
	ctx := budget.WithPool(t.Context(), 0)
	for budget.Open(ctx).Take(16<<20) == nil {
	}
	_, _, backupErr := repo.Backup(ctx, dir, restic.Snapshot{})
	for _, err := range []error{backupErr, repo.Check(ctx, id), repo.Restore(ctx, id, t.TempDir()), repo.Prune(ctx, nil), repo.Repair(ctx)} {
		if !errors.Is(err, budget.ErrExceeded) || errors.Is(err, restic.ErrDamaged) {
			t.Error(err)
		}
	}
	wantRestored(t, repo, id, describe(t, dir))
}
