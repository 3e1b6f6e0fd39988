// Package custommetrics implements the custom and external metrics APIs in place of an adapter. Values are
// read on demand from the agents, which scrape the pods and the ingress proxies. A request reads only its own
// namespace.
package custommetrics

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/custommetric"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/podsleep"
	podscrapev1 "github.com/musterhq/muster/proto/muster/podscrape/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/webhookclient"
)

// proxyGrace is how long an ingress proxy that is not ready may still receive requests. After that, a lost
// node no longer prevents every autoscaler in the cluster from scaling down.
const proxyGrace = 5 * time.Minute

// maxSelector limits a metric selector in bytes, because the agents match it against every series of every pod.
const maxSelector = 4096

// Service reads metrics. It is safe for concurrent use.
type Service struct {
	objects *objects.Service
	nodes   nodes
	waiters webhookclient.Waiters
}

// New returns a Service. Run must follow.
func New(objects *objects.Service, agents Agents) *Service {
	return &Service{objects: objects, nodes: nodes{
		agents: agents, ended: make(chan struct{}), conns: map[[2]string]podscrapev1.PodScrapeServiceClient{},
	}}
}

// query asks for a metric of an object, or of each selected pod if the name is "*".
type query struct {
	namespace string
	resource  schema.GroupResource
	name      string
	metric    string
	// objects selects pods, and series the series of each pod.
	objects, series string
}

// result holds the readings that have a value. missing says why it may be incomplete.
type result struct {
	readings []reading
	missing  string
}

// read returns at least one value, or an API error.
func (s *Service) read(ctx context.Context, q query, object registry.Object) (result, error) {
	leave, err := s.waiters.Join(ctx, "the metrics of pods")
	if err != nil {
		return result{}, err
	}
	defer leave()
	if q.metric == custommetric.RequestRate {
		return s.readRequestRate(ctx, q)
	}
	if !model.LegacyValidation.IsValidMetricName(q.metric) {
		return result{}, notFound("%.200q is not a valid metric name in Prometheus' format. If it comes from an adapter, such as KEDA, install the adapter's APIService", q.metric)
	}
	if len(q.series) > maxSelector {
		return result{}, apierrors.NewBadRequest(fmt.Sprintf("the metric selector exceeds the limit of %d bytes", maxSelector))
	}
	if _, err := bounded.LabelSelector(q.series); err != nil {
		return result{}, apierrors.NewBadRequest("invalid metric selector: " + err.Error())
	}
	pods, err := s.podsOf(ctx, q, object)
	if err != nil {
		return result{}, err
	}
	total := q.name != "*"
	pods = slices.DeleteFunc(pods, func(pod *corev1.Pod) bool {
		return pod.DeletionTimestamp != nil && (!total || !isShard(pod))
	})
	if len(pods) == 0 {
		return result{}, notFound("there are no pods that could expose %s", q.metric)
	}
	pods = slices.DeleteFunc(pods, func(pod *corev1.Pod) bool {
		_, err = custommetric.EndpointOf(pod)
		return errors.Is(err, custommetric.ErrNoEndpoint)
	})
	if len(pods) == 0 {
		return result{}, notFound("no pod is scraped for %s: %v", q.metric, err)
	}
	pods, idle := withoutSleeping(pods)
	if len(pods) == 0 {
		return result{readings: idle}, nil
	}
	all := s.nodes.read(ctx, pods, &podscrapev1.ReadRequest{Namespace: q.namespace, Metric: q.metric, Selector: q.series})
	absent := fmt.Sprintf("no pod exposes %s: check the name in the output of the pods' metrics endpoint", q.metric)
	if slices.ContainsFunc(all, reading.GetExposed) {
		absent = fmt.Sprintf("no series of %s matches the selector %q: check the labels in the output of the pods' metrics endpoint", q.metric, q.series)
	} else if i := slices.IndexFunc(pods, func(pod *corev1.Pod) bool { return pod.Status.Phase == corev1.PodPending }); i >= 0 {
		absent += fmt.Sprintf(", or wait until pending pods, such as %s, are running", pods[i].Name)
	}
	return resultOf(all, absent, missingPods(all, total))
}

// withoutSleeping returns the pods that are awake, and a reading of 0 for each of the others. A sleeping pod cannot
// be scraped, and must not make the metric incomplete, which would prevent scaling down.
func withoutSleeping(pods []*corev1.Pod) (awake []*corev1.Pod, idle []reading) {
	for _, pod := range pods {
		if podsleep.Sleeping(pod) {
			idle = append(idle, reading{pod, &podscrapev1.Reading{Value: new(float64)}})
		} else {
			awake = append(awake, pod)
		}
	}
	return awake, idle
}

// isShard reports whether a pod may hold a part of a total that no other pod reports, even while the pod is
// pending or terminating. A StatefulSet's pod on a lost node can be terminating for a long time.
func isShard(pod *corev1.Pod) bool { return pod.Labels[appsv1.StatefulSetPodNameLabel] != "" }

