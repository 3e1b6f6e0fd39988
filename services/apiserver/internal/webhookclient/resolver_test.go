package webhookclient_test

import (
	"context"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/webhookclient"
)

// program is a user's. It is the service shop/hook, too, and counts who connects with that.
type program struct {
	*httptest.Server
	dialled atomic.Int32
	mark    int
	ready   string
}

func start(t *testing.T, answer http.HandlerFunc) *program {
	p := &program{Server: httptest.NewTLSServer(answer)}
	t.Cleanup(p.Close)
	return p
}

func (p *program) Dial(ctx context.Context, namespace, service string, port int32) (net.Conn, error) {
	p.dialled.Add(1)
	if namespace != "shop" || service != "hook" || port != 8443 {
		return nil, &net.AddrError{Err: "no such service", Addr: namespace + "/" + service}
	}
	return new(net.Dialer).DialContext(ctx, "tcp", p.Listener.Addr().String())
}

func (p *program) Mark(string) any { return p.mark }

func (p *program) Ready(context.Context, string, string, int32) string { return p.ready }

func (p *program) bundle() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw})
}

// newClient makes one as Kubernetes' packages do for a webhook, of the configuration and its caBundle.
func newClient(t *testing.T, c *rest.Config, bundle []byte) *http.Client {
	t.Helper()
	c.TLSClientConfig = rest.TLSClientConfig{ServerName: "example.com", NextProtos: []string{"http/1.1"}, CAData: bundle}
	client, err := rest.HTTPClientFor(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.CloseIdleConnections)
	return client
}

// ask returns what is read of the answer to a question.
func ask(client *http.Client, url string) (string, error) {
	response, err := client.Post(url, "application/json", strings.NewReader("{}"))
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

func TestLimits(t *testing.T) {
	p := start(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/lead":
			http.Redirect(w, r, "/", http.StatusTemporaryRedirect)
		case "/endless":
			for part := make([]byte, 1<<20); r.Context().Err() == nil; {
				if _, err := w.Write(part); err != nil {
					return
				}
			}
		default:
			_, _ = w.Write([]byte("yes"))
		}
	})
	config, err := webhookclient.NewResolver(p).ClientConfigFor("")
	if err != nil {
		t.Fatal(err)
	}
	client := newClient(t, rest.CopyConfig(config), p.bundle())
	if got, err := ask(client, p.URL); got != "yes" || err != nil {
		t.Errorf("answered %q, %v", got, err)
	}
	for path, want := range map[string]string{"/lead": `a redirect to "/", which is not followed`, "/endless": "larger than 8388608 bytes"} {
		if _, err := ask(client, p.URL+path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", path, err, want)
		}
	}
	other, err := pki.NewCA("other")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ask(newClient(t, config, other.CertificatePEM()), p.URL); err == nil || !strings.Contains(err.Error(), "caBundle must contain") {
		t.Errorf("a certificate of somebody unknown: %v", err)
	}
}

// Connections with a service are kept while the same endpoints are ready.
func TestServices(t *testing.T) {
	p := start(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("yes")) })
	resolver := webhookclient.NewResolver(p)
	config, err := resolver.ClientConfigForService("hook", "shop", 8443)
	if err != nil {
		t.Fatal(err)
	}
	to, err := resolver.ResolveEndpoint("shop", "hook", 8443)
	if err != nil || to.String() != "https://hook.shop.svc:8443" {
		t.Fatal(to, err)
	}
	client := newClient(t, config, p.bundle())
	for i, now := range []struct {
		mark      int
		ready     string
		connected int32
	}{{1, "a", 1}, {1, "a", 1}, {2, "a", 1}, {3, "b", 2}} {
		p.mark, p.ready = now.mark, now.ready
		if got, err := ask(client, to.String()); got != "yes" || err != nil {
			t.Errorf("answered %q, %v", got, err)
		}
		if got := p.dialled.Load(); got != now.connected {
			t.Errorf("question %d: connected %d times, want %d", i, got, now.connected)
		}
	}
}

// A program that ends just when it is asked again, over a connection that was kept, is no reason
// to refuse a request: the next one answers.
func TestKeptConnectionThatEnds(t *testing.T) {
	var asked atomic.Int32
	p := start(t, func(w http.ResponseWriter, _ *http.Request) {
		if asked.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
		_, _ = w.Write([]byte("yes"))
	})
	config, err := webhookclient.NewResolver(p).ClientConfigFor("")
	if err != nil {
		t.Fatal(err)
	}
	client := newClient(t, config, p.bundle())
	for range 2 {
		if got, err := ask(client, p.URL); got != "yes" || err != nil {
			t.Errorf("answered %q, %v", got, err)
		}
	}
	if got := asked.Load(); got != 3 {
		t.Errorf("asked %d times, want 3", got)
	}
}

func TestWaiters(t *testing.T) {
	left := 0
	ctx := fairness.WithSeat(t.Context(), func() { left++ })
	var c webhookclient.Waiters
	leave, err := c.Join(ctx, "it")
	if err != nil {
		t.Fatal(err)
	}
	for range 399 {
		if _, err := c.Join(ctx, "it"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Join(ctx, "it"); !apierrors.IsTooManyRequests(err) || !strings.Contains(err.Error(), "400 requests are already waiting for it") {
		t.Errorf("the 401st waits: %v", err)
	}
	if _, err := c.Join(access.WithUser(t.Context(), access.User{Name: pki.UserControllerManager}), "it"); err != nil {
		t.Errorf("users keep the controller manager out: %v", err)
	}
	leave()
	if _, err := c.Join(ctx, "it"); err != nil {
		t.Errorf("no place after one has left: %v", err)
	}
	if left != 401 {
		t.Errorf("seats were given back %d times, want 401", left)
	}
}
