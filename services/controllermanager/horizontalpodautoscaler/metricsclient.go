package horizontalpodautoscaler

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/custommetric"
	"github.com/musterhq/muster/internal/model/message/kubemessage"
)

const (
	metricsTimeout = 10 * time.Second
	// maxMetricsBody limits a response, in bytes. It fits the values of more than 10,000 pods.
	maxMetricsBody = 8 << 20
)

// errNotServed means that neither the API server nor an adapter serves a version of a metrics API.
var errNotServed = errors.New("the server could not find the requested resource")

// metricsClient reads the custom and external metrics APIs through the API servers' REST port, where an
// adapter's APIService takes precedence.
type metricsClient struct {
	transport http.RoundTripper
	// servers returns the API servers' addresses.
	servers func() []string
	// resourceOf returns the plural name of a kind.
	resourceOf func(context.Context, schema.GroupKind) (string, error)
	// failures selects the server: the next request after a failure goes to another one.
	failures atomic.Uint32
}

// read returns a metric of the autoscaler's namespace.
func (c *metricsClient) read(ctx context.Context, namespace string, m *autoscalingv2.MetricSpec, pods labels.Selector) (Reading, error) {
	path, parameters, err := c.locate(ctx, m, pods)
	if err != nil {
		return Reading{}, err
	}
	api, versions := "custom", []string{custommetric.CustomGroup + "/v1beta2", custommetric.CustomGroup + "/v1beta1"}
	if m.Type == autoscalingv2.ExternalMetricSourceType {
		api, versions = "external", []string{custommetric.ExternalGroup + "/v1beta1"}
	}
	var r Reading
	for _, version := range versions {
		at := url.URL{Scheme: "https", Path: "/apis/" + version + "/namespaces/" + namespace + "/" + path, RawQuery: parameters.Encode()}
		if r, err = c.get(ctx, at); !errors.Is(err, errNotServed) {
			break
		}
	}
	switch {
	case errors.Is(err, errNotServed):
		return r, fmt.Errorf("unable to fetch metrics from %s metrics API: %w. Check that an installed adapter has the metric, or that the setting disable does not name custom-metrics", api, err)
	case err != nil:
		return r, fmt.Errorf("unable to fetch metrics from %s metrics API: %w", api, err)
	case len(r.Values) == 0:
		return r, fmt.Errorf("no metrics returned from %s metrics API", api)
	case m.Type == autoscalingv2.ObjectMetricSourceType && len(r.Values) != 1:
		return r, fmt.Errorf("the custom metrics API returned %d results for one object", len(r.Values))
	}
	return r, nil
}

// locate returns a metric's path within the namespace. Validation ensures that names are single path segments.
func (c *metricsClient) locate(ctx context.Context, m *autoscalingv2.MetricSpec, pods labels.Selector) (path string, parameters url.Values, err error) {
	parameters, key := url.Values{}, "metricLabelSelector"
	var metric autoscalingv2.MetricIdentifier
	switch m.Type {
	case autoscalingv2.PodsMetricSourceType:
		metric, path = m.Pods.Metric, "pods/*/"
		parameters.Set("labelSelector", pods.String())
	case autoscalingv2.ExternalMetricSourceType:
		metric, key = m.External.Metric, "labelSelector"
	default:
		object := m.Object.DescribedObject
		metric, path = m.Object.Metric, "metrics/" // A Namespace is always the autoscaler's own.
		if kind := schema.FromAPIVersionAndKind(object.APIVersion, object.Kind).GroupKind(); kind != (schema.GroupKind{Kind: "Namespace"}) {
			plural, err := c.resourceOf(ctx, kind)
			if err != nil {
				return "", nil, err
			}
			path = schema.GroupResource{Group: kind.Group, Resource: plural}.String() + "/" + object.Name + "/"
		}
	}
	if metric.Selector != nil {
		selector, err := metav1.LabelSelectorAsSelector(metric.Selector)
		if err != nil {
			return "", nil, err
		}
		parameters.Set(key, selector.String())
	}
	return path + metric.Name, parameters, nil
}

// metricsResponse has the fields that all versions of both APIs share, and the message of a Status.
type metricsResponse struct {
	Message string `json:"message"`
	Items   []struct {
		DescribedObject corev1.ObjectReference `json:"describedObject"`
		WindowSeconds   int64                  `json:"windowSeconds"`
		Value           *resource.Quantity     `json:"value"`
	} `json:"items"`
}

func (c *metricsClient) get(ctx context.Context, at url.URL) (Reading, error) {
	servers := c.servers()
	if c.transport == nil || len(servers) == 0 {
		return Reading{}, errors.New("no API server is known")
	}
	failures := c.failures.Load()
	at.Host = servers[failures%uint32(len(servers))]
	ctx, cancel := context.WithTimeout(ctx, metricsTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return Reading{}, err
	}
	request.Header = http.Header{"Accept": {"application/json"}, custommetric.PartialHeader: {"true"}}
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		c.failures.CompareAndSwap(failures, failures+1) // Concurrent failures must not lead back to the same server.
		// After a timeout, wait as for an adapter, so that a hanging one does not occupy every worker.
		return Reading{Adapter: ctx.Err() != nil}, err
	}
	defer func() { _ = response.Body.Close() }()
	return decodeReading(response)
}

func decodeReading(response *http.Response) (Reading, error) {
	r := Reading{Adapter: response.Header.Get(custommetric.BuiltInHeader) == "", Missing: response.Header.Get(custommetric.PartialHeader)}
	if text, err := strconv.Unquote(r.Missing); err == nil {
		r.Missing = text
	}
	var body metricsResponse
	data, err := io.ReadAll(io.LimitReader(response.Body, maxMetricsBody)) // Only a drained connection is reused.
	if err == nil {
		err = bounded.UnmarshalJSON(data, &body)
	}
	switch failed := response.StatusCode != http.StatusOK; {
	case response.StatusCode == http.StatusNotFound && (body.Message == "" || kubemessage.IsUnknownPath(body.Message)):
		return r, errNotServed
	case failed && body.Message != "":
		return r, fmt.Errorf("%.1000s", body.Message)
	case failed:
		return r, fmt.Errorf("HTTP status %d", response.StatusCode)
	case err != nil:
		return r, fmt.Errorf("decode the response: %w", err)
	}
	for _, item := range body.Items {
		if item.Value == nil {
			return r, errors.New("the response has an item without a value")
		}
		const limit = 1 << 62 // MilliValue would overflow.
		milli := int64(max(min(item.Value.AsApproximateFloat64()*1000, limit), -limit))
		if -limit < milli && milli < limit {
			milli = item.Value.MilliValue()
		}
		r.Values = append(r.Values, Value{item.DescribedObject.Name, milli, time.Duration(item.WindowSeconds) * time.Second})
	}
	return r, nil
}
