package filetree_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/linux/filetree/internal/treetest"
)

func newMirror(t testing.TB) *filetree.Mirror {
	return &filetree.Mirror{Source: t.TempDir(), Copy: t.TempDir(), Settle: time.Nanosecond}
}

func sync(t testing.TB, m *filetree.Mirror) filetree.Stats {
	t.Helper()
	stats, err := m.Sync(t.Context())
	treetest.Must(t, err)
	return stats
}

func unchanged(t testing.TB, m *filetree.Mirror) bool {
	t.Helper()
	same, err := m.Unchanged(t.Context())
	treetest.Must(t, err)
	return same
}

// settle syncs until the timestamps are reliable, which they never are on tmpfs.
// Each pass waits for a tick of the clock.
func settle(t testing.TB, m *filetree.Mirror) bool {
	t.Helper()
	for range 10 {
		sync(t, m)
		if unchanged(t, m) {
			return true
		}
	}
	var s unix.Statfs_t
	treetest.Must(t, unix.Statfs(m.Source, &s))
	if s.Type != unix.TMPFS_MAGIC {
		t.Fatal("an idle tree is reported as changed")
	}
	return false
}

func TestMirrorFollowsRandomChanges(t *testing.T) { followChanges(t, newMirror(t), 80) }

func followChanges(t *testing.T, m *filetree.Mirror, rounds int) {
	r := rand.New(rand.NewPCG(2, 2))
	for round := range rounds {
		done := make(chan struct{})
		go func() { treetest.Mutate(r, m.Source, 12); close(done) }()
		if round%2 == 0 {
			<-done
		}
		_, err := m.Sync(t.Context())
		<-done
		treetest.Must(t, err)
		treetest.Mutate(r, m.Source, round%3)
		_, err = m.SyncFrozen(t.Context())
		treetest.Must(t, err)
		treetest.Equal(t, m.Copy, m.Source)
	}
}

func TestMirrorNoticesWritesThroughMmap(t *testing.T) { noticeMmap(t, newMirror(t)) }

func noticeMmap(t *testing.T, m *filetree.Mirror) {
	f, err := os.Create(m.Source + "/db")
	treetest.Must(t, err, f.Truncate(4096))
	page, err := unix.Mmap(int(f.Fd()), 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	treetest.Must(t, err, f.Close())
	defer func() { treetest.Must(t, unix.Munmap(page)) }()
	for range 3 {
		page[0]++
		settle(t, m)
		page[0]++
		if unchanged(t, m) {
			t.Fatal("the write went unnoticed")
		}
		_, err := m.SyncFrozen(t.Context())
		treetest.Must(t, err)
		treetest.Equal(t, m.Copy, m.Source)
	}
}

func TestMirrorCopiesOnlyChanges(t *testing.T) {
	m, data := newMirror(t), treetest.Bytes(1, 1<<20)
	treetest.Must(t, os.WriteFile(m.Source+"/a", data, 0o600), os.WriteFile(m.Source+"/b", data, 0o600))
	reliable := settle(t, m)
	data[500_000]++
	treetest.Must(t, os.WriteFile(m.Source+"/a", data, 0o600))
	var before, after unix.Stat_t
	treetest.Must(t, unix.Stat(m.Copy+"/b", &before))
	if s := sync(t, m); s.Written > 4096 || (reliable && s.Files != 1) {
		t.Errorf("after a change of one byte: %+v", s)
	}
	s := sync(t, &filetree.Mirror{Source: m.Source, Copy: m.Copy})
	treetest.Must(t, unix.Stat(m.Copy+"/b", &after))
	if s.Written != 0 || (s.Cloned == 0 && before.Ctim != after.Ctim) {
		t.Errorf("a new Mirror changed an equal copy: %+v", s)
	}
	treetest.Equal(t, m.Copy, m.Source)
}

func TestMirrorSeparatesFormerHardLinks(t *testing.T) {
	m := newMirror(t)
	treetest.Must(t, os.WriteFile(m.Source+"/a", []byte("a"), 0o600), os.WriteFile(m.Source+"/b", []byte("b"), 0o600),
		os.WriteFile(m.Copy+"/a", []byte("b"), 0o600), os.Link(m.Copy+"/a", m.Copy+"/b"))
	sync(t, m)
	treetest.Equal(t, m.Copy, m.Source)
}

func TestMirrorDistrustsRecentTimestamps(t *testing.T) {
	m := newMirror(t)
	m.Settle = time.Hour
	treetest.Must(t, os.WriteFile(m.Source+"/a", []byte("a"), 0o600))
	sync(t, m)
	if s := sync(t, m); s.Files != 1 || unchanged(t, m) {
		t.Errorf("a recent file was skipped: %+v", s)
	}
}

func TestMirrorResumesAfterCancellation(t *testing.T) {
	m := newMirror(t)
	treetest.Must(t, os.WriteFile(m.Source+"/a", treetest.Bytes(1, 2<<20), 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m.Reserve = func(int64) error { cancel(); return nil }
	if s, err := m.Sync(ctx); s.Cloned == 0 && (!errors.Is(err, context.Canceled) || unchanged(t, m)) {
		t.Fatalf("cancelled pass: %+v, %v", s, err)
	}
	sync(t, m)
	treetest.Equal(t, m.Copy, m.Source)
}

func BenchmarkFrozenPass(b *testing.B) {
	b.Run("256 MiB changed", func(b *testing.B) {
		m, data := newMirror(b), treetest.Bytes(1, 256<<20)
		treetest.Must(b, os.WriteFile(m.Source+"/db", data, 0o600))
		b.SetBytes(int64(len(data)))
		for _, err := m.SyncFrozen(b.Context()); b.Loop(); _, err = m.SyncFrozen(b.Context()) {
			treetest.Must(b, err)
		}
	})
	b.Run("10000 files unchanged", func(b *testing.B) {
		m := newMirror(b)
		for i := range 10000 {
			treetest.Must(b, os.WriteFile(fmt.Sprint(m.Source, "/", i), nil, 0o600))
		}
		settle(b, m)
		for b.Loop() {
			_, err := m.SyncFrozen(b.Context())
			treetest.Must(b, err)
		}
	})
}
