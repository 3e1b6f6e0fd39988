package migrate_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func TestVolumeProblemsAreClassified(t *testing.T) {
	key := state.Key{Resource: "persistentvolumes", Name: "pvc-a"}
	for old, want := range map[string]localvolume.ProblemReason{
		`{"epoch":3,"problem":"The move failed: node b is cordoned"}`: localvolume.ProblemMoveFailed,
		`{"epoch":3,"problem":"The promotion failed: no copy"}`:       localvolume.ProblemPromotionFailed,
		`{"epoch":3,"problem":"Node a is not Ready."}`:                localvolume.ProblemPrimaryNotReady,
		`{"epoch":3,"problem":"Node b is full","reason":"NoStandby"}`: localvolume.ProblemNoStandby,
		`{"epoch":3,"problem":"Other words"}`:                         "",
	} {
		c := newRecords(t)
		c.putObject(key, &corev1.PersistentVolume{Name: key.Name, Annotations: map[string]string{localvolume.AnnotationPlacement: old}})
		c.toFloor(nil)
		var pv corev1.PersistentVolume
		c.getObject(key, &pv)
		if got := localvolume.PlacementOf(&pv); got.Reason != want || got.Epoch != 3 || got.Problem == "" {
			t.Errorf("%s has become %+v, want the reason %q", old, got, want)
		}
	}
}
