package dashboard_test

import (
	"bytes"
	"compress/gzip"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard"
)

func request(h http.Handler, method, path string, headers ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, path, nil), httptest.NewRecorder()
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	h.ServeHTTP(w, r)
	return w
}

func TestPageHasAFreshNonceAndItsAssets(t *testing.T) {
	h, seen := dashboard.New(dashboard.Assets(), nil), map[string]bool{}
	for _, path := range []string{"/", "/applications/default/web.example.js", "/index.html"} {
		w := request(h, http.MethodGet, path)
		policy := w.Header().Get("Content-Security-Policy")
		nonce := regexp.MustCompile(`'nonce-(\w{20,})'`).FindStringSubmatch(policy)
		if nonce == nil || seen[nonce[1]] || strings.Contains(policy, "unsafe") || !strings.Contains(w.Body.String(), `nonce="`+nonce[1]) ||
			w.Header().Get("Cache-Control") != "no-store" {
			t.Fatalf("%s: %v\n%s", path, w.Header(), w.Body)
		}
		seen[nonce[1]] = true
	}
	files, err := fs.Glob(dashboard.Assets(), "assets/*")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, name := range files {
		if w := request(h, http.MethodGet, "/"+strings.TrimSuffix(name, ".gz"), "Accept-Encoding", "gzip"); w.Code != http.StatusOK {
			t.Errorf("%s: status %d", name, w.Code)
		}
	}
}

func TestAssets(t *testing.T) {
	var zipped bytes.Buffer
	zip := gzip.NewWriter(&zipped)
	if _, err := zip.Write([]byte("script")); err != nil || zip.Close() != nil {
		t.Fatal(err)
	}
	h := dashboard.New(fstest.MapFS{"index.html": {}, "assets/a-1.js.gz": {Data: zipped.Bytes()}, "assets/licenses.txt": {Data: []byte("MIT")}}, nil)
	for _, test := range []struct {
		path, accept, body, encoding string
		immutable                    bool
	}{
		{"/assets/a-1.js", "gzip, br", zipped.String(), "gzip", true}, {"/assets/a-1.js", "", "script", "", true}, {"/assets/licenses.txt", "gzip", "MIT", "", false},
	} {
		w := request(h, http.MethodGet, test.path, "Accept-Encoding", test.accept)
		if w.Body.String() != test.body || w.Header().Get("Content-Encoding") != test.encoding || strings.Contains(w.Header().Get("Cache-Control"), "immutable") != test.immutable {
			t.Errorf("%s with %q: %v %q", test.path, test.accept, w.Header(), w.Body)
		}
	}
	for _, path := range []string{"/assets/old-1.js", "/assets/", "/assets", "/assets/../index.html", "/v2/"} {
		if w := request(h, http.MethodGet, path); w.Code != http.StatusNotFound || w.Header().Get("Cache-Control") != "no-store" {
			t.Errorf("%s: %d %v", path, w.Code, w.Header())
		}
	}
}

func TestRejectedAPIRequests(t *testing.T) {
	h := dashboard.New(fstest.MapFS{}, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	const pod = "/api/v1/namespaces/a/pods/b"
	for _, test := range []struct {
		path, token, upgrade string
		want                 int
	}{
		{pod, "t", "", 200}, {pod + "/log", "t", "", 200}, {pod + "/exec", "t", "websocket", 200}, {"/api/v1/namespaces/proxy/pods/proxy", "t", "", 200},
		{"/muster/rpc/a/b", "", "", 200},
		{pod + "/log", "", "", 401}, {"/version", "", "", 401}, {"/apis/x.test/v1/pages/a", "", "", 401},
		{pod + "/proxy", "t", "", 403}, {pod + "/proxy/a//b", "t", "", 404}, {pod + "/%70roxy/a", "t", "", 403}, {pod + "%2Fproxy%2Fa", "t", "", 403},
		{pod + "/portforward", "t", "websocket", 403}, {"/api/v1/nodes/n/proxy/logs/", "t", "", 403}, {"/api/v1/watch/nodes/n/proxy", "t", "", 403},
		{"/api/v1/namespaces/a/services/https:b:443/proxy/", "t", "", 403}, {"/apis/x.test/v1/things/a/proxy/b", "t", "", 403},
		{"/apis/x.test/v1/things/a/console", "t", "websocket", 403}, {"/muster/rpc/../../api/v1/pods", "", "", 404},
	} {
		if w := request(h, http.MethodGet, test.path, "Authorization", "Bearer "+test.token, "Upgrade", test.upgrade); w.Code != test.want {
			t.Errorf("%+v: status %d", test, w.Code)
		}
	}
}

func TestBackendsCannotSetHeaders(t *testing.T) {
	for contentType, want := range map[string]string{
		"application/json;stream=watch": "application/json;stream=watch",
		"text/html":                     "application/octet-stream", "text/plain;a=b,text/html": "application/octet-stream", "": "application/octet-stream",
	} {
		for name, start := range map[string]func(http.ResponseWriter){
			"header": func(w http.ResponseWriter) { w.WriteHeader(http.StatusEarlyHints); w.WriteHeader(http.StatusFound) },
			"body":   func(w http.ResponseWriter) { _, _ = w.Write([]byte("<html>")) },
			"flush":  func(w http.ResponseWriter) { _ = http.NewResponseController(w).Flush() },
			"return": func(http.ResponseWriter) {},
		} {
			h := dashboard.New(fstest.MapFS{}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				for _, name := range []string{"Set-Cookie", "Location", "Service-Worker-Allowed", "Content-Security-Policy", "Cache-Control"} {
					w.Header().Set(name, "backend")
				}
				w.Header().Set("Content-Type", contentType)
				start(w)
			}))
			response := request(h, http.MethodGet, "/apis/x.test/v1/pages/a", "Authorization", "Bearer t").Result()
			var all strings.Builder
			if err := response.Header.Write(&all); err != nil || response.Body.Close() != nil {
				t.Fatal(err)
			}
			if got := all.String(); strings.Contains(got, "backend") || !strings.Contains(got, "Policy: sandbox;") || !strings.Contains(got, "nosniff") ||
				response.Header.Get("Content-Type") != want {
				t.Errorf("%q, started by %s:\n%s", contentType, name, got)
			}
		}
	}
}
