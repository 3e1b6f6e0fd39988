package translate_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"pgregory.net/rapid"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
)

const toWeb = "backendRefs: [{name: web, port: 80}]"

// route gives a/door a listener for HTTP, and that the route a/r.
func (w *world) route(kind, rules string) []ingressconfig.Route {
	w.t.Helper()
	w.gateway("listeners: [" + web + "]")
	w.add(kind+" a/r", "spec: {parentRefs: [{name: door}], rules: ["+rules+"]}")
	return w.settle()["HTTP"].Routes
}

func TestAttachment(t *testing.T) {
	for _, c := range [][3]string{
		{"HTTPRoute a/r", "parentRefs: [{name: door}, {name: door, port: 80}], hostnames: ['*.example']", "Accepted=True/Accepted"},
		{"HTTPRoute a/r", "parentRefs: [{name: door, sectionName: other}]", "Accepted=False/NoMatchingParent"},
		{"HTTPRoute a/r", "parentRefs: [{name: door}], hostnames: [shop.example]", "Accepted=False/NoMatchingListenerHostname"},
		{"HTTPRoute b/r", "parentRefs: [{name: door, namespace: a}]", "Accepted=False/NotAllowedByListeners"},
		{"TCPRoute a/r", "parentRefs: [{name: door}]", "Accepted=False/NotAllowedByListeners"},
	} {
		w := newWorld(t)
		w.gateway("listeners: [{name: web, hostname: '*.shop.example', port: 80, protocol: HTTP}]")
		w.add(c[0], "spec: {rules: [{"+toWeb+"}], "+c[1]+"}")
		want := strings.Count(c[2], "True")
		if routes := w.settle()["HTTP *.shop.example"].Routes; len(routes) != want {
			t.Errorf("%s: the routes are %+v", c[1], routes)
		}
		w.says(c[0], c[2])
		if strings.Contains(c[1], "sectionName") {
			w.says(c[0], "one of web (port 80)")
		}
		w.says("Gateway a/door", fmt.Sprint("attachedRoutes: ", want))
	}
}

func TestAStatusShowsOnlyListenersThatAdmitItsNamespace(t *testing.T) {
	const private, public = "{name: private, hostname: private.test, port: 81, protocol: HTTP}", "{name: public, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}"
	for spec, want := range map[string]string{
		"listeners: [" + private + "]":                                                "allow namespace b",
		"listeners: [" + private + ", " + public + "]":                                "one of public (port 80)",
		"listeners: [" + private + "], addresses: [{type: Hostname, value: private}]": "see its status",
	} {
		w := newWorld(t)
		w.gateway(spec)
		w.add("HTTPRoute b/r", "spec: {parentRefs: [{name: door, namespace: a, sectionName: other}]}")
		w.settle()
		w.says("HTTPRoute b/r", "Accepted=False/NoMatchingParent", want)
		if status := fmt.Sprint(w.objects["HTTPRoute b/r"].(*gatewayv1.HTTPRoute).Status); strings.Contains(status, "private") {
			t.Errorf("%s: the status is %s", spec, status)
		}
	}
}

func TestStatusKeepsEntriesOfOtherControllers(t *testing.T) {
	w := newWorld(t)
	w.gateway("listeners: [" + web + "]")
	w.add("Gateway a/theirs", "spec: {gatewayClassName: other, listeners: ["+web+"]}")
	w.add("HTTPRoute a/r", "spec: {parentRefs: [{name: door}, {name: theirs}]}, status: {parents: [{parentRef: {name: theirs}, controllerName: example.com/other}]}")
	entries := func() (out string) {
		w.settle()
		for _, p := range w.objects["HTTPRoute a/r"].(*gatewayv1.HTTPRoute).Status.Parents {
			out += fmt.Sprintf("%s by %s;", p.ParentRef.Name, p.ControllerName)
		}
		return out
	}
	if got := entries(); got != "theirs by example.com/other;door by muster.io/gateway;" {
		t.Error(got)
	}
	delete(w.objects, "Gateway a/door")
	if got := entries(); got != "theirs by example.com/other;" {
		t.Error(got)
	}
	if status := w.objects["Gateway a/theirs"].(*gatewayv1.Gateway).Status; len(status.Conditions) > 0 {
		t.Errorf("another's Gateway got %+v", status)
	}
}

