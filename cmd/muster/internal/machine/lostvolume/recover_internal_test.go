package lostvolume

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

func TestDeleteLostKeepsTheRestoredClaim(t *testing.T) {
	ctx, client := t.Context(), sdktest.New(t).Client(t)
	holder := &corev1.PersistentVolumeClaim{Namespace: "default", Name: "db-swap"}
	holder.Spec.VolumeName = "pv"
	holder, err := sdk.Create(ctx, client, holder)
	if err != nil {
		t.Fatal(err)
	}
	v := lost("db", "", 0, time.Hour)
	v.pv = &corev1.PersistentVolume{Name: "pv"}
	v.pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "default", Name: "db-swap"}
	if _, err := sdk.Create(ctx, client, v.pv); err != nil {
		t.Fatal(err)
	}
	own := v
	own.claim = holder
	if err := own.deleteLost(ctx, client); err == nil {
		t.Fatal("the volume of the restored PVC was deleted")
	}
	if err := v.deleteLost(ctx, client); err != nil {
		t.Fatal(err)
	}
	if _, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, client, "default", "db-swap"); !apierrors.IsNotFound(err) {
		t.Errorf("the PVC with the lost volume remains: %v", err)
	}
}
