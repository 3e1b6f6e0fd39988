package replicaset

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
)

type noEvents struct{}

func (noEvents) Event(sdk.Object, string, string, string, ...any) {}

// TestSetDeletedDuringReconcileIsForgotten deletes a set just before the first
// of its pods is made; the second comes in a batch of its own.
func TestSetDeletedDuringReconcileIsForgotten(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster := sdktest.New(t)
		client := cluster.Client(t)
		caches := controller.NewCaches(controller.CachesConfig{Client: client})
		c := New(client, caches, noEvents{}, nil)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- caches.Run(ctx) }()
		defer func() { cancel(); <-done }()
		set, err := sdk.Create(ctx, client, &appsv1.ReplicaSet{
			Namespace: "a", Name: "s",
			Spec: appsv1.ReplicaSetSpec{Replicas: new(int32(2)), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "s"}},
				Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": "s"}}}},
		})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		cluster.Fail(func(_ string, req any) error {
			if _, ok := req.(*apiv1.TransactRequest); !ok || c.sets.Len() == 0 {
				return nil
			}
			err := sdk.Delete[*appsv1.ReplicaSet](ctx, client, "a", "s", sdk.DeleteOptions{UID: set.UID})
			for i := 0; i < 100 && c.sets.Len() > 0; i++ {
				time.Sleep(10 * time.Millisecond)
			}
			return err
		})
		if _, err := c.Reconcile(ctx, controller.Request{Namespace: "a", Name: "s"}); err != nil {
			t.Fatal(err)
		}
		if again := c.control.Next(set, 0); again != 0 {
			t.Errorf("what the set asked for is waited for, and no set is there: looks again after %v", again)
		}
	})
}