// missingPods describes the pods without a reading that could have contributed a value. Replicas are assumed
// to expose the same metrics, so that a broken pod of an unrelated workload does not prevent scaling down.
// A pending pod has no load.
func missingPods(all []reading, total bool) string {
	exposes := map[string]bool{} // by controller, if any of its pods responded
	controller := func(r reading) string {
		if owner := metav1.GetControllerOfNoCopy(r.pod); owner != nil {
			return string(owner.UID)
		}
		return r.pod.Name
	}
	for _, r := range all {
		if r.GetError() == "" {
			exposes[controller(r)] = exposes[controller(r)] || r.GetExposed()
		}
	}
	var missing []reading
	for _, r := range all {
		exposed, known := exposes[controller(r)]
		counts := exposed || !known
		if r.pod.Status.Phase == corev1.PodPending {
			counts = exposed && total && isShard(r.pod)
		}
		if counts && r.GetError() != "" {
			missing = append(missing, r)
		}
	}
	if len(missing) == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d pods could not be read, such as %s: %s", len(missing), len(all), missing[0].pod.Name, missing[0].GetError())
}

func resultOf(all []reading, absent, missing string) (result, error) {
	found := slices.DeleteFunc(all, func(r reading) bool { return r.Value == nil })
	switch {
	case len(found) > 0:
		return result{found, missing}, nil
	case missing != "":
		return result{}, apierrors.NewServiceUnavailable(missing)
	}
	return result{}, notFound("%s", absent)
}

// readRequestRate reads a route's requests per second from every ingress proxy.
func (s *Service) readRequestRate(ctx context.Context, q query) (result, error) {
	kind, ok := s.kindOf(q.resource)
	if !ok || !slices.Contains(routeResources, q.resource.String()) || q.series != "" {
		return result{}, notFound("%s is an Object metric of an Ingress, HTTPRoute, GRPCRoute or Service, and takes no selector", q.metric)
	}
	proxies, err := s.pods(ctx, ingressconfig.Namespace, ingressconfig.ProxyLabel+"="+ingressconfig.ProxyName)
	if err != nil {
		return result{}, err
	}
	proxies = slices.DeleteFunc(proxies, func(pod *corev1.Pod) bool {
		return pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodPending || slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status != corev1.ConditionTrue && time.Since(c.LastTransitionTime.Time) > proxyGrace
		})
	})
	all := s.nodes.read(ctx, proxies, &podscrapev1.ReadRequest{Namespace: q.namespace, Route: &podscrapev1.Route{Kind: kind.GVK.Kind, Name: q.name}})
	missing := ""
	if i := slices.IndexFunc(all, func(r reading) bool { return r.GetError() != "" }); i >= 0 {
		missing = fmt.Sprintf("the ingress proxy on node %s could not be read: %s", all[i].pod.Spec.NodeName, all[i].GetError())
	}
	return resultOf(all, fmt.Sprintf("the built-in ingress proxy has no route for %s %s: check the class and the events of the Ingress or route", kind.GVK.Kind, q.name), missing)
}

// routeResources are the resources that have the metric custommetric.RequestRate.
var routeResources = []string{"grpcroutes.gateway.networking.k8s.io", "httproutes.gateway.networking.k8s.io", "ingresses.networking.k8s.io", "services"}

// podsOf returns the pods whose series make up an object's metric. A nil object stands for the namespace.
func (s *Service) podsOf(ctx context.Context, q query, object registry.Object) ([]*corev1.Pod, error) {
	var selector *metav1.LabelSelector
	switch o := object.(type) {
	case nil:
		return s.pods(ctx, q.namespace, q.objects)
	case *corev1.Pod:
		return []*corev1.Pod{o}, nil
	case *corev1.Service:
		if len(o.Spec.Selector) > 0 {
			selector = &metav1.LabelSelector{MatchLabels: o.Spec.Selector}
		}
	case *appsv1.Deployment:
		selector = o.Spec.Selector
	case *appsv1.StatefulSet:
		selector = o.Spec.Selector
	case *appsv1.DaemonSet:
		selector = o.Spec.Selector
	}
	if selector == nil {
		return nil, notFound("%s %s selects no pods. The metrics of pods are available for a Pod, Service, Deployment, StatefulSet, DaemonSet or Namespace, and a route has only the metric %s",
			q.resource, q.name, custommetric.RequestRate)
	}
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	if err != nil {
		return nil, err
	}
	return s.pods(ctx, q.namespace, parsed.String())
}

// pods returns the selected pods that have not terminated.
func (s *Service) pods(ctx context.Context, namespace, selector string) ([]*corev1.Pod, error) {
	kind, _ := s.objects.Kinds().ByKind(corev1.SchemeGroupVersion.WithKind("Pod"))
	stored, err := s.objects.ReadList(ctx, objects.Target{Kind: kind, Namespace: namespace}, selector, "status.phase!=Succeeded,status.phase!=Failed")
	if err != nil {
		return nil, err
	}
	var pods []*corev1.Pod
	for _, one := range stored {
		object, err := one.Decode()
		if err != nil {
			return nil, err
		}
		pods = append(pods, object.(*corev1.Pod))
	}
	return pods, nil
}

// kindOf returns a namespaced kind in any of its versions.
func (s *Service) kindOf(resource schema.GroupResource) (*registry.Kind, bool) {
	if k, ok := s.objects.Kinds().ByResource(resource.WithVersion("v1")); ok {
		return k, k.Namespaced
	}
	kinds := s.objects.Kinds().Kinds()
	i := slices.IndexFunc(kinds, func(k *registry.Kind) bool { return k.GroupResource() == resource && k.Namespaced })
	if i < 0 {
		return nil, false
	}
	return kinds[i], true
}

func notFound(format string, args ...any) error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: http.StatusNotFound, Reason: metav1.StatusReasonNotFound, Message: fmt.Sprintf(format, args...),
	}}
}
