package autobackup

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
)

func TestObsoleteTransfersStop(t *testing.T) {
	for name, obsolete := range map[string]func(*volumeWorld, *Service){
		"deleted volume": func(w *volumeWorld, _ *Service) { w.deleteVolume("a") },
		"lost lease": func(w *volumeWorld, s *Service) {
			taken := read[lease](w.store.View(), leaseKey)
			taken.value.Server = "s2"
			must(s.apply(w.t.Context(), taken.put()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
				var running atomic.Int32
				w.data.Backup = func(ctx context.Context, _ *corev1.Node, _ []remote.Volume, _ func(string, restic.Progress)) []remote.Result {
					running.Add(1)
					defer running.Add(-1)
					<-ctx.Done()
					return []remote.Result{{Err: ctx.Err()}}
				}
				w.addVolume("a", "n")
				s, _ := w.start("s1", t.TempDir(), 0, true)
				w.now(s)
				if running.Load() != 1 {
					t.Fatal("the transfer has not started")
				}
				obsolete(w, s)
				w.pass(10 * time.Second)
				if running.Load() != 0 {
					t.Error("the transfer continues")
				}
			})
		})
	}
}
