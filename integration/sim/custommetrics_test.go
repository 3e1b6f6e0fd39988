package sim_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/sdk"
)

// Workers scale from zero within 10 seconds of a load step, and do not scale down while the queue's metrics
// endpoint fails.
func TestAutoscalingOnQueueLength(t *testing.T) {
	simulate(t, 1, 2, func(t *testing.T, c *sim.Cluster) {
		queue := sim.Deployment("queue", 1)
		queue.Spec.Template.Spec.Containers[0].Ports[0].Name = "metrics"
		sim.Create(c, queue, sim.Deployment("worker", 1))
		var ip string
		c.Eventually(time.Minute, func(ctx context.Context) error {
			pods, err := c.Pods(ctx, "queue")
			if err != nil || len(pods) == 0 || pods[0].Status.PodIP == "" {
				return errors.Join(err, errors.New("the queue has no IP address"))
			}
			ip = pods[0].Status.PodIP
			return nil
		})
		var length atomic.Int64 // negative for a failure
		endpoint := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if length.Load() < 0 {
				w.WriteHeader(http.StatusInternalServerError)
			}
			_, _ = fmt.Fprintln(w, "queue_length", length.Load())
		})}
		listener := must(c.Net.Listen(net.JoinHostPort(ip, "8000")))
		go func() { _ = endpoint.Serve(listener) }()
		defer func() { _ = endpoint.Close() }()

		sim.Create(c, &autoscalingv2.HorizontalPodAutoscaler{
			Namespace: "default", Name: "worker",
			Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
				ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "Deployment", Name: "worker"},
				MinReplicas:    new(int32(0)), MaxReplicas: 5,
				Metrics: []autoscalingv2.MetricSpec{{Type: autoscalingv2.ExternalMetricSourceType, External: &autoscalingv2.ExternalMetricSource{
					Metric: autoscalingv2.MetricIdentifier{Name: "queue_length"},
					Target: autoscalingv2.MetricTarget{Type: autoscalingv2.AverageValueMetricType, AverageValue: new(resource.MustParse("10"))},
				}}},
				Behavior: &autoscalingv2.HorizontalPodAutoscalerBehavior{
					ScaleUp:   &autoscalingv2.HPAScalingRules{Policies: []autoscalingv2.HPAScalingPolicy{{Type: autoscalingv2.PodsScalingPolicy, Value: 5, PeriodSeconds: 15}}},
					ScaleDown: &autoscalingv2.HPAScalingRules{StabilizationWindowSeconds: new(int32(10))},
				},
			},
		})
		expect := func(replicas int32, condition string, within time.Duration) {
			t.Helper()
			c.Eventually(within, func(ctx context.Context) error {
				d := must(sdk.Get[*appsv1.Deployment](ctx, c.Client, "default", "worker"))
				conditions := fmt.Sprint(must(sdk.Get[*autoscalingv2.HorizontalPodAutoscaler](ctx, c.Client, "default", "worker")).Status.Conditions)
				if *d.Spec.Replicas != replicas || !strings.Contains(conditions, condition) {
					return fmt.Errorf("%d replicas and %s, want %d and %q", *d.Spec.Replicas, conditions, replicas, condition)
				}
				return nil
			})
		}
		expect(0, "ScaledToZero True", 30*time.Second)
		step := time.Now()
		length.Store(100)
		expect(5, "ScaledToZero False", 10*time.Second)
		t.Logf("load step until 5 replicas: %s", time.Since(step))
		length.Store(-1)
		time.Sleep(30 * time.Second)
		expect(5, "HTTP status 500", time.Second)
		length.Store(0)
		expect(0, "ScaledToZero True", 20*time.Second)
	})
}
