package sim_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/sdk"
)

// load is shared by the pods of a Deployment.
type load struct {
	mu    sync.Mutex
	cores float64
}

func (l *load) set(cores float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cores = cores
}

// run gives each ready pod its part until ctx ends.
func (l *load) run(ctx context.Context, c *sim.Cluster, name string) {
	for ctx.Err() == nil {
		pods, err := c.Pods(ctx, name)
		ready := map[*corev1.Pod]*sim.Node{}
		for _, p := range pods {
			for _, n := range c.Nodes {
				if err == nil && n.Name == p.Spec.NodeName && p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil {
					ready[p] = n
				}
			}
		}
		l.mu.Lock()
		for p, n := range ready {
			n.Runtime.Work(string(p.UID), "c", l.cores/float64(len(ready)))
		}
		l.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// A Deployment grows within seconds when there is more to do, and shrinks when that has been over
// for a while.
func TestAutoscaling(t *testing.T) {
	simulate(t, 1, 2, func(t *testing.T, c *sim.Cluster) {
		web := sim.Deployment("web", 2)
		web.Spec.Template.Spec.Containers[0].Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m")}
		sim.Create(c, web)
		sim.Create(c, &autoscalingv2.HorizontalPodAutoscaler{
			Namespace: "default", Name: "web",
			Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
				ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "Deployment", Name: "web"},
				MinReplicas:    new(int32(2)), MaxReplicas: 10,
				Metrics: []autoscalingv2.MetricSpec{{Type: autoscalingv2.ResourceMetricSourceType, Resource: &autoscalingv2.ResourceMetricSource{
					Name: corev1.ResourceCPU, Target: autoscalingv2.MetricTarget{Type: autoscalingv2.UtilizationMetricType, AverageUtilization: new(int32(50))},
				}}},
			},
		})
		ctx, cancel := context.WithCancel(t.Context())
		var work load
		var running sync.WaitGroup
		running.Go(func() { work.run(ctx, c, "web") })
		defer func() { cancel(); running.Wait() }()

		replicas := func(want int32, within time.Duration) time.Duration {
			t.Helper()
			began := time.Now()
			c.Eventually(within, func(ctx context.Context) error {
				d, err := sdk.Get[*appsv1.Deployment](ctx, c.Client, "default", "web")
				if err == nil && *d.Spec.Replicas != want {
					hpa, _ := sdk.Get[*autoscalingv2.HorizontalPodAutoscaler](ctx, c.Client, "default", "web")
					err = fmt.Errorf("%d replicas, want %d; status %+v", *d.Spec.Replicas, want, hpa.Status)
				}
				return err
			})
			return time.Since(began)
		}
		work.set(0.1) // the target
		time.Sleep(20 * time.Second)
		replicas(2, time.Second)
		work.set(0.5)
		// The pods of the first step count only 15 s after they became ready.
		t.Logf("10 replicas after %s", replicas(10, 45*time.Second))
		time.Sleep(20 * time.Second)
		replicas(10, time.Second)
		hpa := must(sdk.Get[*autoscalingv2.HorizontalPodAutoscaler](t.Context(), c.Client, "default", "web"))
		hpa.ResourceVersion = "" // Its status changes all the time.
		hpa.Spec.Behavior = &autoscalingv2.HorizontalPodAutoscalerBehavior{
			ScaleDown: &autoscalingv2.HPAScalingRules{StabilizationWindowSeconds: new(int32(30))},
		}
		must(sdk.Update(t.Context(), c.Client, hpa))
		work.set(0.1)
		time.Sleep(25 * time.Second)
		replicas(10, time.Second)
		replicas(2, 20*time.Second)
	})
}
