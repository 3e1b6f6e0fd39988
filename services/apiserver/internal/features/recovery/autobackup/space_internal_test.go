package autobackup

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

func sizeOf(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			if info, err := e.Info(); err == nil {
				size += info.Size()
			}
		}
		return nil
	})
	return size
}

// intercept replaces the backup of the volume pvc-a.
func (w *volumeWorld) intercept(do func(context.Context, remote.Volume) error) {
	w.data.Backup = func(ctx context.Context, n *corev1.Node, volumes []remote.Volume, p func(string, restic.Progress)) []remote.Result {
		if volumes[0].Handle == "pvc-a" {
			return []remote.Result{{Err: do(ctx, volumes[0])}}
		}
		return w.backUp(ctx, n, volumes, p)
	}
}

func TestOversizedVolumeLeavesTheDestinationToOthers(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.addVolume("b", "n")
		w.write(200_000)
		w.bucket.Free = func(dir string) (uint64, error) { return uint64(769<<20 - sizeOf(dir)), nil }
		w.intercept(func(ctx context.Context, v remote.Volume) (err error) {
			for i := byte(0); err == nil; i++ {
				err = v.Repository.Backend().Save(ctx, restic.FileName("data", restic.ID{i}), make([]byte, 100_000))
			}
			return err
		})
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.expect(s, "a=FAILED b=PROTECTED")
		if left := sizeOf(w.path("pvc-a/data")); left > 0 || len(places(s)[0].GetFiles()) != 1 {
			t.Errorf("%d bytes remain of the upload, and the destination is %v", left, places(s))
		}
	})
}

func TestSlowVolumeLeavesTimeToOthers(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.addVolume("b", "n")
		w.intercept(func(ctx context.Context, _ remote.Volume) error {
			<-ctx.Done()
			return ctx.Err()
		})
		s, stop := w.start("s1", t.TempDir(), 0, true)
		stop() // Twelve hours of the server's polling would be slow even in virtual time.
		start := time.Now()
		must(0, s.reconcile(t.Context()))
		if err := s.backUpVolumes(t.Context(), true); err == nil || time.Since(start) != minVolumesTimeout {
			t.Errorf("the volumes ended with %v after %v", err, time.Since(start))
		}
		w.expect(s, "a=FAILED b=PROTECTED")
	})
}

func TestDestinationLeavesGrantedSpace(t *testing.T) {
	for capacity, want := range map[string]string{"1Gi": "a=PROTECTED", "9Gi": "a=FAILED", "1Ti": "a=PROTECTED"} {
		t.Run(capacity, func(t *testing.T) {
			inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
				path := filepath.Join(t.TempDir(), "pvc-a")
				must(0, os.Mkdir(path, 0o700))
				w.addVolume("a", "n", func(pv *corev1.PersistentVolume) {
					pv.Annotations[localvolume.AnnotationPath] = path
					pv.Spec.Capacity = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(capacity)}
				})
				w.mount = w.bucket.Dir
				s, _ := w.start("s1", t.TempDir(), 0, false)
				w.pass(time.Second)
				s.target().storage.(*storage.Directory).Free = func(string) (uint64, error) { return 9<<30 + 1<<20, nil }
				w.now(s)
				w.expect(s, want)
			})
		})
	}
}

func TestEmptiedVolumeIsBackedUpAndKeepsItsLastData(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.write(100)
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.now(s)
		good := w.record("a")
		must(0, os.Remove(filepath.Join(w.disk, "file")))
		for range 4 {
			w.now(s)
		}
		w.expect(s, "a=PROTECTED")
		if err := w.restore(good); err != nil || w.record("a").Size != 0 || len(w.snapshots("a")) != 4 {
			t.Errorf("restoring the last data returned %v; the record is %v, and the snapshots are %v", err, w.record("a"), w.snapshots("a"))
		}
		w.write(100)
		w.now(s)
		if slices.Contains(w.snapshots("a"), good.Snapshot) {
			t.Error("the old data is kept although the volume has new data")
		}
	})
}

func TestPVCWithoutItsVolumeKeepsItsLastBackup(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		remove := &storev1.Operation{Key: &storev1.Key{Resource: "persistentvolumes", Name: "pvc-a"}, Action: storev1.Action_ACTION_DELETE}
		must(s.apply(t.Context(), remove))
		for range 4 {
			w.now(s)
		}
		if err := w.restore(w.record("a")); err != nil {
			t.Error(err)
		}
	})
}
