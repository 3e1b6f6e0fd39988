package autobackup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// withSettings gives the world's servers cluster settings, and returns the function that replaces them.
func (w *world) withSettings() (set func(settings.Values)) {
	var stored settings.Stored
	live := settings.NewLive()
	w.cluster = Cluster{Live: live, Read: func(state.View) (current settings.Stored) {
		w.locked(func() { current = stored })
		return current
	}}
	return func(values settings.Values) {
		w.locked(func() { stored = settings.Stored{Set: values} })
		overrides, _ := settings.Stored{Set: values}.Overrides(nil)
		live.Set(overrides)
		w.pass(3 * time.Second)
	}
}

func backupsIn(dir string) int { return len(must(filepath.Glob(filepath.Join(dir, "*.age")))) }

func TestScheduleAndRetentionFollowTheSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := newWorld(t, level.Floor), t.TempDir()
		set := w.withSettings()
		s, _ := w.start("s1", t.TempDir(), 0, false)
		set(settings.Values{"backup-to": dir, "backup-every": "1m", "backup-keep": "4"})
		w.pass(7 * time.Minute)
		expect(t, "backups", backupsIn(dir), "4")

		set(settings.Values{"backup-to": "ftp://elsewhere", "backup-every": "1s", "backup-keep": "2"})
		w.pass(2 * time.Minute)
		expect(t, "backups with the last valid destination", backupsIn(dir), "2")
		expectProblem(t, s, "cannot use the cluster's destination")
		failures, _ := w.cluster.Live.Failures()
		expect(t, "failed keys", len(failures), "2")
	})
}

func TestNewDestinationInterruptsAnAttempt(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		first, second := t.TempDir(), t.TempDir()
		set := w.withSettings()
		hangs := false
		w.data.Backup = func(ctx context.Context, n *corev1.Node, volumes []remote.Volume, p func(string, restic.Progress)) []remote.Result {
			if hangs {
				hangs = false
				<-ctx.Done()
				return []remote.Result{{Err: ctx.Err()}}
			}
			return w.backUp(ctx, n, volumes, p)
		}
		w.addVolume("a", "n")
		s, _ := w.start("s1", t.TempDir(), 0, false)
		set(settings.Values{"backup-to": first})
		w.now(s)
		hangs = true
		w.now(s)
		set(settings.Values{"backup-to": first, "backup-keep": "9"})
		expect(t, "the server after a change of the retention", places(s)[0].GetRunning(), "s1")

		w.broken["pvc-a"] = errors.New("broken")
		set(settings.Values{"backup-to": second})
		w.pass(10 * time.Second)
		expect(t, "backups", []int{backupsIn(first), backupsIn(second)}, "[1 1]")
		expect(t, "records while the volume has no new snapshot", len(backup.AllVolumes(w.store.View())), "2")
		delete(w.broken, "pvc-a")
		w.now(s)
		expectProblem(t, s, "")
		expect(t, "records", len(backup.AllVolumes(w.store.View())), "1")
		expect(t, "former destinations", []int{len(s.Former(first)), len(s.Former(second)), len(s.Former("/etc"))}, "[1 0 0]")
	})
}

func TestStatusOmitsTheDestinationOfAServerThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := newWorld(t, level.Floor), t.TempDir()
		set := w.withSettings()
		s, _ := w.start("s1", t.TempDir(), 0, false)
		_, stop := w.start("s2", t.TempDir(), 0, false)
		w.now(s)
		stop()
		set(settings.Values{"backup-to": dir})
		if got := places(s); len(got) != 1 || got[0].GetLocation() != dir {
			t.Errorf("the destinations are %v", got)
		}
	})
}

func TestFallbackToTheOwnDiskIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Floor)
		set := w.withSettings()
		w.mount = t.TempDir()
		first, stop := w.start("s1", t.TempDir(), 0, false)
		w.now(first)
		w.mount = ""
		added, _ := w.start("s2", t.TempDir(), 0, false)
		w.pass(10 * time.Second)
		if got := places(added)[1]; !strings.Contains(got.GetFallback(), "other servers") || got.GetProblem() != "" {
			t.Errorf("alongside the first server: %v", got)
		}
		stop()
		w.locked(func() { w.members = []string{"s2"} })
		expectProblem(t, added, "although the cluster used")
		set(settings.Values{"backup-to": ""})
		expectProblem(t, added, "")
	})
}

func TestInheritedDirectoryNeedsItsMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := newWorld(t, level.Floor), t.TempDir()
		set := w.withSettings()
		s, _ := w.start("s1", t.TempDir(), 0, false)
		if err := s.remember(t.Context(), used{Location: dir, Separate: true}); err != nil {
			t.Fatal(err)
		}
		set(settings.Values{"backup-to": dir})
		w.now(s)
		expectProblem(t, s, "has not mounted")
		expect(t, "backups", backupsIn(dir), "0")
	})
}

func TestTwinSuspendsPruning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Floor)
		w.keep = 1
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		name := backup.Name{Time: time.Now(), Cluster: "c1", Server: "s1"}
		if err := os.WriteFile(filepath.Join(w.bucket.Dir, name.String()), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		w.pass(time.Minute)
		w.now(s)
		w.now(s)
		expectProblem(t, s, "same identity")
		expect(t, "backups", backupsIn(w.bucket.Dir), "4")
		w.pass(minTwinPause)
		w.now(s)
		expectProblem(t, s, "")
		expect(t, "backups after the twin has stopped", backupsIn(w.bucket.Dir), "1")
	})
}

func TestCheckSettings(t *testing.T) {
	for _, test := range []struct {
		values settings.Values
		valid  bool
	}{
		{settings.Values{"backup-to": ""}, true},
		{settings.Values{"backup-to": "s3://backups", "backup-s3-endpoint": "https://s3.test"}, true},
		{settings.Values{"backup-to": "s3://backups"}, false},
		{settings.Values{"backup-to": "backups"}, false},
		{settings.Values{"backup-every": "10s"}, false},
		{settings.Values{"backup-keep": "501"}, false},
	} {
		if err := CheckSettings(must(settings.Parse(test.values))); (err == nil) != test.valid {
			t.Errorf("%v: %v", test.values, err)
		}
	}
}
