package autobackup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

func (w *volumeWorld) evaluate(_ context.Context, _ *corev1.Node, path string) (*volumev1.EvaluateHostPathResponse, error) {
	if slices.Contains(w.absent, path) {
		return &volumev1.EvaluateHostPathResponse{Obstacle: "it does not exist"}, nil
	}
	return &volumev1.EvaluateHostPathResponse{HasData: true}, nil
}

func mounted(pv *corev1.PersistentVolume) { pv.Annotations[localvolume.AnnotationPath] = "/data" }

// withDefaults runs a test after the first backup of a server without options.
func withDefaults(t *testing.T, test func(t *testing.T, w *volumeWorld, s *Service)) {
	inVolumeWorld(t, level.DefaultProtection, func(t *testing.T, w *volumeWorld) {
		w.keep = 0
		w.addNode("n", nodefeatures.Declared()...)
		w.addVolume("a", "n", mounted)
		s, _ := w.start("s1", t.TempDir(), DefaultEvery, true)
		w.pass(11 * time.Minute)
		w.expect(s, "a=PROTECTED")
		test(t, w, s)
	})
}

func TestNewDataIsBackedUpWithinMinutes(t *testing.T) {
	withDefaults(t, func(t *testing.T, w *volumeWorld, s *Service) {
		w.addVolume("b", "n", mounted)
		w.addVolume("unused", "n")
		w.pass(6 * time.Minute)
		w.expect(s, "a=PROTECTED b=PROTECTED unused=PROTECTED")
		w.absent = []string{"/srv/later"}
		w.addHostPod("/srv/db", "/srv/db/wal", "/srv/later")
		w.pass(6 * time.Minute)
		w.expectHostPaths(s, "n:/srv/db=PROTECTED[shop/pod/p] n:/srv/later=UNPROTECTED[shop/pod/p]")
		w.pass(50 * time.Minute)
		expect(t, "backups", len(places(s)[0].GetFiles()), "3")
		expect(t, "problem", places(s)[0].GetProblem(), "")

		w.absent = nil
		w.pass(10 * time.Minute)
		w.expectHostPaths(s, "n:/srv/db=PROTECTED[shop/pod/p] n:/srv/later=PROTECTED[shop/pod/p]")
	})
}

func TestAutomaticInclusionYieldsAndEnds(t *testing.T) {
	withDefaults(t, func(t *testing.T, w *volumeWorld, s *Service) {
		must(0, w.setPolicy(s, "n", "/srv/cache", exclude))
		w.addHostPod("/mnt/media/films", "/srv/cache", "/srv/kept", "/srv/removed")
		w.now(s)
		must(0, w.setPolicy(s, "n", "/mnt/media", exclude))
		w.addHostPod()
		w.absent = []string{"/srv/removed"}
		w.now(s)
		w.expectHostPaths(s, "n:/mnt/media=EXCLUDED[] n:/srv/cache=EXCLUDED[] n:/srv/kept=PROTECTED[]")
	})
}

func TestFailedVolumeIsCountedAndRetriedOnce(t *testing.T) {
	withDefaults(t, func(t *testing.T, w *volumeWorld, s *Service) {
		w.broken["pvc-a"] = errors.New("broken")
		w.pass(110 * time.Minute)
		var failed []uint32
		for _, f := range places(s)[0].GetFiles() {
			failed = append(failed, f.GetVolumesFailed())
		}
		expect(t, "failed volumes, newest backup first", failed, "[1 1 0]")
	})
}

func TestVanishedBackupsAreNotListed(t *testing.T) {
	withDefaults(t, func(t *testing.T, w *volumeWorld, s *Service) {
		empty := func() {
			for _, file := range must(filepath.Glob(w.bucket.Dir + "/*.age")) {
				must(0, os.Remove(file))
			}
		}
		empty()
		w.pass(10 * time.Minute)
		expect(t, "reported", slices.Contains(w.events, "BackupsMissing"), "true")
		expect(t, "replaced", len(must(filepath.Glob(w.bucket.Dir+"/*.age"))), "1")

		empty()
		w.fail("put")
		status := must(s.GetStatus(t.Context(), &backupv1.GetStatusRequest{Check: true})).GetPlaces()[0]
		if len(status.GetFiles()) > 0 || status.GetProblem() == "" {
			t.Errorf("the status is %v", status)
		}
	})
}

func TestScheduledBackupsVerifyEachPackAboutMonthly(t *testing.T) {
	inVolumeWorld(t, level.DefaultProtection, func(t *testing.T, w *volumeWorld) {
		w.verifyMiB = 1024
		w.addVolume("a", "n", mounted)
		must(0, os.WriteFile(w.disk+"/rows", []byte("data"), 0o600))
		w.start("s1", t.TempDir(), 12*time.Hour, true)
		position := func() string { return string(must(os.ReadFile(w.path("pvc-a/muster/verified")))) }
		w.pass(time.Hour)
		first := position()
		w.pass(day)
		expect(t, "verified again after a day", position() != first, "false")
	})
}
