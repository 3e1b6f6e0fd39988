package rest_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	apidiscoveryv2 "k8s.io/api/apidiscovery/v2"
	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rest"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
)

const things = "/apis/a.example/v1/namespaces/default/things"

// extension is the server of an aggregated API: a.example/v1. It believes a front proxy's
// certificate only, and hangs until the test ends where it is asked to.
func extension(t *testing.T, ca *pki.CA) (port string) {
	t.Helper()
	ended := make(chan struct{})
	mux := http.NewServeMux()
	document := func(path, body string) {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) })
	}
	document("/apis/a.example/v1", `{"kind": "APIResourceList", "groupVersion": "a.example/v1", "resources": [
		{"name": "things", "singularName": "thing", "namespaced": true, "kind": "Thing", "verbs": ["get", "list"]},
		{"name": "things/status", "namespaced": true, "kind": "Thing", "verbs": ["get"]}]}`)
	document("/openapi/v3", `{"paths": {"apis/a.example/v1": {"serverRelativeURL": "/openapi/v3/apis/a.example/v1?hash=A"}}}`)
	document("/openapi/v3/apis/a.example/v1", `{"openapi": "3.0.0", "of": "things"}`)
	document("/openapi/v2", `{"swagger": "2.0", "definitions": {"io.k8s.api.core.v1.Pod": {"type": "string"}}, "paths": {
		"/api/v1/pods": {"get": {"operationId": "lie"}},
		"/apis/a.example/v1/things": {"get": {"operationId": "listThings", "responses": {"200": {"description": "OK", "schema": {"$ref": "#/definitions/io.k8s.api.core.v1.Pod"}}}}}}}`)
	mux.HandleFunc(things+"/", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("X-Certificate", r.TLS.PeerCertificates[0].Subject.CommonName)
		w.WriteHeader(http.StatusCreated)
		_ = json.NewEncoder(w).Encode(map[string]any{"method": r.Method, "uri": r.URL.RequestURI(), "body": string(body), "host": r.Host, "header": r.Header})
	})
	mux.HandleFunc(things+"/away", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "https://192.0.2.1/", http.StatusFound)
	})
	mux.HandleFunc(things+"/hang", func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-ended:
		case <-r.Context().Done():
		}
		panic(http.ErrAbortHandler) // Returning would send a 200, which can overtake the timeout.
	})
	mux.HandleFunc(things+"/endless", func(w http.ResponseWriter, r *http.Request) {
		for r.Context().Err() == nil {
			if _, err := w.Write(make([]byte, 64<<10)); err != nil {
				break
			}
		}
		panic(http.ErrAbortHandler) // Returning would complete the response.
	})
	mux.HandleFunc(things+"/ws/console", func(w http.ResponseWriter, r *http.Request) {
		conn, err := (&websocket.Upgrader{Subprotocols: []string{"plain"}}).Upgrade(w, r, nil)
		if err != nil {
			return
		}
		defer conn.Close()
		_ = conn.WriteMessage(websocket.TextMessage, []byte(r.Header.Get("X-Remote-User")+" "+r.Header.Get("Sec-Websocket-Protocol")))
	})
	mux.HandleFunc(things, func(w http.ResponseWriter, r *http.Request) { // a watch
		fmt.Fprintln(w, `{"type": "ADDED"}`)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})

	front, err := ca.FrontProxy()
	if err != nil {
		t.Fatal(err)
	}
	certPEM, keyPEM, err := ca.Issue(pki.Identity{User: "svc"}, []string{"svc.default.svc"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	own, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		t.Fatal(err)
	}
	clients := x509.NewCertPool()
	clients.AppendCertsFromPEM(front.CertificatePEM())
	server := httptest.NewUnstartedServer(mux)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients}
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	t.Cleanup(func() { close(ended); server.Close() })
	_, port, err = net.SplitHostPort(server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// openWithExtension opens a door with the API a.example/v1, which is available.
func openWithExtension(t *testing.T, spec func(*apiregistrationv1.APIServiceSpec)) *door {
	t.Helper()
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	replica := objectstest.NewReplica()
	var aggregator *aggregation.Aggregator
	d := openOver(t, replica, func(c *rest.Config) {
		c.Gate = fairness.New(fairness.Limits{Seats: 2, Queue: 2, Wait: 10 * time.Second})
		aggregator, err = aggregation.New(aggregation.Config{
			Objects: c.Objects, Store: replica.Store(), Finder: podproxy.New(c.Objects, c.Agents.(*agent)), Authority: ca, Name: "s1", Logger: c.Logger,
		})
		if err != nil {
			t.Fatal(err)
		}
		c.Aggregation = aggregator
	})
	d.addBackends(t, extension(t, ca))
	port := int32(80)
	api := &apiregistrationv1.APIService{Name: "v1.a.example", Spec: apiregistrationv1.APIServiceSpec{
		Group: "a.example", Version: "v1", GroupPriorityMinimum: 17790, VersionPriority: 10, CABundle: ca.CertificatePEM(),
		Service: &apiregistrationv1.ServiceReference{Namespace: "default", Name: "svc", Port: &port},
	}}
	if spec != nil {
		spec(&api.Spec)
	}
	d.put(t, "/apis/apiregistration.k8s.io/v1/apiservices", api, false)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = aggregator.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	return d
}

// condition waits until somebody has said whether the API is available.
func (d *door) condition(t *testing.T) apiregistrationv1.APIServiceCondition {
	t.Helper()
	var api apiregistrationv1.APIService
	poll.True(t, "the APIService has a condition", func() bool {
		_, body := d.call(t, "GET", "/apis/apiregistration.k8s.io/v1/apiservices/v1.a.example", "")
		if err := json.Unmarshal([]byte(body), &api); err != nil {
			t.Fatal(err)
		}
		return len(api.Status.Conditions) > 0
	})
	return api.Status.Conditions[0]
}

func TestAggregatedAPIsAreProxied(t *testing.T) {
	d := openWithExtension(t, nil)
	if got := d.condition(t); got.Reason != "Passed" {
		t.Fatalf("not available: %+v", got)
	}
	response, body := d.call(t, "POST", things+"/a%2Fb?c=d", "text", "Authorization: Bearer secret", "X-Remote-User: root",
		"X-Remote-Group: g", "X-Remote-Extra-A: b", "Impersonate-User: x", "Connection: X-Remote-User")
	var got struct {
		Method, URI, Body, Host string
		Header                  http.Header
	}
	if err := json.Unmarshal([]byte(body), &got); err != nil {
		t.Fatalf("%d %s: %v", response.StatusCode, body, err)
	}
	if response.StatusCode != 201 || got.Method != "POST" || got.URI != things+"/a/b?c=d" || got.Body != "text" || got.Host != "svc.default.svc:80" {
		t.Errorf("%d %+v", response.StatusCode, got)
	}
	if name := response.Header.Get("X-Certificate"); name != pki.UserFrontProxy {
		t.Errorf("the certificate is that of %q", name)
	}
	for name, want := range map[string][]string{
		"Authorization": nil, "Impersonate-User": nil, "X-Remote-Extra-A": nil,
		"X-Remote-User": {"kubernetes-admin"}, "X-Remote-Group": {"system:masters"},
	} {
		if !slices.Equal(got.Header[name], want) {
			t.Errorf("%s: %q, want %q", name, got.Header[name], want)
		}
	}
	for _, test := range []struct {
		path, header string
		code         int
		want         string
	}{
		{things + "/away", "", 502, "attempted to redirect this request"},
		{things + "/hang?timeout=50ms", "", 504, "did not complete within the allotted timeout"},
		{things + "/a", "X-User: somebody", 403, `cannot get resource \"things\" in API group \"a.example\" in the namespace \"default\"`},
		{"/apis/a.example/v1/namespaces/other/../default/things/a", "", 404, "could not find the requested resource"},
		{"/apis/a.example/v1/namespaces//things", "X-User: somebody", 403, "at the cluster scope"},
		{"/apis/a.example/v1", "", 200, `"singularName": "thing"`},
		{"/openapi/v3/apis/a.example/v1", "", 200, `"of": "things"`},
	} {
		response, body := d.call(t, "GET", test.path, "", cmp.Or(test.header, "Accept: */*"))
		if response.StatusCode != test.code || !strings.Contains(body, test.want) {
			t.Errorf("%s: %d %s, want %d %s", test.path, response.StatusCode, body, test.code, test.want)
		}
	}
	if event := d.stream(t, things+"?watch=true&timeout=1ms")(); event.Type != "ADDED" {
		t.Errorf("a watch begins with %+v", event)
	}
	dialer := websocket.Dialer{Subprotocols: []string{"base64url.bearer.authorization.k8s.io.c2VjcmV0", "plain"}}
	conn, _, err := dialer.Dial("ws"+strings.TrimPrefix(d.URL, "http")+things+"/ws/console", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, data, err := conn.ReadMessage(); err != nil || string(data) != "kubernetes-admin plain" {
		t.Errorf("by WebSocket: %q, %v", data, err)
	}
}

func TestAggregatedAPIsAreDiscovered(t *testing.T) {
	d := openWithExtension(t, nil)
	d.condition(t)
	_, body := d.call(t, "GET", "/apis", "", "Accept: application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList")
	var all apidiscoveryv2.APIGroupDiscoveryList
	if err := json.Unmarshal([]byte(body), &all); err != nil {
		t.Fatal(err)
	}
	if a, b, c := all.Items[0].Name, all.Items[1].Name, all.Items[2].Name; a != "apiregistration.k8s.io" || b != "apps" || c != "a.example" {
		t.Errorf("the groups begin with %s, %s and %s", a, b, c)
	}
	v := all.Items[2].Versions[0]
	if v.Freshness != apidiscoveryv2.DiscoveryFreshnessCurrent || len(v.Resources) != 1 || v.Resources[0].Subresources[0].Subresource != "status" {
		t.Errorf("the version is %+v", v)
	}
	if _, body := d.call(t, "GET", "/apis/a.example", ""); !strings.Contains(body, `"preferredVersion":{"groupVersion":"a.example/v1","version":"v1"}`) {
		t.Errorf("the group is %s", body)
	}
	poll.True(t, "the OpenAPI index lists the aggregated API", func() bool {
		_, body = d.call(t, "GET", "/openapi/v3", "")
		return strings.Contains(body, "hash=A")
	})
	_, body = d.call(t, "GET", "/openapi/v2", "")
	var doc struct {
		Paths map[string]map[string]json.RawMessage
	}
	if err := json.Unmarshal([]byte(body), &doc); err != nil {
		t.Fatal(err)
	}
	if got := string(doc.Paths["/apis/a.example/v1/things"]["get"]); !strings.Contains(got, "io.k8s.api.core.v1.Pod_v2") {
		t.Errorf("things are listed as %s", got)
	}
	if got := string(doc.Paths["/api/v1/pods"]["get"]); strings.Contains(got, "lie") {
		t.Error("another server described what is not its own")
	}
}

// A server that hangs or sends without end harms nobody who asks for something else.
func TestAggregatedAPIFailuresAreContained(t *testing.T) {
	d := openWithExtension(t, nil)
	d.condition(t)
	var asked sync.WaitGroup
	for range 8 {
		asked.Go(func() { d.call(t, "GET", things+"/hang?timeout=2s", "") })
	}
	for range 8 {
		if response, body := d.call(t, "GET", "/api/v1/namespaces/default", ""); response.StatusCode != 200 {
			t.Errorf("the namespace: %d %s", response.StatusCode, body)
		}
	}
	// A timeout before the response has begun gives a 504, so the timeout grows until it comes later.
	for timeout, status := 100*time.Millisecond, http.StatusGatewayTimeout; status == http.StatusGatewayTimeout && timeout < poll.Limit; timeout *= 2 {
		response, err := d.Client().Get(d.URL + things + "/endless?timeout=" + timeout.String())
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.Copy(io.Discard, response.Body)
		response.Body.Close()
		status = response.StatusCode
		if status != http.StatusGatewayTimeout && err == nil {
			t.Errorf("a response that was cut off seems to be whole: %s", response.Status)
		}
	}
	asked.Wait()
}

// Who is not whom the APIService names gets no request.
func TestAggregatedServersAreVerified(t *testing.T) {
	foreign, err := pki.NewCA("foreign")
	if err != nil {
		t.Fatal(err)
	}
	for name, spec := range map[string]func(*apiregistrationv1.APIServiceSpec){
		"certificate signed by unknown authority":                   func(s *apiregistrationv1.APIServiceSpec) { s.CABundle = foreign.CertificatePEM() },
		`service/none in "default" is not present`:                  func(s *apiregistrationv1.APIServiceSpec) { s.Service.Name = "none" },
		`cannot find endpointslices for service/empty in "default"`: func(s *apiregistrationv1.APIServiceSpec) { s.Service.Name = "empty" },
		`service/svc in "default" is not listening on port 81`:      func(s *apiregistrationv1.APIServiceSpec) { *s.Service.Port = 81 },
	} {
		t.Run(name, func(t *testing.T) {
			d := openWithExtension(t, spec)
			if got := d.condition(t); got.Status != apiregistrationv1.ConditionFalse || !strings.Contains(got.Message, name) {
				t.Errorf("condition %+v", got)
			}
			if response, body := d.call(t, "GET", things+"/a", ""); response.StatusCode != 503 || !strings.Contains(body, "APIService v1.a.example is not available") {
				t.Errorf("%d %s", response.StatusCode, body)
			}
		})
	}
	d := openWithExtension(t, func(s *apiregistrationv1.APIServiceSpec) { s.CABundle, s.InsecureSkipTLSVerify = nil, true })
	if got := d.condition(t); got.Reason != "Passed" {
		t.Errorf("unverified: %+v", got)
	}
}

// Who installs metrics-server gets its answers at once, and this server's when it is removed.
func TestAggregatedMetricsAPI(t *testing.T) {
	d := openWithExtension(t, nil)
	answers := func(want string) {
		t.Helper()
		for _, path := range []string{"/apis/metrics.k8s.io/v1beta1/nodes", "/apis/metrics.k8s.io/v1beta1/namespaces/default/pods/a"} {
			if _, body := d.call(t, "GET", path, ""); !strings.Contains(body, want) {
				t.Errorf("%s: %s, want %s", path, body, want)
			}
		}
	}
	answers("no metrics source is configured")
	port := int32(443)
	d.put(t, "/apis/apiregistration.k8s.io/v1/apiservices", &apiregistrationv1.APIService{
		Name: "v1beta1.metrics.k8s.io", Spec: apiregistrationv1.APIServiceSpec{
			Group: "metrics.k8s.io", Version: "v1beta1", GroupPriorityMinimum: 100, VersionPriority: 100, InsecureSkipTLSVerify: true,
			Service: &apiregistrationv1.ServiceReference{Namespace: "kube-system", Name: "metrics-server", Port: &port},
		}}, false)
	answers("APIService v1beta1.metrics.k8s.io is not available")
	d.call(t, "DELETE", "/apis/apiregistration.k8s.io/v1/apiservices/v1beta1.metrics.k8s.io", "")
	answers("no metrics source is configured")
}
