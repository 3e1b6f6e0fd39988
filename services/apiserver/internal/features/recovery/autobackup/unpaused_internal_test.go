package autobackup

import (
	"context"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

// makeBusy lets the node fail every capture with the volume db while isBusy is true, unless it may skip the pause.
func (w *volumeWorld) makeBusy(isBusy *bool) {
	w.data.Backup = func(ctx context.Context, n *corev1.Node, volumes []remote.Volume, progress func(string, restic.Progress)) []remote.Result {
		hasDatabase := slices.ContainsFunc(volumes, func(v remote.Volume) bool { return v.Handle == "pvc-db" })
		if *isBusy && hasDatabase && !volumes[0].SkipPause {
			return slices.Repeat([]remote.Result{{Err: remote.ErrTooBusy}}, len(volumes))
		}
		results := w.backUp(ctx, n, volumes, progress)
		for i := range results {
			results[i].Unpaused = volumes[i].SkipPause
		}
		return results
	}
}

func TestBusyVolumeSkipsThePauseAfterADay(t *testing.T) {
	inVolumeWorld(t, level.DefaultProtection, func(t *testing.T, w *volumeWorld) {
		var isBusy bool
		w.makeBusy(&isBusy)
		w.addAnnotated("db", "n", inventorymeta.Annotation, "shop/app")
		w.addAnnotated("files", "n", inventorymeta.Annotation, "shop/app")
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		consistent := w.record("db").Snapshot

		isBusy = true
		w.pass(23 * time.Hour)
		w.now(s)
		w.expect(s, "db=FAILED files=PROTECTED")

		w.pass(time.Hour)
		for range w.keep + 2 {
			w.now(s)
		}
		w.expect(s, "db=PROTECTED files=PROTECTED")
		status := must(s.GetStatus(t.Context(), &backupv1.GetStatusRequest{Volumes: true})).GetVolumes()
		if !status[0].GetUnpaused() || status[0].GetConsistentSnapshot() != consistent || status[1].GetUnpaused() {
			t.Errorf("the status is %v", status)
		}
		if !slices.Contains(w.snapshots("db"), consistent) {
			t.Error("the last consistent snapshot was pruned")
		}

		isBusy = false
		w.now(s)
		if w.record("db").Unpaused || slices.Contains(w.snapshots("db"), consistent) {
			t.Errorf("after a consistent backup: %+v, with the snapshots %v", w.record("db"), w.snapshots("db"))
		}
	})
}

func TestFirstBackupSkipsThePauseFromItsFeatureLevel(t *testing.T) {
	for want, featureLevel := range map[string]uint32{"db~": level.DefaultProtection, "db!": level.DefaultProtection - 1} {
		t.Run(want, func(t *testing.T) {
			inVolumeWorld(t, featureLevel, func(t *testing.T, w *volumeWorld) {
				w.makeBusy(new(true))
				w.addVolume("db", "n", mounted)
				s, _ := w.start("s1", t.TempDir(), 0, true)
				w.now(s)
				if got := w.outcome("db"); got != want {
					t.Errorf("got %s", got)
				}
			})
		})
	}
}