func TestOrderOfMatches(t *testing.T) {
	best := []string{
		"{path: {type: Exact, value: /a}}", "{path: {type: RegularExpression, value: /b.*}}", "{path: {value: /c/d}}",
		"{path: {value: /e}, method: GET}", "{path: {value: /f/}, headers: [{name: x, value: z}]}", "{path: {value: /g}, queryParams: [{name: x, value: z}]}",
	}
	rules := "{matches: [{path: {value: /h}}, {path: {value: /i}}]}"
	for i := range best {
		rules += ", {matches: [" + best[len(best)-1-i] + "]}"
	}
	var paths []string
	for _, r := range newWorld(t).route("HTTPRoute", rules) {
		paths = append(paths, r.Match.Path.Value)
	}
	if got := strings.Join(paths, " "); got != "/a ^(?:/b.*)$ /c/d /e /f /g /h /i" {
		t.Error(got)
	}
}

func TestRuleThatIsNotServedFailsItsRequests(t *testing.T) {
	for _, rule := range []string{
		"filters: [{type: ExtensionRef, extensionRef: {kind: Login, name: x}}], " + toWeb,
		"filters: [{type: ExternalAuth}], " + toWeb,
		`filters: [{requestHeaderModifier: {set: [{name: a, value: "b\r\nc: d"}]}}], ` + toWeb,
		"filters: [{requestRedirect: {path: {replaceFullPath: '@other.example'}}}]",
		"filters: [{responseHeaderModifier: {remove: [content-length]}}], " + toWeb,
		"sessionPersistence: {}, " + toWeb,
		"backendRefs: [{name: web, port: 80, filters: [{cors: {}}]}]",
	} {
		w := newWorld(t)
		broken := "{matches: [{path: {value: /admin}}], " + rule + "}"
		if routes := w.route("HTTPRoute", "{"+toWeb+"}, "+broken); len(routes) != 2 || routes[0].Status != 500 || routes[1].Status != 0 {
			t.Errorf("%s: the routes are %+v", rule, routes)
		}
		w.says("HTTPRoute a/r", "Accepted=True/Accepted", "PartiallyInvalid=True/UnsupportedValue", "Dropped Rule: spec.rules[1]")
		w.route("HTTPRoute", broken)
		w.says("HTTPRoute a/r", "Accepted=False/UnsupportedValue")
	}
}

func TestUnresolvedBackendKeepsItsShare(t *testing.T) {
	for ref, reason := range map[string]string{
		"name: none, port: 80": "BackendNotFound", "name: web, port: 53": "BackendNotFound", "name: web, namespace: b, port: 80": "RefNotPermitted",
		"name: web, kind: Bucket": "InvalidKind", "name: alias, port: 80": "InvalidKind",
	} {
		for kind, status := range map[string]int{"HTTPRoute": 500, "GRPCRoute": 503} {
			w := newWorld(t)
			w.add("Service a/alias", "spec: {type: ExternalName, externalName: web.b.svc, ports: [{port: 80}]}")
			b := w.route(kind, "{backendRefs: [{name: web, port: 80}, {weight: 3, "+ref+"}]}")[0].Backends
			if b[0].PortName != "http" || b[1].Service != "" || b[1].Status != status || b[1].Weight != 3 {
				t.Errorf("%s: the backends are %+v", ref, b)
			}
			w.says(kind+" a/r", "Accepted=True/Accepted", "ResolvedRefs=False/"+reason)
		}
	}
}

func TestStreamGoesToTheOldestRouteOfTheBestListener(t *testing.T) {
	w := newWorld(t)
	const tls = "port: 443, protocol: TLS, tls: {mode: Passthrough}"
	w.gateway("listeners: [{name: all, allowedRoutes: {namespaces: {from: All}}, " + tls + "}, {name: bank, hostname: '*.bank.example', " + tls + "}]")
	for _, name := range []string{"b/older", "b/newer"} {
		w.add("TLSRoute "+name, "spec: {parentRefs: [{name: door, namespace: a}], hostnames: [www.bank.example, shop.example], rules: [{"+toWeb+"}]}")
	}
	vhosts := w.settle()
	if _, taken := vhosts["TLS www.bank.example"]; taken || vhosts["TLS shop.example"].Stream.Source.Name != "older" {
		t.Errorf("the sites are %+v", vhosts)
	}
	w.says("TLSRoute b/older", "Accepted=True/Accepted", "www.bank.example on port 443 goes to a listener")
	for name, want := range map[string]string{"shop": "shop.example on port 443 goes to an older route", "www.bank": `message: "" reason: Accepted`} {
		w.add("TLSRoute a/"+name, "spec: {parentRefs: [{name: door}], hostnames: ["+name+".example], rules: [{"+toWeb+"}]}")
		w.settle()
		w.says("TLSRoute a/"+name, want)
		status := w.objects["TLSRoute a/"+name].(*gatewayv1.TLSRoute).Status.Parents[0]
		if message := translate.Shadowed(status); (message != "") != (name == "shop") {
			t.Errorf("%s: Shadowed = %q", name, message)
		}
	}
}

