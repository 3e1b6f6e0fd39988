package autobackup

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

// delayBackups makes each backup of a group wait until its delay has passed or the backup is canceled.
func (w *volumeWorld) delayBackups(delay func(handle string) time.Duration) {
	w.data.Backup = func(ctx context.Context, _ *corev1.Node, group []remote.Volume, _ func(string, restic.Progress)) []remote.Result {
		var r remote.Result
		select {
		case <-ctx.Done():
			r.Err = context.Cause(ctx)
		case <-time.After(delay(group[0].Handle)):
			r.Snapshot, r.Total, r.Err = group[0].Repository.Backup(ctx, w.disk, restic.Snapshot{})
		}
		return []remote.Result{r}
	}
}

func TestTwoNodesAtATime(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		for _, name := range []string{"a", "b", "c"} {
			w.addNode(name, nodefeatures.Declared()...)
			w.addVolume(name, name)
		}
		var started atomic.Int32
		w.delayBackups(func(string) time.Duration { started.Add(1); return time.Minute })
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.pass(30 * time.Second)
		if started.Load() != 2 {
			t.Errorf("%d backups have started", started.Load())
		}
		w.pass(2 * time.Minute)
		w.expect(s, "a=PROTECTED b=PROTECTED c=PROTECTED")
	})
}

func TestVolumeGetsHalfOfTheTimeWhileOthersWait(t *testing.T) {
	for delay, want := range map[time.Duration][]string{
		6*time.Hour - time.Second: {"pvc-a", "pvc-b"},
		6*time.Hour + time.Second: {"pvc-a", "pvc-b", "pvc-a"}, // The second attempt has less than 6 hours.
	} {
		t.Run(delay.String(), func(t *testing.T) {
			inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
				w.addVolume("a", "n")
				w.addVolume("b", "n")
				var attempts []string
				w.delayBackups(func(handle string) time.Duration {
					attempts = append(attempts, handle)
					return map[string]time.Duration{"pvc-a": delay}[handle]
				})
				s, _ := w.start("s1", t.TempDir(), 0, true)
				w.now(s)
				w.pass(7 * time.Hour)
				volumes := must(s.GetStatus(t.Context(), &backupv1.GetStatusRequest{Volumes: true})).GetVolumes()
				exceeded := strings.Contains(volumes[0].GetReason(), "its share of 6h")
				if !slices.Equal(attempts, want) || exceeded != (delay > 6*time.Hour) || volumes[1].GetReason() != "" {
					t.Errorf("after the attempts %v, the volumes are %v", attempts, volumes)
				}
			})
		})
	}
}
