package registry_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd/registry"
)

// site is a set of registries without TLS that record their requests in one list.
type site struct {
	*testing.T
	requests []string
}

// serve starts a registry. respond returns a status, or 0 to serve the image. The status 401 requests a password.
func (s *site) serve(name string, respond func(http.ResponseWriter, *http.Request) int) *httptest.Server {
	server := httptest.NewServer(fakeHandler(emptyManifest, func(w http.ResponseWriter, r *http.Request) bool {
		user, _, _ := r.BasicAuth()
		path, _, _ := strings.Cut(r.URL.Path, "/manifests/")
		s.requests = append(s.requests, strings.TrimSpace(fmt.Sprint(name, " ", r.Method, " ", path, " ", user)))
		w.Header().Set("Www-Authenticate", `Basic realm="test"`)
		status := respond(w, r)
		if status != 0 {
			w.WriteHeader(status)
		}
		return status != 0
	}))
	s.Cleanup(server.Close)
	return server
}

func (s *site) expect(err error, want ...string) {
	s.Helper()
	if err != nil || !slices.Equal(s.requests, want) {
		s.Errorf("got %v after\n%q, want\n%q", err, s.requests, want)
	}
	s.requests = nil
}

func private(_ http.ResponseWriter, r *http.Request) int {
	if _, _, ok := r.BasicAuth(); !ok {
		return http.StatusUnauthorized
	}
	return 0
}

func below(prefix string, otherwise int) func(http.ResponseWriter, *http.Request) int {
	return func(_ http.ResponseWriter, r *http.Request) int {
		if strings.HasPrefix(r.URL.Path, prefix) && r.URL.Query().Get("ns") == "origin.test" {
			return 0
		}
		return otherwise
	}
}

func TestMirrorLayouts(t *testing.T) {
	s := &site{T: t}
	through := func(url string) error {
		return fetch(t, registry.Config{Mirrors: []registry.Mirror{{URL: url}}, Offline: true}, "origin.test/team/app:1", nil, nil)
	}
	for _, status := range []int{400, 401, 404, 500} {
		s.expect(through(s.serve("m", below("/v2/team/", status)).URL+"/"),
			"m HEAD /v2/origin.test/team/app", "m HEAD /v2/team/app", "m GET /v2/team/app")
	}
	s.expect(through(s.serve("m", below("/v2/", 404)).URL), "m HEAD /v2/origin.test/team/app", "m GET /v2/origin.test/team/app")
	s.expect(through(s.serve("m", below("/v2/hub/team/", 404)).URL+"/v2/hub"),
		"m HEAD /v2/hub/v2/origin.test/team/app", "m HEAD /v2/hub/team/app", "m GET /v2/hub/team/app")
}

func TestMirrorCredentials(t *testing.T) {
	s := &site{T: t}
	mirror, origin := s.serve("m", private), s.serve("o", private)
	pod := &runtime.RegistryAuth{Username: "pod", Password: "p"}
	c := registry.Config{CertsDir: t.TempDir()}
	configure(t, c.CertsDir, "origin.test", "hosts.toml", fmt.Appendf(nil, "server = %q\n[host.%q]\n", origin.URL, mirror.URL))
	s.expect(fetch(t, c, "origin.test/app:1", pod, nil), "m HEAD /v2/app", "m HEAD /v2/app pod", "m GET /v2/app pod")

	everywhere := c
	everywhere.Mirrors = []registry.Mirror{{URL: s.serve("all", private).URL}}
	s.expect(fetch(t, everywhere, "origin.test/app:1", pod, nil), "all HEAD /v2/origin.test/app", "all HEAD /v2/app",
		"m HEAD /v2/app", "m HEAD /v2/app pod", "all GET /v2/app", "m GET /v2/app pod")

	c.MirrorCredentials = func(repository string) *runtime.RegistryAuth {
		if repository != mirror.Listener.Addr().String()+"/app" {
			t.Errorf("looked up %s", repository)
		}
		return &runtime.RegistryAuth{Username: "node", Password: "p"}
	}
	s.expect(fetch(t, c, "origin.test/app:1", pod, nil), "m HEAD /v2/app", "m HEAD /v2/app node", "m GET /v2/app node")

	c = registry.Config{Mirrors: []registry.Mirror{{URL: strings.Replace(mirror.URL, "//", "//url:p@", 1)}}, Offline: true}
	s.expect(fetch(t, c, "origin.test/app:1", pod, nil),
		"m HEAD /v2/origin.test/app", "m HEAD /v2/app", "m HEAD /v2/app url", "m GET /v2/app url")
}

func TestRedirectToAnotherRegistry(t *testing.T) {
	s := &site{T: t}
	storage := s.serve("storage", private)
	origin := s.serve("o", func(w http.ResponseWriter, r *http.Request) int {
		w.Header().Set("Location", storage.URL+r.URL.Path)
		return http.StatusTemporaryRedirect
	})
	c := registry.Config{CertsDir: t.TempDir()}
	configure(t, c.CertsDir, "origin.test", "hosts.toml", fmt.Appendf(nil, "server = %q\n", origin.URL))
	err := fetch(t, c, "origin.test/app:1", &runtime.RegistryAuth{Username: "pod", Password: "p"}, nil)
	s.expect(err, "o HEAD /v2/app", "storage HEAD /v2/app", "o HEAD /v2/app", "storage HEAD /v2/app pod",
		"o GET /v2/app", "storage GET /v2/app pod")
	if err = registry.Explain(fetch(t, c, "origin.test/app:1", nil, nil), "origin.test/app:1", c.CertsDir); !errors.Is(err, runtime.ErrDenied) {
		t.Errorf("without credentials: %v", err)
	}
}

