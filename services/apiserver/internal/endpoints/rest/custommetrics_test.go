package rest_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	clientrest "k8s.io/client-go/rest"
	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"

	"github.com/musterhq/muster/internal/model/custommetric"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/security/pki"
	podscrapev1 "github.com/musterhq/muster/proto/muster/podscrape/v1"
	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rest"
	"github.com/musterhq/muster/services/apiserver/internal/features/custommetrics"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
)

// scrapers stands in for the agents. The node "down" is unreachable. Pods whose names begin with "queue"
// report 1.5 for the metric length, and the proxies report an idle Service named "routed".
type scrapers struct{}

func (scrapers) ReachableAddress(_ context.Context, node string) (string, error) {
	if node == "down" {
		return "", errors.New("node down is not responding")
	}
	return node, nil
}

func (s scrapers) PodScrape(_, _ string) (podscrapev1.PodScrapeServiceClient, io.Closer, error) {
	return s, io.NopCloser(nil), nil
}

func (scrapers) Read(_ context.Context, r *podscrapev1.ReadRequest, _ ...grpc.CallOption) (*podscrapev1.ReadResponse, error) {
	out := &podscrapev1.ReadResponse{}
	for _, pod := range r.GetPods() {
		reading := &podscrapev1.Reading{Exposed: r.GetMetric() == "length" && strings.HasPrefix(pod, "queue")}
		if reading.Exposed && r.GetSelector() == "" {
			reading.Value = new(1.5)
		}
		if r.GetRoute().GetKind() == "Service" && r.GetRoute().GetName() == "routed" {
			reading.Value = new(0.0)
		}
		out.Readings = append(out.Readings, reading)
	}
	return out, nil
}

func openWithMetrics(t *testing.T) *door {
	t.Helper()
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	replica := objectstest.NewReplica()
	return openOver(t, replica, func(c *rest.Config) {
		c.Aggregation, err = aggregation.New(aggregation.Config{
			Objects: c.Objects, Store: replica.Store(), Finder: podproxy.New(c.Objects, c.Agents.(*agent)), Authority: ca, Name: "s1", Logger: c.Logger,
		})
		if err != nil {
			t.Fatal(err)
		}
		service := custommetrics.New(c.Objects, scrapers{})
		c.Extension = service
		var running sync.WaitGroup
		running.Go(func() { _ = service.Run(t.Context()) })
		t.Cleanup(running.Wait)
	})
}

// addScrapedPod creates a running pod of the application that its name begins with. Each key becomes a label
// with the pod's name.
func (d *door) addScrapedPod(t *testing.T, namespace, name, node string, keys ...string) {
	t.Helper()
	app := name[:strings.LastIndex(name, "-")]
	pod := &corev1.Pod{
		Name: name, Labels: map[string]string{ingressconfig.ProxyLabel: app}, OwnerReferences: []metav1.OwnerReference{
			{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: app, UID: types.UID(app), Controller: new(true)},
		},
		Spec: corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Name: "main", Image: "busybox", Ports: []corev1.ContainerPort{{Name: "metrics", ContainerPort: 80}}}}},
	}
	for _, key := range keys {
		pod.Labels[key] = name
	}
	d.put(t, "/api/v1/namespaces/"+namespace+"/pods", pod, false)
	pod.Status.Phase = corev1.PodRunning
	d.put(t, "/api/v1/namespaces/"+namespace+"/pods/"+name+"/status", pod, true)
}

const (
	customMetrics   = "/apis/custom.metrics.k8s.io/v1beta2/namespaces/default/"
	externalMetrics = "/apis/external.metrics.k8s.io/v1beta1/namespaces/default/"
)

func (d *door) expectMetric(t *testing.T, path string, code int, want string, headers ...string) {
	t.Helper()
	response, body := d.call(t, "GET", path, "", headers...)
	body += response.Header.Get(custommetric.PartialHeader)
	if response.StatusCode != code || !strings.Contains(body, want) {
		t.Errorf("%s: %d %s, want %d %s", path, response.StatusCode, body, code, want)
	}
}

