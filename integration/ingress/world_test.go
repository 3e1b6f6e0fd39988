// Package ingress_test translates Ingress manifests, serves them with a real proxy on loopback, and checks
// what clients and backends receive.
package ingress_test

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/offline"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
	"github.com/musterhq/muster/services/ingress/proxy"
	"github.com/musterhq/muster/services/ingress/proxy/proxytest"
)

// scene is some manifests, and what is to be seen when they are served.
type scene struct {
	name      string
	manifests []string
	// warnings are a part of each of the warnings, which are all that there are.
	warnings []string
	check    func(*world)
}

func scenes() []scene {
	return slices.Concat(plainScenes, tenantScenes, pathScenes, backendScenes, balanceScenes, accessScenes, closedScenes, healthScenes, answerScenes, classScenes, behindScenes, grantScenes)
}

func TestOnTheWire(t *testing.T) {
	for _, s := range scenes() {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.expect(w.apply(s.manifests), s.warnings)
			s.check(w)
		})
	}
}

func TestEachServedAnnotationHasAScene(t *testing.T) {
	var all strings.Builder
	for _, s := range scenes() {
		if len(s.warnings) == 0 {
			all.WriteString(strings.Join(s.manifests, "\n"))
		}
	}
	for _, a := range annotations.Table() {
		if a.Support == annotations.Supported && !strings.Contains(all.String(), "~"+a.Name+":") {
			t.Errorf("no scene has %s", a.Name)
		}
	}
}

// ingress is a manifest. id is NAME or NAMESPACE/NAME; in notes ~ is ingress-nginx's prefix; each
// of spec is a field in YAML, or a rule in the form "HOST KIND PATH SERVICE".
func ingress(id, notes string, spec ...string) string {
	namespace, name, ok := strings.Cut(id, "/")
	if !ok {
		namespace, name = "default", id
	}
	var fields, rules []string
	for _, s := range spec {
		if words := strings.Split(s, " "); strings.HasSuffix(words[0], ":") {
			fields = append(fields, s)
		} else {
			kind := strings.Replace(words[1], "Any", "ImplementationSpecific", 1)
			rules = append(rules, fmt.Sprintf("{host: %q, http: {paths: [{pathType: %s, path: %q, backend: %s}]}}", words[0], kind, words[2], backend(words[3])))
		}
	}
	if rules != nil {
		fields = append(fields, "rules: ["+strings.Join(rules, ", ")+"]")
	}
	return fmt.Sprintf("{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {namespace: %s, name: %s, annotations: {%s}}, spec: {%s}}",
		namespace, name, notes, strings.Join(fields, ", "))
}

func backend(service string) string { return "{service: {name: " + service + ", port: {number: 80}}}" }

func object(kind, name, rest string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: %s, metadata: {name: %s}, %s}", kind, name, rest)
}

const (
	// site leads all of a.test to the Service web.
	site = "a.test Prefix / web"
	// withTLS has the certificate of a.test.
	withTLS = "tls: [{hosts: [a.test], secretName: a}]"
)

// world is a proxy with the Services web, next and, in the namespace other, theirs.
type world struct {
	*testing.T
	rig     *proxytest.Rig
	cluster *offline.Cluster
	client  *http.Client
	// echo is the address of one more server like the endpoints, and auth that of authServer.
	echo, auth netip.AddrPort
	// seen has what echo was asked.
	seen chan answer
	// held gets a token for each request for /hold, which is never answered.
	held chan struct{}
}

func newWorld(t *testing.T, changes ...func(*proxy.Config)) *world {
	w := &world{T: t, rig: proxytest.New(t, changes...), cluster: offline.New(), seen: make(chan answer, 100), held: make(chan struct{}, 100)}
	w.client = w.clientWith(nil)
	w.echo, w.auth = w.rig.Serve(w.endpoint("echo", 0)), w.rig.Serve(http.HandlerFunc(authServer))
	w.rig.Service("default", "web", "http", w.endpoint("web", 0), w.endpoint("web", 1), w.endpoint("web", 2))
	w.rig.Service("default", "next", "http", w.endpoint("next", 0))
	w.rig.Service("other", "theirs", "http", w.endpoint("theirs", 0))
	for name, namespace := range map[string]string{"web": "default", "next": "default", "secure": "default", "theirs": "other"} {
		w.add(object("Service", name, "spec: {ports: [{name: dns, port: 80, protocol: UDP}, {name: http, port: 80}]}"), namespace)
	}
	for name, pair := range map[string]*keyPair{"a": pki().a, "wild": pki().wild, "client": pki().ann} {
		w.add(pair.secret(name), "default")
	}
	w.add(pki().wild.secret("own"), "other")
	return w
}

func (w *world) clientWith(config *tls.Config) *http.Client {
	c := w.rig.Client(ingressconfig.IngressFrontend, config)
	c.Timeout = 50 * time.Second // less than any time-out of a route that is not under test
	return c
}

