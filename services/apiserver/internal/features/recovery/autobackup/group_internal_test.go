package autobackup

import (
	"errors"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/restic/remote"
)

func TestFailedCaptureNamesItsPVC(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.addVolume("b", "n")
		w.addPod("p", "a", "b")
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		failure := &remote.VolumeError{Handle: "pvc-b", Err: errors.New("too many files")}
		w.broken["pvc-a"], w.broken["pvc-b"] = failure, failure
		w.now(s)
		if !strings.HasPrefix(w.record("a").Error, "shop/b: ") {
			t.Error(w.record("a").Error)
		}
	})
}
