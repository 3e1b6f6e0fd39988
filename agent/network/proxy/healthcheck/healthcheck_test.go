package healthcheck_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"strconv"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/network/proxy/healthcheck"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var web = types.NamespacedName{Namespace: "default", Name: "web"}

func TestChecks(t *testing.T) {
	service := &corev1.Service{Namespace: web.Namespace, Name: web.Name, Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeLoadBalancer, ClusterIP: "10.96.0.7", ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal, HealthCheckNodePort: 30001}}
	cluster := service.DeepCopy()
	cluster.Name, cluster.Spec.ExternalTrafficPolicy = "cluster", corev1.ServiceExternalTrafficPolicyCluster
	others := service.DeepCopy()
	others.Name, others.Labels = "others", map[string]string{"service.kubernetes.io/service-proxy-name": "other"}
	endpoint := func(address, node string, ready bool) discoveryv1.Endpoint {
		return discoveryv1.Endpoint{Addresses: []string{address}, NodeName: &node, Conditions: discoveryv1.EndpointConditions{Ready: &ready}}
	}
	slice := func(name string) *discoveryv1.EndpointSlice {
		return &discoveryv1.EndpointSlice{
			Namespace: web.Namespace, Labels: map[string]string{discoveryv1.LabelServiceName: name},
			AddressType: discoveryv1.AddressTypeIPv4, Ports: make([]discoveryv1.EndpointPort, 1),
			Endpoints: []discoveryv1.Endpoint{endpoint("10.244.1.2", "a", true), endpoint("10.244.1.3", "a", false), endpoint("10.244.2.2", "b", true)},
		}
	}
	// Two slices of one service, as those of two ports are, have the same pod.
	slices := []*discoveryv1.EndpointSlice{slice("web"), slice("web"), slice("cluster")}
	for node, count := range map[string]int{"a": 1, "b": 1, "c": 0} {
		want := map[types.NamespacedName]healthcheck.Check{web: {Port: 30001, Endpoints: count}}
		if got := healthcheck.Checks([]*corev1.Service{service, cluster, others}, slices, node, false); !reflect.DeepEqual(got, want) {
			t.Errorf("node %s: %v, want %v", node, got, want)
		}
	}
	// Who asks by IPv6 is told of the Service's IPv4 endpoints, unless it has IPv6, too.
	dual := service.DeepCopy()
	dual.Spec.ClusterIPs = []string{"10.96.0.7", "fd00:10:96::7"}
	for s, count := range map[*corev1.Service]int{service: 1, dual: 0} {
		if got := healthcheck.Checks([]*corev1.Service{s}, slices, "a", true)[web]; got != (healthcheck.Check{Port: 30001, Endpoints: count}) {
			t.Errorf("by IPv6, with the addresses %v: %v, want %d endpoints", s.Spec.ClusterIPs, got, count)
		}
	}
}

// rig is a Server on loopback.
type rig struct {
	t       *testing.T
	server  *healthcheck.Server
	healthy atomic.Bool
	failed  int
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t}
	r.server = healthcheck.New(healthcheck.Config{
		Network: "tcp4", Address: "127.0.0.1", Healthy: func() bool { return r.healthy.Load() },
		Failed: func(types.NamespacedName, uint16, error) { r.failed++ }, Logger: slog.New(slog.DiscardHandler),
	})
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- r.server.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return r
}

// taken is a listener at a free port.
func taken(t *testing.T) (net.Listener, uint16) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return listener, uint16(listener.Addr().(*net.TCPAddr).Port)
}

func (r *rig) sync(port uint16, endpoints int) {
	r.server.Sync(r.t.Context(), map[types.NamespacedName]healthcheck.Check{web: {Port: port, Endpoints: endpoints}})
}

func (r *rig) ask(port uint16) (*http.Response, string, error) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Get("http://127.0.0.1:" + strconv.Itoa(int(port)) + "/healthz")
	if err != nil {
		return nil, "", err
	}
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(answer.Body)
	return answer, string(body), err
}

// The text is kube-proxy's, to the byte.
func TestAnswers(t *testing.T) {
	r := newRig(t)
	listener, port := taken(t)
	r.sync(port, 2)
	r.sync(port, 2)
	if r.failed != 1 {
		t.Errorf("told %d times of a port that is not free, want once", r.failed)
	}
	_ = listener.Close()
	for _, tc := range []struct {
		endpoints int
		healthy   bool
		status    int
		body      string
	}{
		{2, true, 200, "{\n\t\"service\": {\n\t\t\"namespace\": \"default\",\n\t\t\"name\": \"web\"\n\t},\n\t\"localEndpoints\": 2,\n\t\"serviceProxyHealthy\": true\n}"},
		{0, true, 503, "{\n\t\"service\": {\n\t\t\"namespace\": \"default\",\n\t\t\"name\": \"web\"\n\t},\n\t\"localEndpoints\": 0,\n\t\"serviceProxyHealthy\": true\n}"},
		{1, false, 503, "{\n\t\"service\": {\n\t\t\"namespace\": \"default\",\n\t\t\"name\": \"web\"\n\t},\n\t\"localEndpoints\": 1,\n\t\"serviceProxyHealthy\": false\n}"},
	} {
		r.healthy.Store(tc.healthy)
		r.sync(port, tc.endpoints)
		answer, body, err := r.ask(port)
		if err != nil {
			t.Fatal(err)
		}
		if answer.StatusCode != tc.status || body != tc.body || answer.Header.Get("X-Load-Balancing-Endpoint-Weight") != strconv.Itoa(tc.endpoints) {
			t.Errorf("%d endpoints: %s %v %s", tc.endpoints, answer.Status, answer.Header, body)
		}
	}
	r.server.Sync(t.Context(), nil)
	if answer, _, err := r.ask(port); err == nil {
		t.Errorf("%s after the service is gone", answer.Status)
	}
}
