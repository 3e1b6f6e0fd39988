package nodeclient

import (
	"io"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/pod"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

func TestRevokeRetainsTheVolumeOfADeletedClaim(t *testing.T) {
	ctx, client := t.Context(), sdktest.New(t).Client(t)
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	meta := metav1.ObjectMeta{Namespace: "default", Name: "db", Finalizers: []string{volumebinding.ClaimProtection}}
	user := &corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{NodeName: "n", Volumes: make([]corev1.Volume, 1)}}
	user.Spec.Volumes[0].PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "db"}
	volume := &corev1.PersistentVolume{Name: "pv"}
	volume.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
	check(sdk.Create(ctx, client, user))
	check(sdk.Create(ctx, client, volume))
	check(sdk.Create(ctx, client, &corev1.PersistentVolumeClaim{ObjectMeta: meta, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pv"}}))
	bound := map[string]any{"status": map[string]any{"phase": corev1.ClaimBound}}
	check(sdk.MergePatch[*corev1.PersistentVolumeClaim](ctx, client, "default", "db", "status", bound))
	check(nil, sdk.Delete[*corev1.PersistentVolumeClaim](ctx, client, "default", "db", sdk.DeleteOptions{}))

	check(nil, retainHeld(ctx, client, "n", io.Discard))
	if held := pod.DeletedClaims(ctx, client, "default", "db"); len(held) != 1 || held[0].Destroys() {
		t.Errorf("got %v", held)
	}
}
