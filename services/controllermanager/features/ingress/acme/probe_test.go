package acme

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
)

// answering is an API server whose proxies all serve one answer.
type answering string

func (a answering) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(string(a)))}, nil
}

func readySlice(namespace, service, port, pod string) *discoveryv1.EndpointSlice {
	return &discoveryv1.EndpointSlice{
		Namespace: namespace, Name: pod, Labels: map[string]string{discoveryv1.LabelServiceName: service},
		Ports:     []discoveryv1.EndpointPort{{Name: &port, Port: new(int32(8080))}},
		Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"192.0.2.1"}, TargetRef: &corev1.ObjectReference{Name: pod}}},
	}
}

func create[T sdk.Object](t *testing.T, client *sdk.Client, object T) {
	_, isSlice := any(object).(*discoveryv1.EndpointSlice)
	created, err := sdk.Create(t.Context(), client, object)
	if err == nil && !isSlice { // Create drops the status.
		object.SetResourceVersion(created.GetResourceVersion())
		_, err = sdk.UpdateStatus(t.Context(), client, object)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestValidationWaitsForProxiesThatAreStarting(t *testing.T) {
	// The second proxy becomes ready after the key. The node of a proxy that takes longer may be down.
	for startsAfter, want := range map[time.Duration]time.Duration{5 * time.Second: 5 * time.Second, time.Minute: startTimeout} {
		randtest.Bubble(t, func(t *testing.T) {
			client := sdktest.New(t).Client(t)
			meta := metav1.ObjectMeta{Namespace: ingressconfig.Namespace, Name: "web"}
			create(t, client, &appsv1.DaemonSet{ObjectMeta: meta, Status: appsv1.DaemonSetStatus{DesiredNumberScheduled: 2}})
			service := &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Name: "http", Port: challengePort}}}}
			service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
			create(t, client, service)
			create(t, client, readySlice(metav1.NamespaceDefault, "kubernetes", "https", "server"))
			create(t, client, readySlice(meta.Namespace, meta.Name, "http", "first"))

			caches := controller.NewCaches(controller.CachesConfig{Client: client})
			p := newProber(answering("answer"), caches)
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer cancel()
			running.Go(func() { _ = caches.Run(ctx) })
			if err := caches.WaitSynced(ctx); err != nil {
				t.Fatal(err)
			}
			second := time.AfterFunc(startsAfter, func() { create(t, client, readySlice(meta.Namespace, meta.Name, "http", "second")) })
			defer second.Stop()

			began := time.Now()
			err := p.await(ctx, meta.Name, ingressconfig.Challenge{Answer: "answer"}, func() error { return nil })
			extra := time.Since(began) - want - serviceRulesDelay
			if err != nil || extra < 0 || extra > probeInterval {
				t.Errorf("with a proxy that starts after %v, the wait took %v: %v", startsAfter, time.Since(began), err)
			}
		})
	}
}
