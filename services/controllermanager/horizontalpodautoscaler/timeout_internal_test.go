package horizontalpodautoscaler

import (
	"net/http"
	"slices"
	"testing"
	"time"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/testing/randtest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
)

// slowAdapter responds after this time.
type slowAdapter time.Duration

func (d slowAdapter) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case <-time.After(time.Duration(d)):
		return responses{"external.metrics.k8s.io/v1beta1/namespaces/a/m?": `{"items": [{"value": "1"}]}`}.RoundTrip(r)
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func TestReadingAllMetricsHasATimeLimit(t *testing.T) {
	var target autoscalingv1.Scale
	var hpa autoscalingv2.HorizontalPodAutoscaler
	for text, into := range map[string]any{
		`{metadata: {namespace: a, name: s}, spec: {replicas: 1}, status: {replicas: 1, selector: a=b}}`: &target,
		`{metadata: {namespace: a, name: s}, spec: {minReplicas: 1, maxReplicas: 1,
		  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: s},
		  metrics: [{type: External, external: {metric: {name: m}, target: {type: AverageValue, averageValue: "1"}}}]}}`: &hpa,
	} {
		if err := yaml.UnmarshalStrict([]byte(text), into); err != nil {
			t.Fatal(err)
		}
	}
	hpa.Spec.Metrics = slices.Repeat(hpa.Spec.Metrics, 10)
	for delay, want := range map[time.Duration]time.Duration{2900 * time.Millisecond: 29 * time.Second, 3100 * time.Millisecond: readTimeout} {
		randtest.Bubble(t, func(t *testing.T) {
			cluster := sdktest.New(t)
			cluster.Fail(func(_ string, req any) error {
				if get, ok := req.(*apiv1.GetRequest); ok {
					get.Key.Type = sdk.TypeName(&target) // The fake has no scale subresource.
				}
				return nil
			})
			client := cluster.Client(t)
			c := New(client, controller.NewCaches(controller.CachesConfig{Client: client}), noEvents{}).WithAPI(slowAdapter(delay))
			c.metrics.servers = func() []string { return []string{"server"} }
			scale, err := sdk.Create(t.Context(), client, target.DeepCopy())
			if err != nil {
				t.Fatal(err)
			}
			scale.Status = target.Status
			if _, err := sdk.UpdateStatus(t.Context(), client, scale); err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			if plan, err := c.evaluate(t.Context(), &hpa, c.states.of(&hpa)); err != nil || time.Since(start) != want {
				t.Errorf("took %v instead of %v: %v, %v", time.Since(start), want, plan.Status.Conditions, err)
			}
		})
	}
}
