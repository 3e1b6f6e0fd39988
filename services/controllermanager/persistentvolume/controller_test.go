package persistentvolume_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/controllermanager/persistentvolume"
)

// After an in-place restore, the cache can have the restored volume together with the PVC's former version.
func TestStaleClaimDoesNotReleaseItsNewVolume(t *testing.T) {
	ctx := t.Context()
	client := sdktest.New(t).Client(t)
	stale, err := sdk.Create(ctx, client, &corev1.PersistentVolumeClaim{
		Namespace: "default", Name: "data",
		Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "restored"},
	})
	if err != nil {
		t.Fatal(err)
	}
	stale.Spec.VolumeName = "replaced"
	pv := volumebinding.NewLocal(stale, &storagev1.StorageClass{}, "node")
	pv.Name = "restored"
	pv, err = sdk.Create(ctx, client, pv)
	if err != nil {
		t.Fatal(err)
	}
	caches := controller.NewCaches(controller.CachesConfig{Client: client})
	c := persistentvolume.New(client, caches, nil)
	controller.Cache[*corev1.PersistentVolumeClaim](caches).Preload([]*corev1.PersistentVolumeClaim{stale})
	controller.Cache[*corev1.PersistentVolume](caches).Preload([]*corev1.PersistentVolume{pv})
	if _, err := c.Reconcile(ctx, controller.Request{Name: pv.Name}); err != nil {
		t.Fatal(err)
	}
	pv, err = sdk.Get[*corev1.PersistentVolume](ctx, client, "", pv.Name)
	if err != nil || pv.Status.Phase != corev1.VolumeBound {
		t.Errorf("got %v, %v; want a bound volume", pv, err)
	}
}
