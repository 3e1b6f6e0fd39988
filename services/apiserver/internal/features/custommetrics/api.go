package custommetrics

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	customv1beta1 "k8s.io/metrics/pkg/apis/custom_metrics/v1beta1"
	customv1beta2 "k8s.io/metrics/pkg/apis/custom_metrics/v1beta2"
	externalv1beta1 "k8s.io/metrics/pkg/apis/external_metrics/v1beta1"

	"github.com/musterhq/muster/internal/model/custommetric"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rest"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Versions implements rest.Extension.
func (*Service) Versions() []schema.GroupVersion {
	return []schema.GroupVersion{customv1beta2.SchemeGroupVersion, customv1beta1.SchemeGroupVersion, externalv1beta1.SchemeGroupVersion}
}

// Resources implements rest.Extension. The names of pods' metrics are not listed, because every
// user can read discovery. The list is never empty, which clients would report as an error.
func (*Service) Resources(group string) []metav1.APIResource {
	get := metav1.Verbs{"get"}
	if group == custommetric.ExternalGroup {
		return []metav1.APIResource{{Name: "externalmetrics", Namespaced: true, Kind: "ExternalMetricValueList", Verbs: get}}
	}
	var out []metav1.APIResource
	for _, name := range routeResources {
		out = append(out, metav1.APIResource{Name: name + "/" + custommetric.RequestRate, Namespaced: true, Kind: "MetricValueList", Verbs: get})
	}
	return out
}

// SetHeaders implements rest.Extension.
func (*Service) SetHeaders(response http.Header) { response.Set(custommetric.BuiltInHeader, "true") }

// Get implements rest.Extension. Only a client that understands incomplete results gets them.
func (s *Service) Get(ctx context.Context, r rest.ExtensionRequest, response http.Header) (any, error) {
	partial := r.Header.Get(custommetric.PartialHeader) != ""
	body, missing, err := s.get(ctx, r, partial)
	if err != nil || missing == "" {
		return body, err
	}
	if !partial { // The client would take the sum for the whole.
		return nil, apierrors.NewServiceUnavailable(missing)
	}
	response.Set(custommetric.PartialHeader, strconv.QuoteToASCII(missing))
	return body, nil
}

// get returns the body of the response. If missing is not empty, it says which pods did not contribute to a sum.
func (s *Service) get(ctx context.Context, r rest.ExtensionRequest, partial bool) (body any, missing string, err error) {
	q := query{namespace: r.Namespace, series: r.Parameters.Get("metricLabelSelector")}
	described := corev1.ObjectReference{APIVersion: "v1", Kind: "Namespace", Name: r.Namespace}
	var object registry.Object
	switch external := r.Version.Group == custommetric.ExternalGroup; {
	case r.Namespace == "":
		return nil, "", notFound("metrics are available only within a namespace")
	case external && r.Name == "":
		q.metric, q.series = r.Resource, r.Parameters.Get("labelSelector")
		found, err := s.read(ctx, q, nil)
		return externalList(q, found), found.missing, err
	case !external && r.Resource == "metrics" && r.Name != "" && r.Subresource == "":
		q.metric = r.Name
	case external || r.Subresource == "":
		return nil, "", notFound("the path names no metric")
	case r.Resource == "pods" && r.Name == customv1beta2.AllObjects:
		q.name, q.metric, q.objects = r.Name, r.Subresource, r.Parameters.Get("labelSelector")
		found, err := s.read(ctx, q, nil)
		var items []customv1beta2.MetricValue
		for i, one := range found.readings {
			pod := corev1.ObjectReference{APIVersion: "v1", Kind: "Pod", Namespace: q.namespace, Name: one.pod.Name}
			items = append(items, customValue(q, pod, found.readings[i:i+1]))
		}
		if !partial {
			found.missing = "" // Any client sees which pods have no item.
		}
		return customList(r.Version, items), found.missing, err
	default:
		q.resource, q.name, q.metric = schema.ParseGroupResource(r.Resource), r.Name, r.Subresource
		if object, described, err = s.describedObject(ctx, q); err != nil {
			return nil, "", err
		}
	}
	found, err := s.read(ctx, q, object)
	return customList(r.Version, []customv1beta2.MetricValue{customValue(q, described, found.readings)}), found.missing, err
}

func (s *Service) describedObject(ctx context.Context, q query) (registry.Object, corev1.ObjectReference, error) {
	kind, ok := s.kindOf(q.resource)
	if !ok {
		return nil, corev1.ObjectReference{}, notFound("%.200s is not a namespaced resource", q.resource)
	}
	stored, err := s.objects.Read(ctx, objects.Target{Kind: kind, Namespace: q.namespace, Name: q.name})
	if err != nil {
		return nil, corev1.ObjectReference{}, err
	}
	object, err := stored.Decode()
	return object, corev1.ObjectReference{APIVersion: kind.GVK.GroupVersion().String(), Kind: kind.GVK.Kind, Namespace: q.namespace, Name: q.name}, err
}

// sum adds readings. The window is nil for a gauge.
func sum(readings []reading) (value resource.Quantity, window *int64) {
	var total, seconds float64
	for _, r := range readings {
		total, seconds = total+r.GetValue(), max(seconds, r.GetWindowSeconds())
	}
	if seconds > 0 {
		window = new(int64(math.Round(seconds)))
	}
	const limit = 1 << 62
	milli := math.Round(total * 1000)
	if total > 0 {
		milli = max(milli, 1) // A small value must not scale a workload to zero.
	}
	return *resource.NewMilliQuantity(int64(max(min(milli, limit), -limit)), resource.DecimalSI), window
}

func customValue(q query, described corev1.ObjectReference, readings []reading) customv1beta2.MetricValue {
	out := customv1beta2.MetricValue{DescribedObject: described, Metric: customv1beta2.MetricIdentifier{Name: q.metric}, Timestamp: metav1.NewTime(time.Now())}
	out.Value, out.WindowSeconds = sum(readings)
	return out
}

func customList(version schema.GroupVersion, items []customv1beta2.MetricValue) any {
	kind := metav1.TypeMeta{APIVersion: version.String(), Kind: "MetricValueList"}
	if version == customv1beta2.SchemeGroupVersion {
		return &customv1beta2.MetricValueList{TypeMeta: kind, Items: items}
	}
	out := &customv1beta1.MetricValueList{TypeMeta: kind}
	for _, v := range items {
		out.Items = append(out.Items, customv1beta1.MetricValue{
			DescribedObject: v.DescribedObject, MetricName: v.Metric.Name, Timestamp: v.Timestamp, WindowSeconds: v.WindowSeconds, Value: v.Value,
		})
	}
	return out
}

// externalList has one item for each pod that exposes the metric.
func externalList(q query, found result) *externalv1beta1.ExternalMetricValueList {
	out := &externalv1beta1.ExternalMetricValueList{
		APIVersion: externalv1beta1.SchemeGroupVersion.String(), Kind: "ExternalMetricValueList",
	}
	for i, r := range found.readings {
		item := externalv1beta1.ExternalMetricValue{MetricName: q.metric, MetricLabels: map[string]string{"pod": r.pod.Name}, Timestamp: metav1.NewTime(time.Now())}
		item.Value, item.WindowSeconds = sum(found.readings[i : i+1])
		out.Items = append(out.Items, item)
	}
	return out
}
