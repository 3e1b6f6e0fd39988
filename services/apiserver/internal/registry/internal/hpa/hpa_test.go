package hpa_test

import (
	"testing"

	autoscalingv1 "k8s.io/api/autoscaling/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry/internal/hpa"
)

func TestAnnotationWithAQuantityOutOfRangeIsIgnored(t *testing.T) {
	for value, kept := range map[string]bool{"1e3": true, "1e-9999": false} {
		var in autoscalingv1.HorizontalPodAutoscaler
		in.Annotations = map[string]string{
			"autoscaling.alpha.kubernetes.io/metrics": `[{"type": "Pods", "pods": {"metricName": "m", "targetAverageValue": "` + value + `"}}]`,
		}
		metrics := hpa.FromV1(&in).Spec.Metrics
		if got := len(metrics) > 0 && metrics[0].Pods != nil; got != kept {
			t.Errorf("%s: the metrics are %v", value, metrics)
		}
	}
}
