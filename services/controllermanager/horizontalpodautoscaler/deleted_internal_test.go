package horizontalpodautoscaler

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	autoscalingv2 "k8s.io/api/autoscaling/v2"

	"github.com/musterhq/muster/internal/testing/randtest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
)

type noEvents struct{}

func (noEvents) Event(sdk.Object, string, string, string, ...any) {}

// An autoscaler that is deleted while it looks is forgotten. Else the next one for these pods would
// be one too many.
func TestAutoscalerDeletedDuringReconcileIsForgotten(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster := sdktest.New(t)
		client := cluster.Client(t)
		caches := controller.NewCaches(controller.CachesConfig{Client: client})
		c := New(client, caches, noEvents{})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- caches.Run(ctx) }()
		defer func() { cancel(); <-done }()
		if _, err := sdk.Create(ctx, client, &autoscalingv2.HorizontalPodAutoscaler{
			Namespace: "a", Name: "s",
			Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
				MaxReplicas: 3, ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "Deployment", Name: "s"},
			},
		}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		cluster.Fail(func(_ string, req any) error {
			if _, ok := req.(*apiv1.KindsRequest); !ok || c.autoscalers.Len() == 0 {
				return nil
			}
			err := sdk.Delete[*autoscalingv2.HorizontalPodAutoscaler](ctx, client, "a", "s", sdk.DeleteOptions{})
			for i := 0; i < 100 && c.autoscalers.Len() > 0; i++ {
				time.Sleep(10 * time.Millisecond)
			}
			return err
		})
		if _, err := c.Reconcile(ctx, controller.Request{Namespace: "a", Name: "s"}); err != nil {
			t.Fatal(err)
		}
		if len(c.states.all) != 0 || c.autoscalers.Len() != 0 {
			t.Errorf("%d of %d autoscalers are remembered", len(c.states.all), c.autoscalers.Len())
		}
	})
}
