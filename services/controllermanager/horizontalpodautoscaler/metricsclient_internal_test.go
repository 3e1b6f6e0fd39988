package horizontalpodautoscaler

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/custommetric"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// responses maps request URIs below /apis/ to bodies. The API external.metrics.k8s.io is built in.
type responses map[string]string

func (all responses) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if strings.Contains(r.URL.Path, custommetric.ExternalGroup) {
		w.Header().Set(custommetric.BuiltInHeader, "true")
		w.Header().Set(custommetric.PartialHeader, `"a node is down"`)
	}
	body, ok := all[strings.TrimPrefix(r.URL.Path, "/apis/")+"?"+r.URL.RawQuery]
	if !ok {
		w.WriteHeader(http.StatusNotFound)
	}
	_, err := w.WriteString(body)
	return w.Result(), err
}

func TestMetricsClient(t *testing.T) {
	c := metricsClient{
		servers:    func() []string { return []string{"server"} },
		resourceOf: func(context.Context, schema.GroupKind) (string, error) { return "ingresses", nil },
		transport: responses{
			"custom.metrics.k8s.io/v1beta1/namespaces/a/pods/*/m?labelSelector=app%3Dweb":    `{"items": [{"describedObject": {"name": "p"}, "value": "1500m"}]}`,
			"custom.metrics.k8s.io/v1beta2/namespaces/a/ingresses.networking.k8s.io/i/m?":    `{"items": [{"value": "8E", "windowSeconds": 10}]}`,
			"custom.metrics.k8s.io/v1beta2/namespaces/a/metrics/m?metricLabelSelector=k%3Dv": `{"items": [{}]}`,
			"external.metrics.k8s.io/v1beta1/namespaces/a/m?labelSelector=k%3Dv":             `{"items": [{"value": "1"}, {"value": "2"}]}`,
			"external.metrics.k8s.io/v1beta1/namespaces/a/empty?":                            `{"items": []}`,
		},
	}
	const selected = `metric: {name: m, selector: {matchLabels: {k: v}}}`
	for spec, want := range map[string]string{
		`{type: Pods, pods: {metric: {name: m}}}`: "{[{p 1500 0s}]  true} <nil>",
		`{type: Object, object: {metric: {name: m}, describedObject: {apiVersion: networking.k8s.io/v1, kind: Ingress, name: i}}}`: "{[{ 4611686018427387904 10s}]  true} <nil>",
		`{type: Object, object: {` + selected + `, describedObject: {apiVersion: v1, kind: Namespace, name: other}}}`:              "an item without a value",
		`{type: External, external: {` + selected + `}}`:                                                                           "{[{ 1000 0s} { 2000 0s}] a node is down false} <nil>",
		`{type: External, external: {metric: {name: empty}}}`:                                                                      "no metrics returned from external metrics API",
		`{type: Pods, pods: {metric: {name: absent}}}`:                                                                             "disable does not name custom-metrics",
	} {
		var m autoscalingv2.MetricSpec
		if err := yaml.UnmarshalStrict([]byte(spec), &m); err != nil {
			t.Fatal(err)
		}
		r, err := c.read(t.Context(), "a", &m, labels.SelectorFromSet(labels.Set{"app": "web"}))
		if got := fmt.Sprint(r, " ", err); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", spec, got, want)
		}
	}
}

// firstIsDown fails requests to the server "a" after a second.
type firstIsDown struct{ responses }

func (f firstIsDown) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == "a" {
		time.Sleep(time.Second)
		return nil, errors.New("no route to host")
	}
	return f.responses.RoundTrip(r)
}

func TestConcurrentFailuresSelectAnotherServer(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := metricsClient{servers: func() []string { return []string{"a", "b", "c"} }, transport: firstIsDown{responses{"m?": "{}"}}}
		at := url.URL{Scheme: "https", Path: "/apis/m"}
		var reads sync.WaitGroup
		for range 3 {
			reads.Go(func() { _, _ = c.get(t.Context(), at) })
		}
		reads.Wait()
		if _, err := c.get(t.Context(), at); err != nil {
			t.Error(err)
		}
	})
}
