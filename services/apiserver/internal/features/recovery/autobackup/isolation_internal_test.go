package autobackup

import (
	"context"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
)

func TestHostnameLabelDoesNotRedirectABackup(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.put("nodes", &corev1.Node{
			Name: "relabelled", Labels: map[string]string{corev1.LabelHostname: "n"},
			Status: corev1.NodeStatus{DeclaredFeatures: []string{nodefeatures.VolumeData}},
		})
		w.data.Backup = func(ctx context.Context, node *corev1.Node, volumes []remote.Volume, progress func(string, restic.Progress)) []remote.Result {
			if node.Name != "n" {
				t.Errorf("node %s got the repository key of another node's volume", node.Name)
			}
			return w.backUp(ctx, node, volumes, progress)
		}
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.expect(s, "a=PROTECTED")
	})
}

func TestUnboundPVCDoesNotJoinTheGroupOfAVolume(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.addVolume("b", "n")
		w.put("persistentvolumeclaims", &corev1.PersistentVolumeClaim{
			Namespace: "shop", Name: "unbound", Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pvc-a"},
		})
		w.addPod("p", "unbound", "b")
		w.broken["pvc-b"] = errors.New("the pause was too long")
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.expect(s, "a=PROTECTED b=FAILED")
	})
}
