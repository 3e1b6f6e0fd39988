package registry_test

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd/registry"
	"github.com/musterhq/muster/internal/transport/minrate"
)

const (
	manifestType = ocispec.MediaTypeImageManifest
	layerType    = ocispec.MediaTypeImageLayer
)

func digest(content string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(content))) }

// fake is a registry that has one content, and does something else first.
func fake(t *testing.T, content string, first func(w http.ResponseWriter, r *http.Request) (done bool)) *httptest.Server {
	t.Helper()
	s := httptest.NewTLSServer(fakeHandler(content, first))
	t.Cleanup(s.Close)
	return s
}

func fakeHandler(content string, first func(w http.ResponseWriter, r *http.Request) (done bool)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if first(w, r) {
			return
		}
		w.Header().Set("Content-Type", manifestType)
		w.Header().Set("Docker-Content-Digest", digest(content))
		w.Header().Set("Content-Length", fmt.Sprint(len(content)))
		if r.Method != http.MethodHead {
			_, _ = io.WriteString(w, content)
		}
	})
}

func host(s *httptest.Server) string { return strings.TrimPrefix(s.URL, "https://") }

// fetch resolves an image and reads what a descriptor names.
func fetch(t *testing.T, c registry.Config, image string, auth *runtime.RegistryAuth, wanted *ocispec.Descriptor) error {
	t.Helper()
	resolver := registry.NewResolver(t.Context(), c, auth)
	name, desc, err := resolver.Resolve(t.Context(), image)
	if err != nil {
		return err
	}
	if wanted != nil {
		desc = *wanted
	}
	fetcher, err := resolver.Fetcher(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	content, err := fetcher.Fetch(t.Context(), desc)
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = io.Copy(io.Discard, content)
	return err
}

// A registry that hangs ends with an error, wherever it does.
func TestHangingRegistries(t *testing.T) {
	const manifest = `{"schemaVersion":2}`
	layer := &ocispec.Descriptor{MediaType: layerType, Digest: "sha256:" + ocispec.DescriptorEmptyJSON.Digest[7:], Size: 1 << 20}
	hang := func(r *http.Request) { <-r.Context().Done() }
	for name, first := range map[string]func(w http.ResponseWriter, r *http.Request) bool{
		"says nothing": func(_ http.ResponseWriter, r *http.Request) bool { hang(r); return true },
		"stops in the middle of a layer": func(w http.ResponseWriter, r *http.Request) bool {
			if !strings.Contains(r.URL.Path, "/blobs/") {
				return false
			}
			_, _ = w.Write(make([]byte, 1000))
			_ = http.NewResponseController(w).Flush()
			hang(r)
			return true
		},
		"gives no token": func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/token" {
				hang(r)
			}
			w.Header().Set("Www-Authenticate", `Bearer realm="https://`+r.Host+`/token",service="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return true
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := fake(t, manifest, first)
			err := fetch(t, registry.Config{Wait: 100 * time.Millisecond}, host(s)+"/app:1", nil, layer)
			if !errors.Is(err, minrate.ErrSlow) {
				t.Errorf("ended with %v", err)
			}
		})
	}
}

// What is read into memory whole is refused when it is too large.
func TestLargeMetadata(t *testing.T) {
	s := fake(t, `{"schemaVersion":2,"config":{"mediaType":"`+layerType+`","size":9000000000,"digest":"`+digest("")+`"}}`,
		func(http.ResponseWriter, *http.Request) bool { return false })
	if err := fetch(t, registry.Config{}, host(s)+"/app:1", nil, nil); err == nil || !strings.Contains(err.Error(), "has 9000000000 bytes") {
		t.Errorf("a configuration that poses as a layer: %v", err)
	}
	for _, mediaType := range []string{manifestType, ocispec.MediaTypeImageIndex, ocispec.MediaTypeImageConfig} {
		large := &ocispec.Descriptor{MediaType: mediaType, Digest: ocispec.DescriptorEmptyJSON.Digest, Size: 9_000_000_000}
		if err := fetch(t, registry.Config{}, host(s)+"/app:1", nil, large); err == nil || !strings.Contains(err.Error(), "has 9000000000 bytes") {
			t.Errorf("%s: %v", mediaType, err)
		}
	}
}

func TestEndlessToken(t *testing.T) {
	sent := 0
	s := fake(t, "", func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/token" {
			w.Header().Set("Www-Authenticate", `Bearer realm="https://`+r.Host+`/token",service="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return true
		}
		_, err := io.WriteString(w, `{"token":"`)
		for part := strings.Repeat("x", 64<<10); err == nil && sent < 64<<20; sent += len(part) {
			_, err = io.WriteString(w, part)
		}
		return true
	})
	if err := fetch(t, registry.Config{}, host(s)+"/app:1", &runtime.RegistryAuth{Username: "u", Password: "p"}, nil); err == nil {
		t.Error("a token without an end is taken")
	}
	s.Close() // waits for the handler
	if sent > 32<<20 {
		t.Errorf("%d bytes of a token were read", sent)
	}
}

