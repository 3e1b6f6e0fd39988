package autobackup

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	volumehelper "k8s.io/component-helpers/storage/volume"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/localvolume"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
)

func TestCoverageHasClaimsWithoutAVolume(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		s, _ := w.start("a", t.TempDir(), 0, true)
		w.addVolume("lost", "n")
		w.now(s)
		w.deleteVolume("lost")
		for name, annotation := range map[string]string{"lost": volumehelper.AnnBindCompleted, "waits": localvolume.AnnotationRestore, "new": "other"} {
			claim := &corev1.PersistentVolumeClaim{Namespace: "shop", Name: name, Annotations: map[string]string{annotation: "x"}}
			claim.UID = "u"
			if name == "lost" {
				claim.UID, claim.Spec.VolumeName = "lost", "pvc-lost"
			} else if name == "new" {
				claim.UID = "new"
			}
			w.put("persistentvolumeclaims", claim)
		}
		const request = `{"claim":{"namespace":"shop","name":"waits","uid":"u"},"data":{"location":"/old","repository":"r","snapshot":"ab"}}`
		must(w.Apply(t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{
			{Key: &storev1.Key{Resource: "_restores", Name: "u"}, Action: storev1.Action_ACTION_PUT, Value: []byte(request)},
		}}))
		w.now(s)

		got := s.describeVolumes(w.store.View(), volumesIn(w.store.View()))
		if len(got) != 2 {
			t.Fatalf("volumes: %v", got)
		}
		if lost := got[0]; lost.GetState() != backupv1.VolumeState_VOLUME_STATE_UNPROTECTED || lost.GetSnapshot() == "" {
			t.Errorf("the lost PVC does not keep its last backup: %v", lost)
		}
		if waits := got[1]; waits.GetState() != backupv1.VolumeState_VOLUME_STATE_PENDING || !strings.Contains(waits.GetReason(), "/old/r") {
			t.Errorf("the waiting PVC: %v", waits)
		}
	})
}

func TestRestoredClusterListsItsEarlierBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Floor)
		s, stop := w.start("a", t.TempDir(), time.Hour, true)
		w.now(s)
		stop()
		w.pass(48 * time.Hour)
		for e := range w.store.View().List(cluster.BackupsTable, "") { // A restore drops this table.
			must(w.Apply(t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{read[struct{}](w.store.View(), e.Key.Plain()).remove()}}))
		}
		s, _ = w.start("a", t.TempDir(), time.Hour, true)
		w.pass(time.Minute)
		if p := places(s)[0]; len(p.GetFiles()) != 1 || p.GetProblem() != "" {
			t.Errorf("after the restore: %v", p)
		}
		w.pass(firstAfter)
		if p := places(s)[0]; len(p.GetFiles()) != 2 {
			t.Errorf("after the first backup: %v", p)
		}
	})
}

func TestVolumeThatHasLostItsDataIsNotProtected(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		s, _ := w.start("a", t.TempDir(), 0, true)
		w.addVolume("a", "n")
		w.now(s)
		w.addVolume("a", "n", func(pv *corev1.PersistentVolume) { pv.Annotations[localvolume.AnnotationDataLost] = "gone" })
		if got := s.describeVolumes(w.store.View(), volumesIn(w.store.View()))[0]; got.GetState() != backupv1.VolumeState_VOLUME_STATE_FAILED || got.GetSnapshot() == "" {
			t.Error(got)
		}
	})
}