func TestCustomMetrics(t *testing.T) {
	d := openWithMetrics(t)
	d.put(t, "/api/v1/namespaces", &corev1.Namespace{Name: ingressconfig.Namespace}, false)
	for name, selected := range map[string]string{"routed": "web", "queue": "queue"} {
		d.put(t, "/api/v1/namespaces/default/services", &corev1.Service{Name: name, Spec: corev1.ServiceSpec{
			ClusterIP: "None", Selector: map[string]string{ingressconfig.ProxyLabel: selected},
		}}, false)
	}
	for name, node := range map[string]string{"queue-1": "n1", "queue-2": "n2", "web-1": "n1", "web-2": "down"} {
		d.addScrapedPod(t, "default", name, node)
	}
	d.addScrapedPod(t, ingressconfig.Namespace, "muster-ingress-1", "n1")

	d.expectMetric(t, customMetrics+"services/queue/length", 200, `"value":"3"`)
	d.expectMetric(t, customMetrics+"metrics/length", 200, `"value":"3"`) // The unreachable pod is of another workload.
	d.expectMetric(t, customMetrics+"pods/queue-1/length", 200, `"value":"1500m"`)
	d.expectMetric(t, strings.Replace(customMetrics, "v1beta2", "v1beta1", 1)+"pods/*/length", 200, `"metricName":"length"`)
	d.expectMetric(t, externalMetrics+"length", 200, `{"pod":"queue-2"}`)
	d.expectMetric(t, externalMetrics+"length?labelSelector=a%3Db", 404, "no series of length matches")
	d.expectMetric(t, externalMetrics+"typo", 404, "no pod exposes typo")
	d.expectMetric(t, customMetrics+"services/routed/requests-per-second", 200, `"value":"0"`)
	d.expectMetric(t, customMetrics+"services/queue/requests-per-second", 404, "no route for Service queue")
	d.expectMetric(t, customMetrics+"ingresses.networking.k8s.io/absent/requests-per-second", 404, "not found")
	d.expectMetric(t, "/apis/external.metrics.k8s.io/v1beta1/namespaces/other/length", 404, "there are no pods")
	d.expectMetric(t, "/apis/external.metrics.k8s.io/v1beta1/length", 404, "only within a namespace")
	for _, path := range []string{externalMetrics + "length", customMetrics + "pods/*/length", customMetrics + "services/absent/length"} {
		d.expectMetric(t, path, 403, "forbidden", "X-User: eve")
	}

	d.put(t, "/api/v1/namespaces/default/pods", &corev1.Pod{Name: "new", Spec: corev1.PodSpec{
		Containers: []corev1.Container{{Name: "main", Image: "busybox", Ports: []corev1.ContainerPort{{Name: "metrics", ContainerPort: 80}}}},
	}}, false)
	d.expectMetric(t, externalMetrics+"backlog", 404, "pending pods, such as new")

	d.addScrapedPod(t, "default", "queue-3", "down")
	d.addScrapedPod(t, ingressconfig.Namespace, "muster-ingress-2", "down")
	for _, path := range []string{externalMetrics + "length", customMetrics + "services/queue/length", customMetrics + "services/routed/requests-per-second"} {
		d.expectMetric(t, path, 503, "node down is not responding")
		d.expectMetric(t, path, 200, "node down is not responding", custommetric.PartialHeader+": true")
	}
	d.expectMetric(t, customMetrics+"pods/*/length", 200, "queue-2")
	d.expectMetric(t, customMetrics+"pods/*/length", 200, "such as queue-3", custommetric.PartialHeader+": true")
}

