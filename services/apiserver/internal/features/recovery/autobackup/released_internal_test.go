package autobackup

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
)

func releasedWith(policy corev1.PersistentVolumeReclaimPolicy) func(*corev1.PersistentVolume) {
	return func(pv *corev1.PersistentVolume) {
		pv.Status.Phase, pv.Spec.PersistentVolumeReclaimPolicy = corev1.VolumeReleased, policy
	}
}

func TestVolumeThatIsBeingDeletedDoesNotFailTheBackup(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.broken["pvc-a"] = errors.New("no directory")
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.addVolume("a", "n", releasedWith(corev1.PersistentVolumeReclaimDelete))
		w.now(s)
		w.expect(s, "a=EXCLUDED")
		if problem := places(s)[0].GetProblem(); problem != "" {
			t.Errorf("the destination has the problem %q", problem)
		}
	})
}

func TestRetainedVolumeFailsUnderItsOwnName(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n", releasedWith(corev1.PersistentVolumeReclaimRetain))
		w.broken["pvc-a"] = errors.New("no directory")
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		if problem := places(s)[0].GetProblem(); !strings.HasSuffix(problem, ": pvc-a: no directory") {
			t.Errorf("the destination has the problem %q", problem)
		}
	})
}
