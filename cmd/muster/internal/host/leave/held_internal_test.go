package leave

import (
	"io"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

func TestDrainKeepsThePodOfADeletedClaim(t *testing.T) {
	ctx, client := t.Context(), sdktest.New(t).Client(t)
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	meta := metav1.ObjectMeta{Namespace: "default", Name: "db", Finalizers: []string{volumebinding.ClaimProtection}}
	pod := &corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{NodeName: "n", Volumes: make([]corev1.Volume, 1)}}
	pod.Spec.Volumes[0].PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "db"}
	check(sdk.Create(ctx, client, pod))
	check(sdk.Create(ctx, client, &corev1.PersistentVolumeClaim{ObjectMeta: meta, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pv"}}))
	bound := map[string]any{"status": map[string]any{"phase": corev1.ClaimBound}}
	check(sdk.MergePatch[*corev1.PersistentVolumeClaim](ctx, client, "default", "db", "status", bound))
	check(nil, sdk.Delete[*corev1.PersistentVolumeClaim](ctx, client, "default", "db", sdk.DeleteOptions{}))

	err := (&Departure{node: "n", asNode: client}).movePods(ctx, io.Discard, time.Second, true)
	if err == nil || !strings.Contains(err.Error(), volumebinding.RetainCommand("pv")) {
		t.Errorf("got %v", err)
	}
}