func TestExpressionsAreBounded(t *testing.T) {
	for expression, routes := range map[string]int{
		`/[a-z0-9-]{1,63}/\pL+/[0-9a-f]{32}`: 1, "(abcde){1000}": 0, "(a{30}b{30}c{30}){33}": 0, strings.Repeat(`\pL`, 500): 0,
	} {
		if got := newWorld(t).route("HTTPRoute", "{matches: [{path: {type: RegularExpression, value: '"+expression+"'}}]}"); len(got) != routes {
			t.Errorf("%.40s has %d routes", expression, len(got))
		}
	}
}

func TestBackendTLSPolicies(t *testing.T) {
	w := newWorld(t)
	policy := func(name, section, ca string) {
		w.add("BackendTLSPolicy a/"+name, fmt.Sprintf(
			"spec: {targetRefs: [{group: '', kind: Service, name: web%s}], validation: {hostname: %s, caCertificateRefs: [{group: '', kind: Secret, name: %s}]}}", section, name, ca))
	}
	backend := func() ingressconfig.Backend { return w.route("HTTPRoute", "{"+toWeb+"}")[0].Backends[0] }
	policy("older", "", "tls")
	policy("newer", "", "tls")
	if b := backend(); b.TLS.ServerName != "older" || b.TLS.CAs == "" {
		t.Errorf("the backend has %+v", b.TLS)
	}
	w.says("BackendTLSPolicy a/older", "Accepted=True/Accepted", "name: door")
	w.says("BackendTLSPolicy a/newer", "Accepted=False/Conflicted")
	policy("port", ", sectionName: http", "none")
	if b := backend(); b.Status != 500 {
		t.Errorf("without its authority the backend is %+v", b)
	}
	w.says("BackendTLSPolicy a/port", "Accepted=False/NoValidCACertificate", "ResolvedRefs=False/InvalidCACertificateRef")
}

// Whatever is written as an expression, it is refused or stays the name of a method.
func TestExpressionStaysInItsPlace(t *testing.T) {
	w := newWorld(t)
	randtest.Check(t, func(t *rapid.T) {
		written := strings.Join(rapid.SliceOfN(rapid.SampledFrom([]string{"(", ")", "|", ")|(", "a", ".*", `\Q`, `\`, "[", "]"}), 1, 4).Draw(t, "parts"), "")
		for _, r := range w.route("GRPCRoute", "{matches: [{method: {type: RegularExpression, service: ours, method: '"+written+"'}}]}") {
			if matches, err := regexp.MatchString(r.Match.Path.Value, "/theirs/a"); matches || err != nil {
				t.Fatalf("%s became %s: %v", written, r.Match.Path.Value, err)
			}
		}
	})
}

func TestRuleWithoutWeightFailsItsRequests(t *testing.T) {
	if routes := newWorld(t).route("HTTPRoute", "{backendRefs: [{name: web, port: 80, weight: 0}]}"); routes[0].Status != 500 {
		t.Errorf("the routes are %+v", routes)
	}
}

func TestEndpointsInAnotherNamespaceNeedAGrant(t *testing.T) {
	for grant, want := range map[string]string{"": "ResolvedRefs=False/RefNotPermitted", "a": "ResolvedRefs=True/ResolvedRefs"} {
		index := backendgrant.Index{}
		index.Add(&corev1.Namespace{Name: "b", Annotations: map[string]string{ingressconfig.ShareBackendsKey: grant}})
		index.Add(&corev1.Pod{Namespace: "b", Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: "10.244.0.5"}}}})
		index.Add(&discoveryv1.EndpointSlice{
			Namespace: "a", Labels: map[string]string{discoveryv1.LabelServiceName: "web"},
			Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.244.0.5"}}},
		})
		w := newWorld(t)
		w.grants = &backendgrant.Rule{Objects: index}
		b := w.route("HTTPRoute", "{backendRefs: [{name: web, port: 80}]}")[0].Backends[0]
		if isServed := b.Status == 0; isServed != (grant != "") {
			t.Errorf("shared with %q: the backend is %+v", grant, b)
		}
		w.says("HTTPRoute a/r", want)
	}
}

func TestAccessAnnotationOfAnIngressClosesARoute(t *testing.T) {
	w := newWorld(t)
	w.route("HTTPRoute", "{backendRefs: [{name: web, port: 80}]}")
	w.objects["HTTPRoute a/r"].SetAnnotations(map[string]string{"nginx.ingress.kubernetes.io/auth-url": "http://login.a.svc"})
	routes := w.settle()["HTTP"].Routes
	if len(routes) != 1 || routes[0].Status != 500 {
		t.Errorf("the routes are %+v", routes)
	}
	w.says("HTTPRoute a/r", "only on an Ingress")
}