func (w *world) add(manifest, namespace string) {
	w.Helper()
	manifest = strings.NewReplacer("~", annotations.Prefix, "ECHOPORT", fmt.Sprint(w.echo.Port()), "ECHO", w.echo.String(), "AUTH", w.auth.String()).Replace(manifest)
	text, err := yaml.YAMLToJSONStrict([]byte(manifest))
	if err == nil {
		_, err = w.cluster.Add(text, namespace)
	}
	if err != nil {
		w.Fatalf("%s: %v", manifest, err)
	}
}

// apply serves the manifests, of which the first is the oldest.
func (w *world) apply(manifests []string) []translate.Finding {
	for i, m := range manifests {
		w.add(strings.Replace(m, "metadata: {", fmt.Sprintf("metadata: {creationTimestamp: '2026-01-01T00:00:%02dZ', ", i), 1), "default")
	}
	pieces, findings := w.cluster.Translate()
	for host, piece := range pieces {
		secret, err := piece.Secret(host, "test")
		if err == nil {
			piece, err = ingressconfig.Read(secret)
		}
		if err != nil {
			w.Fatal(err)
		}
		w.rig.Set(host, piece)
	}
	return findings
}

func (w *world) expect(findings []translate.Finding, warnings []string) {
	var got []string
	for _, f := range findings {
		if !f.Note {
			got = append(got, f.Ingress.Name+": "+f.Message)
		}
	}
	if !slices.EqualFunc(got, warnings, strings.Contains) {
		w.Errorf("warnings:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(warnings, "\n"))
	}
}

// answer is what a client got, with what the backend says that it was asked.
type answer struct {
	Service                        string
	Pod                            int
	Host, URI, Proto, Peer, Called string
	Asked                          http.Header
	Length                         int64

	*http.Response `json:"-"`
}

// endpoint tells what it was asked. Pod 0 fails requests for /flaky.
func (w *world) endpoint(service string, pod int) http.Handler {
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hold" {
			w.held <- struct{}{}
			<-w.Context().Done()
			return
		}
		a := answer{Service: service, Pod: pod, Host: r.Host, URI: r.RequestURI, Proto: r.Proto, Asked: r.Header}
		a.Length, _ = io.Copy(io.Discard, r.Body)
		if r.TLS != nil {
			a.Called = r.TLS.ServerName
			if len(r.TLS.PeerCertificates) > 0 {
				a.Peer = r.TLS.PeerCertificates[0].Subject.CommonName
			}
		}
		if service == "echo" {
			w.seen <- a
		}
		if (r.URL.Path == "/flaky" && pod == 0) || r.URL.Path == "/broken" {
			w.held <- struct{}{}
			out.WriteHeader(http.StatusBadGateway)
		}
		_ = json.NewEncoder(out).Encode(a)
	})
}

// ask sends "[METHOD ]URL" with headers in the form "Name: value".
func (w *world) ask(c *http.Client, request string, body io.Reader, headers ...string) (a answer, err error) {
	method, url, ok := strings.Cut(request, " ")
	if !ok {
		method, url = http.MethodGet, request
	}
	r, err := http.NewRequestWithContext(w.Context(), method, url, body)
	if err != nil {
		return a, err
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header[name] = append(r.Header[name], value)
	}
	r.Host = cmp.Or(r.Header.Get("Host"), r.Host)
	if a.Response, err = c.Do(r); err != nil {
		return a, err
	}
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	_ = json.Unmarshal(text, &a) // the proxy's own answers are no JSON
	return a, err
}

func (w *world) get(request string, headers ...string) answer {
	w.Helper()
	return w.send(w.client, request, nil, headers...)
}

func (w *world) send(c *http.Client, request string, body io.Reader, headers ...string) answer {
	w.Helper()
	a, err := w.ask(c, request, body, headers...)
	if err != nil {
		w.Fatalf("%s: %v", request, err)
	}
	return a
}

// String is "SERVICE URI" of a backend's answer, and else the status with where it leads.
func (a answer) String() string {
	if a.StatusCode == http.StatusOK {
		return a.Service + " " + a.URI
	}
	return strings.TrimSpace(fmt.Sprint(a.StatusCode, " ", a.Header.Get("Location")))
}

// gives checks the String of an answer.
func (w *world) gives(request, want string, headers ...string) answer {
	w.Helper()
	a := w.get(request, headers...)
	if a.String() != want {
		w.Errorf("%s %q gives %q, want %q", request, headers, a, want)
	}
	return a
}

func (w *world) is(what string, got, want any) {
	w.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.Errorf("%s is %q, want %q", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}

// spread counts the answers to some requests by "SERVICE/POD".
func (w *world) spread(n int, request string, headers ...string) map[string]int {
	w.Helper()
	out := map[string]int{}
	for range n {
		a := w.get(request, headers...)
		out[fmt.Sprint(a.Service, "/", a.Pod)]++
	}
	return out
}