func TestFallbacksAreLoggedOnce(t *testing.T) {
	s := &site{T: t}
	broken := s.serve("broken", func(http.ResponseWriter, *http.Request) int { panic(http.ErrAbortHandler) })
	empty, origin := s.serve("empty", below("/none", 404)), s.serve("o", below("/v2/", 404))
	var log bytes.Buffer
	c := registry.Config{Mirrors: []registry.Mirror{{URL: broken.URL}, {URL: empty.URL}}, CertsDir: t.TempDir()}
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	configure(t, c.CertsDir, "origin.test", "hosts.toml", fmt.Appendf(nil, "server = %q\n", origin.URL))
	err := fetch(t, c, "origin.test/app:1", nil, nil)
	s.expect(err, "broken HEAD /v2/origin.test/app", "empty HEAD /v2/origin.test/app", "empty HEAD /v2/app", "o HEAD /v2/app",
		"empty GET /v2/app", "o GET /v2/app")
	if strings.Count(log.String(), "mirror failed") != 1 || strings.Count(log.String(), "does not have the image") != 1 {
		t.Errorf("logged:\n%s", &log)
	}
}

func TestMirrorThatServesAWebPageIsPassedOver(t *testing.T) {
	s := &site{T: t}
	parked := s.serve("parked", func(w http.ResponseWriter, _ *http.Request) int {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		return http.StatusOK
	})
	origin := s.serve("o", below("/v2/", 404))
	c := registry.Config{CertsDir: t.TempDir()}
	configure(t, c.CertsDir, "origin.test", "hosts.toml", fmt.Appendf(nil, "server = %q\n[host.%q]\n", origin.URL, parked.URL))
	err := fetch(t, c, "origin.test/app:1", nil, nil)
	s.expect(err, "parked HEAD /v2/app", "o HEAD /v2/app", "parked GET /v2/app", "o GET /v2/app")
}

func TestContainerdSettings(t *testing.T) {
	s := &site{T: t}
	mirror, dir := s.serve("m", private), t.TempDir()
	secure := fake(t, emptyManifest, func(http.ResponseWriter, *http.Request) bool { return false })
	configure(t, dir, "certs/other.test", "hosts.toml", fmt.Appendf(nil, "server = %q\n", s.serve("other", below("/", 0)).URL))
	configure(t, dir, ".", "ca.crt", encode("CERTIFICATE", secure.Certificate().Raw))
	for _, plugin := range []string{"io.containerd.grpc.v1.cri", "io.containerd.cri.v1.images"} {
		text := strings.NewReplacer("TABLE", fmt.Sprintf("plugins.%q.registry", plugin), "DIR", dir,
			"MIRROR", mirror.Listener.Addr().String(), "SECURE", host(secure)).Replace(`
			[TABLE]
			config_path = "/nonexistent:DIR/certs"
			[TABLE.mirrors."origin.test"]
			endpoint = ["http://MIRROR"]
			[TABLE.mirrors."*"]
			endpoint = ["https://SECURE"]
			[TABLE.configs."MIRROR".auth]
			auth = "dTpw"
			[TABLE.configs."SECURE".tls]
			ca_file = "DIR/ca.crt"`)
		configure(t, dir, ".", "config.toml", []byte(text))
		settings, err := registry.ReadSettings(filepath.Join(dir, "config.toml"))
		if err != nil || !strings.HasSuffix(settings.Registry.ConfigPath, ":/etc/docker/certs.d") {
			t.Fatalf("%+v, %v", settings, err)
		}
		c := registry.Config{Settings: settings}
		s.expect(fetch(t, c, "origin.test/app:1", nil, nil), "m HEAD /v2/app", "m HEAD /v2/app u", "m GET /v2/app u")
		s.expect(fetch(t, c, "origin.test/app:1", &runtime.RegistryAuth{Username: "pod", Password: "p"}, nil),
			"m HEAD /v2/app", "m HEAD /v2/app pod", "m GET /v2/app pod")
		s.expect(fetch(t, c, "other.test/app:1", nil, nil), "other HEAD /v2/app", "other GET /v2/app")
		s.expect(fetch(t, c, "third.test/app:1", nil, nil))
	}
}

func TestRateLimitIsSharedAndExplained(t *testing.T) {
	s := &site{T: t}
	origin := s.serve("o", func(w http.ResponseWriter, _ *http.Request) int {
		w.Header().Set("Retry-After", "3600")
		return http.StatusTooManyRequests
	})
	c := registry.Config{CertsDir: t.TempDir(), Limits: &registry.RateLimits{}}
	configure(t, c.CertsDir, "origin.test", "hosts.toml", fmt.Appendf(nil, "server = %q\n", origin.URL))
	for _, image := range []string{"origin.test/app:1", "origin.test/app:2", "origin.test/other:1"} {
		text := fmt.Sprint(registry.Explain(fetch(t, c, image, nil, nil), image, c.CertsDir))
		if !strings.HasPrefix(text, "429 Too Many Requests") || !strings.Contains(text, "rate limit is reached: log in to origin.test") {
			t.Errorf("%s: %s", image, text)
		}
	}
	s.expect(nil, "o HEAD /v2/app", "o HEAD /v2/other")
}
