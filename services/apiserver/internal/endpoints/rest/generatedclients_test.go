package rest_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rest"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

const (
	allDefinitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
	toys           = `{"metadata":{"name":"toys.example.com"},"spec":{"group":"example.com","scope":"Namespaced","names":{"plural":"toys","kind":"Toy"},
		"versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}}]}}`
)

// Clients that are generated from OpenAPI do not clean their paths, and treat responses as dictionaries.
func TestGeneratedClients(t *testing.T) {
	d := openOver(t, objectstest.NewReplica(), func(c *rest.Config) {
		c.Documents = map[string]http.Handler{"/document": http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(200) })}
	})
	d.call(t, "POST", "/api/v1/namespaces/default/configmaps", cm)
	d.call(t, "POST", allDefinitions, toys)
	for _, test := range []struct {
		method, path, user string
		code               int
		want               string
	}{
		{"GET", "/api/v1/namespaces//configmaps", "", 200, `"name":"a"`},
		{"GET", "/api/v1/namespaces//configmaps", "eve", 403, "at the cluster scope"},
		{"GET", "/api/v1/namespaces//configmaps/a", "", 400, "Namespace parameter required."},
		{"DELETE", "/api/v1/namespaces//configmaps", "", 400, "Namespace parameter required."},
		{"DELETE", "/api/v1/namespaces//nodes", "", 404, ""},
		{"DELETE", "/apis/example.com/v1/namespaces//toys", "", 400, ""},
		{"GET", "/api/v1/namespaces/default/configmaps/a//", "", 200, `"name":"a"`},
		{"GET", "/apis/example.com/v1/namespaces//toys", "", 200, `"metadata":{"continue":"","resourceVersion":"`},
		{"DELETE", "/apis/events.k8s.io/v1/namespaces/default/events/a", "", 404, `"group":"events.k8s.io"`},
		{"GET", "/api/v1/", "", 200, `"resources":[{"name":"bindings"`},
		{"GET", "/version/", "", 200, `"emulationMajor":"1"`},
		{"GET", "/document/", "", 200, ""},
		{"GET", "/readyz", "", 200, "ok"},
		{"GET", "/api", "bad", 401, ""},
	} {
		r, body := d.call(t, test.method, test.path, "", "X-User: "+test.user)
		if r.StatusCode != test.code || !strings.Contains(body, test.want) {
			t.Errorf("%+v: %d %s", test, r.StatusCode, body)
		}
		if r.Header.Get("Audit-Id") == "" || r.Header.Get("Cache-Control") != "no-cache, private" {
			t.Errorf("%+v: headers %v", test, r.Header)
		}
	}
}

func TestAggregatedDiscoveryHasAnETag(t *testing.T) {
	d := open(t)
	const accept = "Accept: application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
	first, _ := d.call(t, "GET", "/apis", "", accept)
	known := "If-None-Match: " + first.Header.Get("Etag")
	same, _ := d.call(t, "GET", "/apis", "", accept, known)
	d.call(t, "POST", allDefinitions, toys)
	changed, _ := d.call(t, "GET", "/apis", "", accept, known)
	if same.StatusCode != http.StatusNotModified || changed.StatusCode != http.StatusOK {
		t.Errorf("%s, and %s with a new CRD", same.Status, changed.Status)
	}
}

func TestWatchEndsWithoutAnErrorWithItsDefinition(t *testing.T) {
	d := open(t)
	d.call(t, "POST", allDefinitions, toys)
	watch, err := d.Client().Get(d.URL + "/apis/example.com/v1/toys?watch=true")
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Body.Close()
	d.call(t, "DELETE", allDefinitions+"/toys.example.com", "")
	d.call(t, "PATCH", allDefinitions+"/toys.example.com", `{"metadata":{"finalizers":null}}`, "Content-Type: application/merge-patch+json")
	events, err := io.ReadAll(watch.Body)
	if err != nil || len(events) > 0 {
		t.Errorf("%s, %v", events, err)
	}
}
