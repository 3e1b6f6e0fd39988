package rest

import (
	"bufio"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"

	utilproxy "k8s.io/apimachinery/pkg/util/proxy"

	"github.com/musterhq/muster/internal/transport/stream"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
)

// proxySubresource forwards requests to a pod, a service or a node.
const proxySubresource = "proxy"

// proxyVerbs are the verbs of a proxy's methods. Other methods are served too, and have no
// verb: only a caller with permission for all verbs may use them.
var proxyVerbs = map[string]string{
	http.MethodGet: "get", http.MethodHead: "get", http.MethodPost: "create", http.MethodPut: "update",
	http.MethodPatch: "patch", http.MethodDelete: "delete", http.MethodOptions: "",
}

// destination is where a proxied request goes.
type destination struct {
	scheme, host string
	transport    *http.Transport
}

// insecureTransport does not verify the backend's certificate. As in Kubernetes, pods have no names that a
// certificate could contain.
func insecureTransport(dial podproxy.Dial) *http.Transport {
	return &http.Transport{DialContext: dial, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
}

// proxy forwards a request to a pod, a service or a node as Kubernetes does, with its subpath, query, method
// and upgrades. URLs in the response that point to the backend are rewritten to go through the proxy.
func (c *connector) proxy(w http.ResponseWriter, r *http.Request, t objects.Target) error {
	if err := c.objects.Authorize(r.Context(), proxyVerbs[r.Method], t); err != nil {
		return err
	}
	// The agent trusts this server fully, and a WebSocket that is opened by GET can run commands. So an
	// upgrade requires more than the get permission.
	if t.Kind.Resource == "nodes" && stream.IsUpgrade(r) {
		if err := c.objects.Authorize(r.Context(), "create", t); err != nil {
			return err
		}
	}
	if err := c.admitStream(r, t); err != nil {
		return err
	}
	below := r.URL.Path[strings.Index(r.URL.Path, proxyPrefix(t))+len(proxyPrefix(t)):]
	b, err := c.backendOf(r, t)
	if err != nil {
		return err
	}
	location := &url.URL{Scheme: b.scheme, Host: b.host, Path: path.Join("", below)}
	r = r.Clone(r.Context())
	auth.WithoutCredentials(r.Header)
	proxied := utilproxy.NewUpgradeAwareHandler(location, b.transport, true, false, responder{c.logger, w})
	proxied.ServeHTTP(proxyWriter{w}, r)
	return nil
}

// proxyPrefix is the path of a proxy.
func proxyPrefix(t objects.Target) string {
	return "/" + t.Kind.Resource + "/" + t.Name + "/" + proxySubresource
}

// responder writes the error when a backend does not respond.
type responder struct {
	logger *slog.Logger
	w      http.ResponseWriter
}

// Error implements proxy.ErrorResponder.
func (p responder) Error(_ http.ResponseWriter, r *http.Request, err error) {
	if t, ok := p.w.(*responseWriter); ok {
		fail(p.logger, t, r, err)
	}
}

// proxyWriter lets the proxy hijack the connection for an upgrade.
type proxyWriter struct{ http.ResponseWriter }

func (p proxyWriter) Unwrap() http.ResponseWriter { return p.ResponseWriter }

// Hijack implements http.Hijacker.
func (p proxyWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(p.ResponseWriter).Hijack()
}
