package registry_test

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd/registry"
)

const emptyManifest = `{"schemaVersion":2}`

// configure writes a file on how a registry is reached.
func configure(t *testing.T, root, registry, name string, content []byte) {
	t.Helper()
	dir := filepath.Join(root, registry)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func encode(kind string, content []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: content})
}

// registries are what hosts.toml can name, and what they were asked.
type registries struct {
	own, mirror, plain *httptest.Server
	asked              []string
}

// newRegistries starts an image's own registry, a mirror without any image "rare", and
// a registry without TLS.
func newRegistries(t *testing.T) *registries {
	r := &registries{}
	answer := func(name string) func(http.ResponseWriter, *http.Request) bool {
		return func(w http.ResponseWriter, req *http.Request) bool {
			line := name + " " + req.URL.Path
			if secret := req.Header.Values("Authorization"); len(secret) > 0 {
				line += " " + strings.Join(secret, ",")
			}
			r.asked = append(r.asked, line)
			if name == "mirror" && strings.Contains(req.URL.Path, "/rare/") {
				w.WriteHeader(http.StatusNotFound)
				return true
			}
			return false
		}
	}
	r.own, r.mirror = fake(t, emptyManifest, answer("own")), fake(t, emptyManifest, answer("mirror"))
	r.plain = httptest.NewServer(fakeHandler(emptyManifest, answer("plain")))
	t.Cleanup(r.plain.Close)
	return r
}

// fill puts the registries' addresses into a hosts.toml.
func (r *registries) fill(text string) []byte {
	return []byte(strings.NewReplacer("OWN", r.own.URL, "MIRROR", r.mirror.URL, "PLAIN", r.plain.URL).Replace(text))
}

// resolve asks for an image of the own registry.
func (r *registries) resolve(t *testing.T, c registry.Config, image string) ([]string, error) {
	t.Helper()
	r.asked = nil
	_, _, err := registry.NewResolver(t.Context(), c, nil).Resolve(t.Context(), host(r.own)+"/"+image)
	return r.asked, err
}

func TestHosts(t *testing.T) {
	r := newRegistries(t)
	for name, test := range map[string]struct {
		image, hosts string
		want         []string
		fails        string
	}{
		"no file": {hosts: "", want: []string{"own /v2/app/manifests/1"}},
		"a mirror comes first": {
			hosts: "server = 'OWN'\n[host.'MIRROR']\nca = 'ca.crt'\n",
			want:  []string{"mirror /v2/app/manifests/1"},
		},
		"then the server": {
			image: "rare:1", hosts: "server = 'OWN'\nca = ['ca.crt']\n[host.'MIRROR']\nca = 'ca.crt'\n",
			want: []string{"mirror /v2/rare/manifests/1", "own /v2/rare/manifests/1"},
		},
		"a mirror that is not trusted with tags": {
			hosts: "server = 'OWN'\nca = 'ca.crt'\n[host.'MIRROR']\ncapabilities = ['pull']\n",
			want:  []string{"own /v2/app/manifests/1"},
		},
		"an unknown authority": {hosts: "server = 'OWN'\n", fails: "x509: "},
		"skip_verify":          {hosts: "server = 'OWN'\nskip_verify = true\n", want: []string{"own /v2/app/manifests/1"}},
		"credentials": {
			hosts: "server = 'OWN'\nca = 'ca.crt'\n[header]\nauthorization = 'Basic dTpw'\n",
			want:  []string{"own /v2/app/manifests/1 Basic dTpw"},
		},
		"plain HTTP": {hosts: "server = 'PLAIN'\n", want: []string{"plain /v2/app/manifests/1"}},
		"override_path": {
			hosts: "server = 'OWN'\n[host.'PLAIN/images']\noverride_path = true\n",
			want:  []string{"plain /images/app/manifests/1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, dir := range []string{host(r.own), "_default"} {
				c := registry.Config{CertsDir: t.TempDir()}
				if test.hosts != "" {
					configure(t, c.CertsDir, dir, "hosts.toml", r.fill(test.hosts))
					configure(t, c.CertsDir, dir, "ca.crt", encode("CERTIFICATE", r.own.Certificate().Raw))
				}
				asked, err := r.resolve(t, c, cmp.Or(test.image, "app:1"))
				if (test.fails == "" && err != nil) || (test.fails != "" && (err == nil || !strings.Contains(err.Error(), test.fails))) {
					t.Errorf("%s: ended with %v", dir, err)
				}
				if !slices.Equal(asked, test.want) {
					t.Errorf("%s: asked %q, want %q", dir, asked, test.want)
				}
			}
		})
	}
}

// A registry that wants to know its clients gets the certificate of hosts.toml.
func TestClientCertificate(t *testing.T) {
	s := httptest.NewUnstartedServer(fakeHandler(emptyManifest, func(http.ResponseWriter, *http.Request) bool { return false }))
	s.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert, MinVersion: tls.VersionTLS12}
	s.StartTLS()
	t.Cleanup(s.Close)
	key, err := x509.MarshalPKCS8PrivateKey(s.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	c := registry.Config{CertsDir: t.TempDir()}
	configure(t, c.CertsDir, host(s), "hosts.toml", []byte("server = '"+s.URL+"'\nca = 'ca.crt'\nclient = [['ca.crt', 'my.key']]\n"))
	configure(t, c.CertsDir, host(s), "ca.crt", encode("CERTIFICATE", s.Certificate().Raw))
	configure(t, c.CertsDir, host(s), "my.key", encode("PRIVATE KEY", key))
	if err := fetch(t, c, host(s)+"/app:1", nil, nil); err != nil {
		t.Error(err)
	}
}

