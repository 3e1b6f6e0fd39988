package readiness_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/readiness"
	"github.com/musterhq/muster/internal/testing/randtest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

func TestUnusedClaimIsReadyWithoutAccessToItsClass(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster := sdktest.New(t)
		cluster.Fail(func(_ string, request any) error {
			if get, ok := request.(*apiv1.GetRequest); ok && get.GetKey().GetName() == "local" {
				return sdktest.Refuse(apierrors.NewForbidden(storagev1.Resource("storageclasses"), "local", errors.New("denied")))
			}
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		w := &readiness.Waiter{Client: cluster.Client(t), Out: io.Discard, Err: io.Discard}
		must(sdk.Create(ctx, w.Client, &corev1.PersistentVolumeClaim{
			Namespace: "a", Name: "data",
			Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: new("local")},
		}))
		claim := readiness.Object{GroupVersionKind: corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"), Namespace: "a", Name: "data"}
		if err := w.Wait(ctx, []readiness.Object{claim}); err != nil {
			t.Error(err)
		}
	})
}
