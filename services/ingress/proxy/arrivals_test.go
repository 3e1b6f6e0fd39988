package proxy_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// Requests count although the Service has no endpoints, and an idle route counts as zero.
func TestArrivals(t *testing.T) {
	rig, client := newRig(t)
	from := func(name string) func(*ingressconfig.Route) {
		return func(r *ingressconfig.Route) {
			r.Source = ingressconfig.Source{Kind: "Ingress", Namespace: "ns", Name: name}
		}
	}
	arrivals := func(namespace string) string {
		w := httptest.NewRecorder()
		rig.Arrivals().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/?namespace="+namespace, nil))
		return w.Body.String()
	}
	rig.Set("p", plain(to("/idle", "b", from("idle")), to("/", "a", from("busy"))))
	tally(t, client, 3)
	for _, want := range []string{`"Ingress",name="busy"} 3`, `"Service",name="a"} 3`, `"Ingress",name="idle"} 0`, `"Service",name="b"} 0`} {
		if got := arrivals("ns"); !strings.Contains(got, "requests_total{kind="+want+"\n") {
			t.Errorf("%s is missing from\n%s", want, got)
		}
	}
	rig.Set("p", plain(to("/", "a", from("busy"))))
	if got := arrivals("ns"); strings.Contains(got, "idle") || !strings.Contains(got, `"busy"} 3`) || arrivals("other") != "" {
		t.Errorf("after a change:\n%s\nanother namespace:\n%s", got, arrivals("other"))
	}
}
