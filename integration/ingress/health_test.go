package ingress_test

import (
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/testing/poll"
	gateways "github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
)

// checked is a Service that asks for health checks.
func checked(path, more string) string {
	return "{apiVersion: v1, kind: Service, metadata: {name: checked, annotations: {muster.io/health-check-path: " + path +
		", muster.io/health-check-interval: 1s, muster.io/health-check-timeout: 30s, " + more + "}}, spec: {ports: [{name: http, port: 80}]}}"
}

var healthScenes = []scene{
	{name: "health checks", manifests: []string{checked("/up", "muster.io/health-check-host: inner"), ingress("a", "", "a.test Prefix / checked")}, check: (*world).followsChecks},
	{name: "a health check that is wrong", manifests: []string{checked("up", ""), ingress("a", "", "a.test Prefix / checked")},
		warnings: []string{"health checks are disabled for Service default/checked"}, check: func(w *world) {
			w.rig.Service("default", "checked", "http", w.endpoint("checked", 0))
			w.gives("http://a.test/", "checked /")
		}},
	{name: "health checks of gRPC", manifests: []string{checked(ingressconfig.GRPCHealth, ""), ingress("a", "~backend-protocol: GRPC", "a.test Prefix / checked")}, check: func(w *world) {
		server, state, listener := grpc.NewServer(), health.NewServer(), must(net.Listen("tcp", "127.0.0.1:0"))
		healthv1.RegisterHealthServer(server, state)
		go func() { _ = server.Serve(listener) }()
		defer server.Stop()
		state.Shutdown()
		w.rig.SetEndpoints("default", "checked", map[string][]netip.AddrPort{"http": {netip.MustParseAddrPort(listener.Addr().String())}}, nil)
		poll.True(w, "it is out", func() bool { return w.get("http://a.test/").StatusCode == http.StatusServiceUnavailable })
		state.Resume()
		poll.True(w, "it refuses a GET itself", func() bool { return w.get("http://a.test/").StatusCode/100 == 4 })
	}},
}

// followsChecks gives the Service checked a second endpoint that is ill, and then recovers.
func (w *world) followsChecks() {
	var well atomic.Bool
	w.rig.Service("default", "checked", "http", w.endpoint("checked", 0), http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/up" && r.Host == "inner" && !well.Load() {
			out.WriteHeader(http.StatusServiceUnavailable)
		}
		w.endpoint("checked", 1).ServeHTTP(out, r)
	}))
	poll.True(w, "it is out", func() bool { return w.spread(4, "http://a.test/")["checked/0"] == 4 })
	well.Store(true)
	poll.True(w, "it is in", func() bool { return w.spread(4, "http://a.test/")["checked/1"] == 2 })
}

func TestHealthChecksOfAGateway(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.add(checked("/up", "muster.io/health-check-host: inner"), "default")
	cluster := gateways.Cluster{Service: w.cluster.Service, Releases: map[string]string{"GatewayClass": "v1.6.0", "Gateway": "v1.6.0", "HTTPRoute": "v1.6.0"}}
	for obj, text := range map[gateways.Object]string{
		&gatewayv1.GatewayClass{}: "{metadata: {name: muster}, spec: {controllerName: muster.io/gateway}}",
		&gatewayv1.Gateway{}:      "{metadata: {namespace: default, name: door}, spec: {gatewayClassName: muster, listeners: [{name: a, protocol: HTTP, port: 80}]}}",
		&gatewayv1.HTTPRoute{}:    "{metadata: {namespace: default, name: a}, spec: {parentRefs: [{name: door}], rules: [{backendRefs: [{name: checked, port: 80}]}]}}",
	} {
		if err := yaml.UnmarshalStrict([]byte(text), obj); err != nil {
			t.Fatal(err)
		}
		cluster.Objects = append(cluster.Objects, obj)
	}
	front := ingressconfig.GatewayFrontend("default", "door")
	for name, piece := range gateways.Translate(cluster).Shards()[front] {
		w.rig.Set(name, piece)
	}
	w.client = w.rig.Client(front, nil)
	w.followsChecks()
}
