package autobackup

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/volumerepo"
)

// write replaces the content that all volumes have.
func (w *volumeWorld) write(size int) {
	data := make([]byte, size)
	rand.Read(data)
	must(0, os.WriteFile(filepath.Join(w.disk, "file"), data, 0o600))
}

// alter changes a byte in each of a repository's files that match the pattern.
func (w *volumeWorld) alter(name, pattern string) {
	for _, path := range must(filepath.Glob(w.path("pvc-" + name + "/" + pattern))) {
		data := must(os.ReadFile(path))
		data[len(data)/3]++
		must(0, os.WriteFile(path, data, 0o600))
	}
}

func (w *volumeWorld) restore(v backup.Volume) error {
	repository, err := restic.Open(w.t.Context(), volumerepo.Backend(must(w.bucket.Tree()), v.Repository), v.Password)
	if err != nil {
		return err
	}
	return repository.Restore(w.t.Context(), must(restic.ParseID(v.Snapshot)), w.t.TempDir())
}

func TestDamageThatARestoreFinds(t *testing.T) {
	for _, pattern := range []string{"data/*/*", "index/*", "snapshots/*", "config", "keys/*"} {
		t.Run(strings.Trim(pattern, "/*"), func(t *testing.T) {
			inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
				w.addVolume("a", "n")
				w.addVolume("b", "n")
				w.write(50_000)
				s, _ := w.start("s1", t.TempDir(), 0, true)
				w.now(s)
				older := w.record("a")
				w.now(s)
				w.alter("a", pattern)
				s.RestoreFailed(t.Context(), older, w.restore(older))
				w.expect(s, "a=FAILED b=PROTECTED")
				must(0, os.RemoveAll(w.path("pvc-a/muster"))) // The restore may have had no write access.
				w.now(s)
				if pattern == "keys/*" {
					w.expect(s, "a=FAILED b=PROTECTED")
					return
				}
				w.expect(s, "a=PROTECTED b=PROTECTED")
				if err := w.restore(w.record("a")); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestVerificationReachesEveryVolume(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.verifyMiB = 1 // Each data pack exhausts the budget.
		w.addVolume("a", "n")
		w.addVolume("b", "n")
		w.write(1100 << 10)
		s, stop := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		for _, path := range must(filepath.Glob(w.path("pvc-b/data/*/*"))) {
			if must(os.Stat(path)).Size() > 1<<20 {
				w.alter("b", "data/*/"+filepath.Base(path))
			}
		}
		for range 3 {
			stop()
			s, stop = w.start("s1", t.TempDir(), 0, true)
			w.now(s)
		}
		w.expect(s, "a=PROTECTED b=PROTECTED")
		if err := w.restore(w.record("b")); err != nil || !slices.Contains(w.events, "BackupDamaged") {
			t.Errorf("the restore returned %v, and the events are %v", err, w.events)
		}
	})
}

func TestVerificationKeepsItsBudget(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		names := []string{"a", "b", "c"}
		for _, name := range names {
			w.addVolume(name, "n")
		}
		w.write(100)
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		repositories := must(s.openRepositories())
		for i := range names {
			w.pass(time.Second)
			must(repositories.Verify(t.Context(), volumerepo.Budget{Bytes: 1, Time: time.Minute}))
			if read := must(filepath.Glob(w.path("*/muster/verified"))); len(read) != i+1 {
				t.Fatalf("%d verifications of one pack have read %v", i+1, read)
			}
		}
	})
}

func TestDamageOutlastsOtherFailures(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.verifyMiB = 1
		w.addVolume("a", "n")
		w.write(50_000)
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.alter("a", "data/*/*")
		w.broken["pvc-a"] = errors.New("the pause was too long")
		w.now(s)
		w.now(s)
		got := w.record("a").Error
		if strings.Count(got, "the repository is damaged") != 1 || !strings.HasSuffix(got, "; the pause was too long") {
			t.Errorf("the error is %q", got)
		}
	})
}

func TestDamagedSnapshotKeepsTheDataOfADeletedVolume(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.write(50_000)
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		last := w.record("a")
		file := w.path("pvc-a/snapshots/" + last.Snapshot)
		intact := must(os.ReadFile(file))
		w.deleteVolume("a")
		w.alter("a", "snapshots/*")
		failed := w.restore(last)
		w.now(s)
		if err := errors.Join(os.WriteFile(file, intact, 0o600), w.restore(last)); err != nil || failed == nil {
			t.Errorf("the restore returned %v with the damaged file, and %v with the intact file", failed, err)
		}
	})
}

func TestDamageIsRecordedUntilTheNextBackup(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.write(50_000)
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		last := w.record("a")
		w.alter("a", "data/*/*")
		s.RestoreFailed(t.Context(), last, w.restore(last))
		if d := read[volumeRecord](w.store.View(), last.Key()).value.Damage; d == nil || !strings.HasPrefix(d.File, "data/") {
			t.Errorf("the damage is %+v", d)
		}
		w.now(s)
		w.expect(s, "a=PROTECTED")
		if d := read[volumeRecord](w.store.View(), last.Key()).value.Damage; d != nil {
			t.Errorf("the damage %+v outlasts a backup", d)
		}
	})
}