// The cluster's registry is asked for other registries' images by their full names,
// and for its own by those that they were pushed as.
func TestMirrors(t *testing.T) {
	const manifest = `{"schemaVersion":2}`
	var asked []string
	s := fake(t, manifest, func(_ http.ResponseWriter, r *http.Request) bool {
		asked = append(asked, r.Method+" "+r.URL.Path)
		return false
	})
	mirror := registry.Mirror{URL: s.URL, TLS: s.Client().Transport.(*http.Transport).TLSClientConfig}
	for image, want := range map[string]string{
		"docker.io/library/app:1":         "HEAD /v2/docker.io/library/app/manifests/1",
		"reg.test:5000/app:1":             "HEAD /v2/reg.test:5000/app/manifests/1",
		host(s) + "/team/app:1":           "HEAD /v2/team/app/manifests/1",
		host(s) + "/docker.io/team/app:1": "HEAD /v2/docker.io/team/app/manifests/1",
	} {
		asked = nil
		resolver := registry.NewResolver(t.Context(), registry.Config{Mirrors: []registry.Mirror{mirror}, Offline: true}, nil)
		if _, _, err := resolver.Resolve(t.Context(), image); err != nil {
			t.Errorf("%s: %v", image, err)
		}
		if len(asked) != 1 || asked[0] != want {
			t.Errorf("%s: asked %q, want %s", image, asked, want)
		}
	}
}

// A certificate that this machine does not trust is an error that says what to do, and
// doing it helps.
func TestUntrustedCertificate(t *testing.T) {
	s := fake(t, `{"schemaVersion":2}`, func(http.ResponseWriter, *http.Request) bool { return false })
	certs := t.TempDir()
	// Registries on this machine are trusted, as in containerd: so the host has a name.
	image := strings.Replace(host(s), "127.0.0.1", "registry.test", 1) + "/app:1"
	dial := func(ctx context.Context) error {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{ServerName: "registry.test", MinVersion: tls.VersionTLS12}}}
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL, nil)
		if err != nil {
			return err
		}
		response, err := client.Do(req)
		if err == nil {
			_ = response.Body.Close()
		}
		return err
	}
	err := registry.Explain(dial(t.Context()), image, registry.CertsDir)
	if err == nil || !strings.Contains(err.Error(), "/etc/containerd/certs.d/registry.test:") || !strings.Contains(err.Error(), "/ca.crt on this node") {
		t.Errorf("explained as %v", err)
	}
	dir := filepath.Join(certs, strings.ReplaceAll(host(s), ":", "_")+"_")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	if err := os.WriteFile(filepath.Join(dir, "hosts.toml"), []byte("skip_verify = false\nca = \"ca.crt\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "ca.crt"), authority, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := fetch(t, registry.Config{CertsDir: certs}, host(s)+"/app:1", nil, nil); err != nil {
		t.Errorf("with its authority's certificate: %v", err)
	}
}

func TestExplain(t *testing.T) {
	for text, want := range map[string]string{
		"http: server gave HTTP response to HTTPS client": "/etc/containerd/certs.d/reg.test:5000/hosts.toml",
		"first record does not look like a TLS handshake": "/etc/containerd/certs.d/reg.test:5000/hosts.toml",
		"no match for platform in manifest: not found":    "this node is linux/",
		"connection refused":                              "connection refused",
	} {
		if got := registry.Explain(errors.New(text), "reg.test:5000/app:1", registry.CertsDir).Error(); !strings.Contains(got, want) {
			t.Errorf("%s: %s", text, got)
		}
	}
}
