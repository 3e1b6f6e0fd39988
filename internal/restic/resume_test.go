package restic_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/restictest"
)

func TestRestoreContinuesWithWhatIsIntact(t *testing.T) {
	source, backend := t.TempDir(), restictest.NewMemory()
	repo := initRepository(t, backend)
	write(t, source, "a/large", noise(1, 48<<20))
	write(t, source, "a/small", []byte("small"))
	write(t, source, "sparse", noise(2, 1<<20))
	check(t, os.Truncate(filepath.Join(source, "sparse"), 16<<20))
	check(t, os.Link(filepath.Join(source, "a/small"), filepath.Join(source, "link")))
	want := describe(t, source)
	id, _ := backUp(t, repo, source, restic.ID{})
	snapshot, err := repo.Snapshot(t.Context(), id)
	check(t, err)

	// restore fails after a number of downloads, and returns how many it has requested.
	restore := func(dir string, limit int32) (int32, error) {
		var loads atomic.Int32
		backend.Before = func(operation, name string) error {
			if operation == "load" && strings.HasPrefix(name, "data/") && loads.Add(1) > limit {
				return errInjected
			}
			return nil
		}
		err := repo.RestoreTree(t.Context(), snapshot.Tree, dir, func(restic.Progress) {})
		return loads.Load(), err
	}
	whole, err := restore(t.TempDir(), 1000)
	check(t, err)
	dir := t.TempDir()
	if _, err := restore(dir, whole*3/4); !errors.Is(err, errInjected) {
		t.Fatalf("the interrupted restore returned %v", err)
	}
	rest, err := restore(dir, 1000)
	check(t, err)
	wantTree(t, dir, want)
	if rest > whole*2/3 {
		t.Errorf("the second attempt needed %d of %d downloads", rest, whole)
	}

	damaged := noise(1, 48<<20)
	clear(damaged[20<<20:][:4096])
	write(t, dir, "a/large", damaged)
	write(t, dir, "a/small", []byte("other"))
	write(t, dir, "sparse", noise(2, 20<<20))
	write(t, dir, "stray/file", nil)
	_, err = restore(dir, 1000)
	check(t, err)
	wantTree(t, dir, want)
}
