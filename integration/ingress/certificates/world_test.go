// Package certificates_test checks that a controller manager obtains ACME certificates from Pebble, with
// the real proxy serving the challenges. The tests simulate the load balancer and the proxy's pod.
package certificates_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/controllermanager"
	"github.com/musterhq/muster/services/ingress/proxy"
	"github.com/musterhq/muster/services/ingress/proxy/proxytest"
)

const front = ingressconfig.IngressFrontend

// class is named by the tests' Ingresses. Without one, managed fields tell whose an Ingress is, and
// this cluster keeps none.
var class = "muster"

type world struct {
	*testing.T
	cluster *sdktest.Cluster
	client  *sdk.Client
	proxy   *proxytest.Rig
	pebble  *pebble
	// stop ends the controller manager.
	stop func()
	// While the second proxy lags it has no challenge; missed counts how often it was asked for one.
	lags   atomic.Bool
	missed atomic.Int32
}

func newWorld(t *testing.T, needsAccount bool) *world {
	t.Parallel() // The tests mostly wait for the controller to poll Pebble.
	w := &world{T: t, cluster: sdktest.New(t), proxy: proxytest.New(t)}
	w.client = w.cluster.Client(t)
	w.proxy.Open(&ingressconfig.Shard{Frontend: ingressconfig.Frontend{Name: front}, VirtualHosts: []ingressconfig.VirtualHost{{Port: 80}, {Port: 443}}})
	w.pebble = newPebble(t, int(w.proxy.Addr(front, proxy.Port{Number: 80}).Port()), needsAccount)
	create(w, &corev1.Namespace{ObjectMeta: meta("", "shop")})
	create(w, &corev1.Secret{ObjectMeta: meta("kube-system", "acme-issuer-pebble"), Data: w.pebble.description()})
	create(w, endpoints("default", "kubernetes", "https", 6443, "server"))
	w.playNodes()
	w.manage()
	return w
}

func meta(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}

func endpoints(namespace, service, portName string, port int32, pods ...string) *discoveryv1.EndpointSlice {
	s := &discoveryv1.EndpointSlice{ObjectMeta: meta(namespace, service+"-played"), Ports: []discoveryv1.EndpointPort{{Name: &portName, Port: &port}}}
	s.Labels = map[string]string{discoveryv1.LabelServiceName: service, discoveryv1.LabelManagedBy: "test"}
	for _, pod := range pods {
		s.Endpoints = append(s.Endpoints, discoveryv1.Endpoint{Addresses: []string{"127.0.0.1"}, TargetRef: &corev1.ObjectReference{Name: pod}})
	}
	return s
}

// run runs something until the test ends, or until the returned function is called.
func (w *world) run(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if <-ended != nil {
			w.Error("a part of the cluster has failed")
		}
	})
	w.Cleanup(stop)
	return stop
}

// playNodes gives the proxy its pieces, and the front an address and two proxies.
func (w *world) playNodes() {
	pieces := informer.New[*corev1.Secret](w.client, informer.Options{Namespace: ingressconfig.Namespace})
	pieces.OnChange(func(old, now *corev1.Secret) {
		if now == nil {
			_ = w.proxy.SetShard(old.Name, nil)
		} else if piece, err := ingressconfig.Read(now); err == nil {
			_ = w.proxy.SetShard(now.Name, piece)
		}
	})
	services := informer.New[*corev1.Service](w.client, informer.Options{Namespace: ingressconfig.Namespace})
	services.OnChange(func(_, s *corev1.Service) {
		if s == nil || len(s.Status.LoadBalancer.Ingress) > 0 {
			return
		}
		s = s.DeepCopy()
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{Hostname: "front.test"}}
		_, _ = sdk.UpdateStatus(w.Context(), w.client, s) // After a conflict this is called again.
		_, _ = sdk.Create(w.Context(), w.client, endpoints(s.Namespace, s.Name, "tcp-80", 8000, "first", "second"))
	})
	w.run(pieces.Run)
	w.run(services.Run)
}

// RoundTrip is the API server, which passes requests on to pods.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	pod, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/api/v1/namespaces/muster-ingress/pods/"), ":8000/proxy")
	if pod == "second" && w.lags.Load() {
		w.missed.Add(1)
		path += "-unknown"
	}
	r = r.Clone(r.Context())
	r.URL = &url.URL{Scheme: "http", Host: "front.test", Path: path}
	return (&http.Transport{DialContext: w.proxy.Dial(front), DisableKeepAlives: true}).RoundTrip(r)
}