// An evicted pod of a StatefulSet has no replacement yet, so a sum without it is too low.
func TestTerminatingShardIsMissing(t *testing.T) {
	d := openWithMetrics(t)
	d.addScrapedPod(t, "default", "queue-0", "n1")
	d.addScrapedPod(t, "default", "queue-1", "down")
	d.call(t, "DELETE", "/api/v1/namespaces/default/pods/queue-1", "")
	d.expectMetric(t, customMetrics+"metrics/length", 200, `"value":"1500m"`)
	d.addScrapedPod(t, "default", "queue-2", "down", appsv1.StatefulSetPodNameLabel)
	d.call(t, "DELETE", "/api/v1/namespaces/default/pods/queue-2", "")
	d.expectMetric(t, customMetrics+"metrics/length", 503, "such as queue-2")
	d.expectMetric(t, externalMetrics+"length", 503, "such as queue-2")
}

func TestCustomMetricsDiscovery(t *testing.T) {
	d := openWithMetrics(t)
	for _, legacy := range []bool{false, true} {
		client := discovery.NewDiscoveryClientForConfigOrDie(&clientrest.Config{Host: d.URL, QPS: -1})
		client.UseLegacyDiscovery = legacy
		cached := memory.NewMemCacheClient(client)
		if _, err := cached.ServerPreferredResources(); err != nil {
			t.Errorf("legacy %t: %v", legacy, err)
		}
		for _, gv := range new(custommetrics.Service).Versions() {
			if list, err := cached.ServerResourcesForGroupVersion(gv.String()); err != nil || len(list.APIResources) == 0 {
				t.Errorf("legacy %t: %s has %v, %v", legacy, gv, list, err)
			}
		}
	}
}

// prometheus-adapter registers only v1beta1, which must also hide the built-in v1beta2.
func TestAdapterReplacesCustomMetrics(t *testing.T) {
	d := openWithMetrics(t)
	d.put(t, "/apis/apiregistration.k8s.io/v1/apiservices", &apiregistrationv1.APIService{
		Name: "v1beta1.custom.metrics.k8s.io", Spec: apiregistrationv1.APIServiceSpec{
			Group: custommetric.CustomGroup, Version: "v1beta1", GroupPriorityMinimum: 100, VersionPriority: 100, InsecureSkipTLSVerify: true,
			Service: &apiregistrationv1.ServiceReference{Namespace: "default", Name: "adapter", Port: new(int32(443))},
		}}, false)
	d.expectMetric(t, "/apis/custom.metrics.k8s.io", 200, `"versions":[{"groupVersion":"custom.metrics.k8s.io/v1beta1","version":"v1beta1"}]`)
	d.expectMetric(t, customMetrics+"pods/*/length", 404, "the server could not find the requested resource")
	d.expectMetric(t, "/apis/custom.metrics.k8s.io/v1beta1/namespaces/default/pods/*/length", 503, "is not available")
	d.expectMetric(t, externalMetrics+"length", 404, "there are no pods")
	d.call(t, "DELETE", "/apis/apiregistration.k8s.io/v1/apiservices/v1beta1.custom.metrics.k8s.io", "")
	d.expectMetric(t, customMetrics+"pods/*/length", 404, "there are no pods")
}

func TestSleepingPodsLeaveAMetricComplete(t *testing.T) {
	d := openWithMetrics(t)
	d.addScrapedPod(t, "default", "queue-1", "down")
	pod := &corev1.Pod{Name: "queue-1", Status: corev1.PodStatus{
		Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: podsleep.Condition, Status: corev1.ConditionTrue}},
	}}
	d.put(t, "/api/v1/namespaces/default/pods/queue-1/status", pod, true)
	d.expectMetric(t, customMetrics+"metrics/length", 200, `"value":"0"`)
	d.addScrapedPod(t, "default", "queue-2", "n1")
	response, body := d.call(t, "GET", customMetrics+"metrics/length", "")
	if missing := response.Header.Get(custommetric.PartialHeader); missing != "" || !strings.Contains(body, `"value":"1500m"`) {
		t.Errorf("missing %q, body %s", missing, body)
	}
}
