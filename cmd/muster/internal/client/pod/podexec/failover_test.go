package podexec_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/security/pki"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// serve starts a server that denies every session with its name, and returns its address.
func serve(t *testing.T, ca *pki.CA, name string, readiness int) string {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			w.WriteHeader(readiness)
			return
		}
		http.Error(w, "reached "+name, http.StatusForbidden)
	}))
	pair := must(ca.IssuePair(pki.ServerIdentity(name), pki.ServerAddresses(name), time.Hour))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{must(tls.X509KeyPair(pair.CertificatePEM(), pair.KeyPEM()))}}
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestSessionUsesAReadyServer(t *testing.T) {
	ca := must(pki.NewCA("test"))
	frozen := must(net.Listen("tcp", "127.0.0.1:0"))
	defer frozen.Close()
	listeners := map[string]string{
		"first:6443":    serve(t, ca, "first", http.StatusOK),
		"second:6443":   serve(t, ca, "second", http.StatusOK),
		"isolated:6443": serve(t, ca, "isolated", http.StatusServiceUnavailable),
		"frozen:6443":   frozen.Addr().String(),
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		if listeners[address] == "" {
			return nil, syscall.ECONNREFUSED
		}
		return new(net.Dialer).DialContext(ctx, "tcp", listeners[address])
	}
	admin := must(ca.IssuePair(pki.AdminIdentity(), nil, time.Hour))
	for _, test := range []struct{ kubectl, other, want string }{
		{"first", "gone:6442", "reached first"},
		{"dead", "second:6442", "reached second"},
		{"dead", "second:6443", "reached second"},
		{"frozen", "second:6442", "reached second"},
		{"isolated", "second:6442", "reached second"},
		{"isolated", "gone:6442", "reached isolated"},
		{"dead", "gone:6442", "connection refused"},
	} {
		access := kubeconfig.Access{
			Server: "https://" + test.kubectl + ":6443", GRPC: []string{test.kubectl + ":6442", "lost:6442", test.other}, KeyPair: admin, Dial: dial,
		}
		container := podexec.Container{Access: access, Namespace: "shop", Pod: "db", Name: "db"}
		err := container.Run(t.Context(), []string{"true"}, podexec.Streams{Out: io.Discard, Err: io.Discard})
		_, isRefused := errors.AsType[podexec.NotConnectedError](err)
		if !isRefused || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
