//go:build long

package dashboard_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"k8s.io/client-go/util/cert"

	"github.com/musterhq/muster/integration/framework/harness"
)

// TestFirstWeek goes through a user's first week in the browser, with an S3 server for the backups.
func TestFirstWeek(t *testing.T) {
	b := newBrowser(t, 1, 1)
	backend := s3mem.New()
	harness.Must(t, backend.CreateBucket("backups"))
	bucket := gofakes3.New(backend).Server()
	server := b.serve(t, func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "Credential=week/") {
			http.Error(w, "<Error><Code>InvalidAccessKeyId</Code></Error>", http.StatusForbidden)
			return
		}
		bucket.ServeHTTP(w, r)
	})
	server.Start()
	b.env = append(b.env, "TEST_S3="+server.URL)
	b.test(t, "--grep", "@week")
}

// TestRegistryLogins pulls from a registry that requires a password.
func TestRegistryLogins(t *testing.T) {
	trusted := filepath.Join(t.TempDir(), "ca.crt")
	t.Setenv("SSL_CERT_FILE", trusted) // The nodes read the file when they first need it.
	b := newBrowser(t, 1, 1)
	login := &authn.Basic{Username: "robot", Password: "correct-horse"}
	images := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := b.serve(t, func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != login.Username || password != login.Password {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			http.Error(w, `{"errors":[{"code":"UNAUTHORIZED"}]}`, http.StatusUnauthorized)
			return
		}
		images.ServeHTTP(w, r)
	})
	certificate, key, err := cert.GenerateSelfSignedCertKey(b.gateway(t), nil, nil)
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(trusted, certificate, 0o600))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{must(tls.X509KeyPair(certificate, key))(t)}}
	server.StartTLS()

	image := server.Listener.Addr().String() + "/team/app:1"
	content := must(tarball.ImageFromPath(filepath.Join(harness.Root(), "build", "images", "busybox.tar"), nil))(t)
	harness.Must(t, remote.Write(must(name.ParseReference(image))(t), content, remote.WithAuth(login), remote.WithTransport(server.Client().Transport)))
	b.env = append(b.env, "TEST_PRIVATE_IMAGE="+image)
	b.test(t, "--grep", "@registry")
}

// gateway returns the address of this machine, as the cluster sees it.
func (b *browser) gateway(t *testing.T) string {
	return fmt.Sprintf("10.89.%d.1", b.cluster.State(t).Index)
}

// serve returns a server that the cluster can reach. The caller starts it.
func (b *browser) serve(t *testing.T, handler http.HandlerFunc) *httptest.Server {
	listener := must(new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(b.gateway(t), "0")))(t)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}
	t.Cleanup(server.Close)
	return server
}