// A file that containerd would pass over is an error, until it is mended.
func TestBrokenHosts(t *testing.T) {
	r := newRegistries(t)
	c := registry.Config{CertsDir: t.TempDir()}
	for text, want := range map[string]string{
		"server = 'PLAIN'\n[host\n":                                 ":2: ",
		"server = 'PLAIN'\nserver = 'PLAIN'\n":                      ":2: ",
		"server = 'PLAIN'\n\nskip_verify = 'yes'\n":                 ":3: ",
		"\n[host.'MIRROR']\ncapabilities = ['pull', 'resolv']\n":    `:3: toml: unknown capability "resolv"`,
		"\n[host.'MIRROR']\ncapabilities = 'pull'\n":                ":3: ",
		"\n[host.'MIRROR%zz']\n":                                    ":2: parse ",
		"server = 'PLAIN'\nca = 5\n":                                ":2: toml: want a string or",
		"server = 'PLAIN'\nclient = [['a', 'b', 'c']]\n":            ":2: toml: want a file, or",
		"server = 'PLAIN'\n[header]\nx-tries = 3\n":                 ":3: toml: want a string or",
		"server = 'PLAIN'\nheader = { x-a = 'b', x-tries = [3] }\n": ":2: toml: want a string or",
		"server = 'PLAIN'\ndial_timeout = '5'\n":                    ":2: toml: time: missing unit",
	} {
		configure(t, c.CertsDir, host(r.own), "hosts.toml", r.fill(text))
		want = filepath.Join(c.CertsDir, host(r.own), "hosts.toml") + want
		if asked, err := r.resolve(t, c, "app:1"); err == nil || !strings.Contains(err.Error(), want) || len(asked) > 0 {
			t.Errorf("%s\nended with %v after %q, want %s", text, err, asked, want)
		}
	}
	// Every form that containerd takes, and a field that it does not know.
	configure(t, c.CertsDir, host(r.own), "hosts.toml", r.fill(`server = 'PLAIN' # mended
colour = "red"
[host."MIRROR"]
  capabilities = ["Pull"] # not for tags
  ca = [ # two of them
    "ca.crt",
    'ca.crt',
  ]
  client = ["my.pem", ["my.pem", "my.pem"]]
  dial_timeout = "1s"
  header = { x-a = "b", x-c = ["d", "e"] }
`))
	configure(t, c.CertsDir, host(r.own), "ca.crt", encode("CERTIFICATE", r.own.Certificate().Raw))
	key, err := x509.MarshalPKCS8PrivateKey(r.own.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	both := append(encode("CERTIFICATE", r.own.Certificate().Raw), encode("PRIVATE KEY", key)...)
	configure(t, c.CertsDir, host(r.own), "my.pem", both)
	if asked, err := r.resolve(t, c, "app:1"); err != nil || !slices.Equal(asked, []string{"plain /v2/app/manifests/1"}) {
		t.Errorf("mended, ended with %v after %q", err, asked)
	}
}

// A mirror that has no such image does not hide what is wrong with its registry.
func TestFailuresBehindMirrors(t *testing.T) {
	r := newRegistries(t)
	mirror := registry.Mirror{URL: r.mirror.URL, TLS: r.mirror.Client().Transport.(*http.Transport).TLSClientConfig}
	c := registry.Config{Mirrors: []registry.Mirror{mirror}, CertsDir: t.TempDir()}
	configure(t, c.CertsDir, host(r.own), "hosts.toml", r.fill("server = 'OWN'\n"))
	_, err := r.resolve(t, c, "rare:1")
	if err == nil || !strings.Contains(err.Error(), "not found; "+host(r.own)+": tls: ") {
		t.Fatalf("an unknown authority: %v", err)
	}
	var hiding interface{ Hidden() string }
	if !errors.As(err, &hiding) || !strings.HasSuffix(err.Error(), "not found; "+hiding.Hidden()) {
		t.Errorf("the hidden errors of %v are missing", err)
	}
	private := fake(t, "", func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Www-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
		return true
	})
	for _, auth := range []*runtime.RegistryAuth{nil, {Username: "u", Password: "wrong"}} {
		err := fetch(t, c, host(private)+"/rare:1", auth, nil)
		if err = registry.Explain(err, host(private)+"/rare:1", c.CertsDir); err == nil || !strings.Contains(err.Error(), ": 401 Unauthorized (the image does not exist, or it is private") {
			t.Errorf("a private image with %v: %v", auth, err)
		}
	}
}

// A token takes the place of the credentials that it was got with.
func TestTokenForCredentials(t *testing.T) {
	var last []string
	s := fake(t, emptyManifest, func(w http.ResponseWriter, r *http.Request) bool {
		last = r.Header.Values("Authorization")
		switch {
		case r.URL.Path == "/token":
			_, _ = w.Write([]byte(`{"token":"for ` + strings.Join(last, ",") + `"}`))
		case !strings.HasPrefix(strings.Join(last, ""), "Bearer "):
			w.Header().Set("Www-Authenticate", `Bearer realm="https://`+r.Host+`/token",service="test"`)
			w.WriteHeader(http.StatusUnauthorized)
		default:
			return false
		}
		return true
	})
	c := registry.Config{CertsDir: t.TempDir()}
	configure(t, c.CertsDir, host(s), "hosts.toml", []byte("server = '"+s.URL+"'\nskip_verify = true\n[header]\nauthorization = 'Basic dTpw'\n"))
	if err := fetch(t, c, host(s)+"/app:1", nil, nil); err != nil || !slices.Equal(last, []string{"Bearer for Basic dTpw"}) {
		t.Errorf("ended with %v after %q", err, last)
	}
}