// manage starts a controller manager, in place of the one that runs.
func (w *world) manage() {
	if w.stop != nil {
		w.stop()
	}
	m, err := controllermanager.New(controllermanager.Config{
		Client: w.client, Identity: "test", API: w, Disable: []string{settings.LoadBalancer},
		LeaseDuration: time.Hour, RenewDeadline: 30 * time.Minute, // a busy machine changes no leader
		Logger: slog.New(slog.NewTextHandler(w.Output(), &slog.HandlerOptions{Level: slog.LevelError})),
	})
	if err != nil {
		w.Fatal(err)
	}
	w.stop = w.run(m.Run)
}

func create[T sdk.Object](w *world, obj T) {
	w.Helper()
	if _, err := sdk.Create(w.Context(), w.client, obj); err != nil {
		w.Fatal(err)
	}
}

func change[T sdk.Object](w *world, namespace, name string, edit func(T)) {
	w.Helper()
	w.until("a change of "+name, func() error {
		obj, err := sdk.Get[T](w.Context(), w.client, namespace, name)
		if err == nil {
			edit(obj)
			_, err = sdk.Update(w.Context(), w.client, obj)
		}
		return err
	})
}

func list[T sdk.Object](w *world, namespace string) []T {
	w.Helper()
	page, err := sdk.List[T](w.Context(), w.client, sdk.ListOptions{Namespace: namespace})
	if err != nil {
		w.Fatal(err)
	}
	return page.Items
}

// ask makes the Ingress of a name, for the host name.test and with the Secret of that name.
func (w *world) ask(name string) {
	ing := &networkingv1.Ingress{ObjectMeta: meta("shop", name), Spec: networkingv1.IngressSpec{
		IngressClassName: &class, TLS: []networkingv1.IngressTLS{{Hosts: []string{name + ".test"}, SecretName: name}},
	}}
	ing.Annotations = map[string]string{"muster.io/certificate": "pebble"}
	route(ing, name+".test")
	create(w, ing)
}

func route(ing *networkingv1.Ingress, host string) {
	rule := networkingv1.IngressRule{Host: host,
		HTTP: &networkingv1.HTTPIngressRuleValue{Paths: []networkingv1.HTTPIngressPath{{
			Path: "/", PathType: new(networkingv1.PathTypePrefix),
			Backend: networkingv1.IngressBackend{Service: &networkingv1.IngressServiceBackend{Name: "web", Port: networkingv1.ServiceBackendPort{Number: 80}}},
		}}}}
	ing.Spec.Rules = append(ing.Spec.Rules, rule)
}

// retry does what a user does who has mended something.
func (w *world) retry(name string) {
	change(w, "shop", name, func(ing *networkingv1.Ingress) { ing.Annotations["muster.io/certificate-retry"] += "x" })
}

func (w *world) until(what string, check func() error) {
	w.Helper()
	if err := poll.Until(w.Context(), check); err != nil {
		w.Fatalf("waiting for %s: %v; events: %q", what, err, w.events(""))
	}
}

// served waits until clients that trust Pebble get a certificate for a host.
func (w *world) served(host string) (leaf *x509.Certificate) {
	w.Helper()
	w.until("a certificate for "+host, func() error {
		raw, err := w.proxy.Dial(front)(w.Context(), "tcp", host+":443")
		if err != nil {
			return err
		}
		defer raw.Close()
		conn := tls.Client(raw, &tls.Config{ServerName: host, RootCAs: w.pebble.roots})
		if err := conn.HandshakeContext(w.Context()); err != nil {
			return err
		}
		leaf = conn.ConnectionState().PeerCertificates[0]
		return nil
	})
	return leaf
}

func (w *world) events(name string) (out []string) {
	for _, e := range list[*corev1.Event](w, "shop") {
		if name == "" || e.InvolvedObject.Name == name {
			out = append(out, e.Reason+" "+e.Message)
		}
	}
	return out
}

// told waits until an Ingress has an event with all these words.
func (w *world) told(name string, words ...string) {
	w.Helper()
	w.until("an event", func() error {
		for _, e := range w.events(name) {
			if !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(e, word) }) {
				w.Log(e)
				return nil
			}
		}
		return fmt.Errorf("none has %q", words)
	})
}
