package autobackup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/backup/volumerepo"
)

// failedVolumesOf returns the failed volumes of each backup that a user sees, newest first.
func failedVolumesOf(t *testing.T, s *Service) (failed []uint32) {
	for _, f := range must(s.GetStatus(t.Context(), &backupv1.GetStatusRequest{Check: true})).GetPlaces()[0].GetFiles() {
		failed = append(failed, f.GetVolumesFailed())
	}
	return failed
}

func removeAll(pattern string) {
	for _, path := range must(filepath.Glob(pattern)) {
		must(0, os.RemoveAll(path))
	}
}

func TestBackupThatHasLostVolumeDataIsIncomplete(t *testing.T) {
	for _, pattern := range []string{"*", "*.txt", "pvc-a", "pvc-a/snapshots/*", "pvc-a/data/*", "pvc-a/index/*"} {
		t.Run(pattern, func(t *testing.T) {
			withDefaults(t, func(t *testing.T, w *volumeWorld, s *Service) {
				w.write(1000)
				w.now(s)
				removeAll(w.path(pattern))
				w.write(1000)
				w.now(s)
				expect(t, "failed volumes", failedVolumesOf(t, s), "[0 1 1]")
				expect(t, "reported", slices.Contains(w.events, "BackupsMissing"), "true")
				must(0, w.restore(w.record("a")))
			})
		})
	}
}

func TestLostRepositoryOfADeletedVolumeIsNoticed(t *testing.T) {
	withDefaults(t, func(t *testing.T, w *volumeWorld, s *Service) {
		w.deleteVolume("a")
		removeAll(w.path("pvc-a*"))
		w.now(s)
		expect(t, "failed volumes", failedVolumesOf(t, s), "[0 1]")
	})
}

func TestPartlyVanishedBackupIsReplaced(t *testing.T) {
	for name, destroy := range map[string]func(dir string){
		"volumes":   func(dir string) { removeAll(dir + "/volumes") },
		"truncated": func(dir string) { must(0, os.Truncate(must(filepath.Glob(dir + "/*.age"))[0], 0)) },
	} {
		t.Run(name, func(t *testing.T) {
			withDefaults(t, func(t *testing.T, w *volumeWorld, s *Service) {
				destroy(w.bucket.Dir)
				expect(t, "listed", failedVolumesOf(t, s), "[]")
				w.pass(time.Minute)
				expect(t, "replaced", failedVolumesOf(t, s)[0], "0")
				w.pass(30 * time.Minute)
				expect(t, "stored", len(must(filepath.Glob(w.bucket.Dir+"/*.age"))), "2")
			})
		})
	}
}

func TestDeletedDirectoryHasNoBackups(t *testing.T) {
	inVolumeWorld(t, level.DefaultProtection, func(t *testing.T, w *volumeWorld) {
		w.mount = w.bucket.Dir + "/backups"
		s, _ := w.start("s1", t.TempDir(), 0, false)
		w.now(s)
		removeAll(w.mount)
		expect(t, "listed", failedVolumesOf(t, s), "[]")
	})
}

func TestInterimBackupIsIncomplete(t *testing.T) {
	withDefaults(t, func(t *testing.T, w *volumeWorld, s *Service) {
		w.delay = 20 * time.Minute
		w.now(s)
		w.pass(6 * time.Minute)
		expect(t, "failed volumes", failedVolumesOf(t, s), "[1 0]")
		w.pass(15 * time.Minute)
		expect(t, "failed volumes afterwards", failedVolumesOf(t, s), "[0 0]")
	})
}

// lagging is a storage whose listings of directories omit some files.
type lagging struct {
	storage.Storage
	omits func(name string) bool
}

func (l lagging) Tree() (storage.Tree, error) {
	return laggingTree{must(l.Storage.Tree()), l.omits}, nil
}

type laggingTree struct {
	storage.Tree
	omits func(name string) bool
}

func (l laggingTree) List(ctx context.Context, dir string, recursive bool) ([]storage.File, error) {
	files, err := l.Tree.List(ctx, dir, recursive)
	return slices.DeleteFunc(files, func(f storage.File) bool { return l.omits(f.Name) }), err
}

func TestIncompleteListingDeletesNoData(t *testing.T) {
	for _, omitted := range []string{"snapshot", "inventories"} {
		t.Run(omitted, func(t *testing.T) {
			inVolumeWorld(t, level.DefaultProtection, func(t *testing.T, w *volumeWorld) {
				w.addVolume("a", "n")
				s, _ := w.start("s1", t.TempDir(), 0, true)
				for range w.keep {
					w.write(1000)
					w.now(s)
				}
				previous := w.record("a")
				s.target().storage = lagging{s.target().storage, func(name string) bool {
					if omitted == "snapshot" {
						return name == w.record("a").Snapshot
					}
					return strings.HasSuffix(name, ".txt")
				}}
				w.write(1000)
				w.now(s)
				if err := errors.Join(w.restore(previous), w.restore(w.record("a"))); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestPruningKeepsTheUploadOfAFailedBackup(t *testing.T) {
	inVolumeWorld(t, level.DefaultProtection, func(t *testing.T, w *volumeWorld) {
		pack := restic.FileName("data", restic.ID{1})
		isCut := false
		w.addVolume("a", "n")
		w.data.Backup = func(ctx context.Context, n *corev1.Node, volumes []remote.Volume, p func(string, restic.Progress)) []remote.Result {
			if !isCut {
				return w.backUp(ctx, n, volumes, p)
			}
			must(0, volumes[0].Repository.Backend().Save(ctx, pack, []byte("data")))
			return []remote.Result{{Err: errors.New("the connection broke")}}
		}
		s, _ := w.start("s1", t.TempDir(), 0, true)
		for range w.keep {
			w.now(s)
		}
		isCut = true
		w.now(s)
		_, err := os.Stat(w.path("pvc-a/" + pack))
		if err != nil || len(w.snapshots("a")) != w.keep-1 {
			t.Errorf("the upload: %v; the snapshots: %v", err, w.snapshots("a"))
		}
	})
}

func TestFirstVerificationReadsLittle(t *testing.T) {
	inVolumeWorld(t, level.DefaultProtection, func(t *testing.T, w *volumeWorld) {
		for _, name := range []string{"a", "b", "c"} {
			w.addVolume(name, "n")
		}
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		must(must(s.openRepositories()).Verify(t.Context(), volumerepo.Budget{Bytes: 1 << 30, Time: time.Minute, Monthly: 1 << 30}))
		expect(t, "repositories that were read", len(must(filepath.Glob(w.path("*/muster/verified")))), "1")
	})
}
