package horizontalpodautoscaler_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/services/controllermanager/horizontalpodautoscaler"
)

// Each has a target of 10, and scales down without delay.
const (
	immediate = `{maxReplicas: 10, behavior: {scaleUp: {stabilizationWindowSeconds: 0, policies: [{type: Pods, value: 10, periodSeconds: 1}]}, ` +
		`scaleDown: {stabilizationWindowSeconds: 0, policies: [{type: Pods, value: 10, periodSeconds: 1}]}}, `
	perPod     = immediate + `metrics: [{type: Pods, pods: {metric: {name: m}, target: {type: AverageValue, averageValue: 10}}}]}`
	perReplica = immediate + `minReplicas: 0, metrics: [{type: External, external: {metric: {name: m}, target: {type: AverageValue, averageValue: 10}}}]}`
	inTotal    = immediate + `minReplicas: 0, metrics: [{type: Object, object: {describedObject: {kind: Service, name: s}, metric: {name: m}, target: {type: Value, value: 10}}}]}`
)

// reading returns r with values for the pods p0, p1 and so on. Without values, it fails.
func reading(r horizontalpodautoscaler.Reading, window time.Duration, values ...int64) horizontalpodautoscaler.MetricReader {
	for i, v := range values {
		r.Values = append(r.Values, horizontalpodautoscaler.Value{Object: fmt.Sprint("p", i), Milli: v * 1000, Window: window})
	}
	return func(*autoscalingv2.MetricSpec, labels.Selector) (horizontalpodautoscaler.Reading, error) {
		if len(values) == 0 {
			return r, errors.New("no such metric")
		}
		return r, nil
	}
}

func TestCustomMetrics(t *testing.T) {
	whole, partial := horizontalpodautoscaler.Reading{}, horizontalpodautoscaler.Reading{Missing: "a node is down"}
	for _, tt := range []struct {
		name, spec, pods string
		read             horizontalpodautoscaler.MetricReader
		want             string
	}{
		{"pods above", perPod, "1 1", reading(whole, 0, 20, 30), "5" + rescaled},
		{"pods within tolerance", perPod, "1 1", reading(whole, 0, 10, 11), "2" + stays},
		{"a pod without series counts with its target", perPod, "1 1 1 1", reading(whole, 0, 1, 1, 1), "2" + rescaled},
		{"a failed scrape removes no pod", perPod, "1 1 1 1", reading(partial, 0, 1, 1, 1), "4 SucceededGetScale FailedGetPodsMetric"},
		{"a failed scrape allows more pods", perPod, "1 1", reading(partial, 0, 40), "4" + rescaled},
		{"load that moved to new pods counts once", perPod, "1 1 new:1 new:1", reading(whole, time.Second, 20, 20, 10, 10), "4" + stays},
		{"only new pods", perPod, "new:1", reading(whole, time.Second, 20), "2" + rescaled},
		{"a sum", perReplica, "1", reading(whole, 0, 20, 11), "4" + rescaled},
		{"a sum of zero", perReplica, "1 1", reading(whole, 0, 0), "0" + rescaled},
		{"a negative sum", perReplica, "1 1", reading(whole, 0, -50), "0" + rescaled},
		{"no sum", perReplica, "1 1", reading(whole, 0), "2 SucceededGetScale FailedGetExternalMetric"},
		{"a low partial sum", perReplica, "1 1", reading(partial, 0, 0), "2 SucceededGetScale FailedGetExternalMetric"},
		{"a high partial sum", perReplica, "1 1", reading(partial, 0, 50), "5" + rescaled},
		{"a value multiplies the ready pods", inTotal, "1 1 pending", reading(whole, 0, 20), "4" + rescaled},
		{"a high value keeps starting pods", inTotal, "pending pending pending", reading(whole, 0, 20), "3" + stays},
		{"a low value keeps one pod", inTotal, "pending pending", reading(whole, 0, 1), "1" + rescaled},
		{"paused by a user", perReplica, "", reading(whole, 0, 50), "0 SucceededGetScale ScalingDisabled"},
	} {
		o := observe(tt.spec, tt.pods, int32(len(strings.Fields(tt.pods))))
		o.Read = tt.read
		if got := outcome(o, horizontalpodautoscaler.Decide(o)); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}

// next applies a plan, and advances the time by one sync period.
func next(o *horizontalpodautoscaler.Observed) horizontalpodautoscaler.Plan {
	plan := horizontalpodautoscaler.Decide(*o)
	o.Autoscaler.Status, o.History, o.Now = plan.Status, plan.History, o.Now.Add(2*time.Second)
	if plan.Replicas != nil {
		o.Scale.Spec.Replicas = *plan.Replicas
	}
	return plan
}

func TestScaleFromZero(t *testing.T) {
	for name, disturb := range map[string]func(*horizontalpodautoscaler.Observed, horizontalpodautoscaler.Plan){
		"undisturbed": func(*horizontalpodautoscaler.Observed, horizontalpodautoscaler.Plan) {},
		"the leader crashed after scaling": func(o *horizontalpodautoscaler.Observed, p horizontalpodautoscaler.Plan) {
			o.Autoscaler.Status, o.History = *p.Before, horizontalpodautoscaler.History{}
		},
		"the response to scaling was lost": func(o *horizontalpodautoscaler.Observed, p horizontalpodautoscaler.Plan) {
			o.Autoscaler.Status, o.History = p.Failed(errors.New("timeout")).Status, horizontalpodautoscaler.History{}
		},
		"the cache is stale": func(o *horizontalpodautoscaler.Observed, _ horizontalpodautoscaler.Plan) {
			o.Autoscaler.Status = autoscalingv2.HorizontalPodAutoscalerStatus{}
		},
	} {
		o := observe(perReplica, "1", 1)
		o.Read = reading(horizontalpodautoscaler.Reading{}, 0, 0)
		disturb(&o, next(&o))
		next(&o)
		if o.Scale.Spec.Replicas != 0 {
			t.Fatalf("%s: %d replicas, want 0", name, o.Scale.Spec.Replicas)
		}
		o.Read = reading(horizontalpodautoscaler.Reading{}, 0, 50)
		for _, c := range next(&o).Status.Conditions {
			if (c.Type == autoscalingv2.ScaledToZero && c.Status != corev1.ConditionFalse) || o.Scale.Spec.Replicas != 5 {
				t.Errorf("%s: %d replicas, %+v", name, o.Scale.Spec.Replicas, c)
			}
		}
	}
}

// Applying one ratio every two seconds would multiply the replicas again and again.
func TestRatioIsAppliedOncePerHoldPeriod(t *testing.T) {
	for spec, adapter := range map[string]bool{perPod: true, inTotal: false} {
		o, queries := observe(spec, "1", 1), 0
		o.Read = func(m *autoscalingv2.MetricSpec, s labels.Selector) (horizontalpodautoscaler.Reading, error) {
			queries++
			values := []int64{20}
			if m.Pods != nil {
				values = append(values, 20)
			}
			return reading(horizontalpodautoscaler.Reading{Adapter: adapter}, 0, values...)(m, s)
		}
		var got []int32
		for range 9 {
			next(&o)
			o.Pods = observe(spec, strings.Repeat("1 ", int(o.Scale.Spec.Replicas)), 0).Pods
			got = append(got, o.Scale.Spec.Replicas)
		}
		if fmt.Sprint(got) != "[2 2 2 2 2 2 2 2 4]" || queries != 2 {
			t.Errorf("adapter %t: replicas %v after %d queries", adapter, got, queries)
		}
	}
}
