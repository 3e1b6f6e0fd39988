package fetch

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/musterhq/muster/internal/transport/egress"
)

const maxRedirects = 10

// httpTransport speaks the smart protocol of gitprotocol-http(5).
type httpTransport struct {
	origin  *url.URL
	account *url.Userinfo
	dialer  dialer
	pool    *http.Transport
	// base is the repository's URL after redirects.
	base *url.URL
	body io.Closer
	// latest is the last connection that the pool has opened.
	latest atomic.Pointer[connection]
}

func newHTTPTransport(r Remote, d dialer) (transport, error) {
	pool := &http.Transport{Proxy: egress.Proxy, OnProxyConnectResponse: checkTunnel, MaxResponseHeaderBytes: mebibyte}
	if r.Proxy != "" {
		proxy, err := parseProxy(r.Proxy)
		if err != nil {
			return nil, err
		}
		pool.Proxy = http.ProxyURL(proxy)
	}
	if len(r.CA) > 0 {
		roots, err := x509.SystemCertPool()
		if err != nil {
			roots = x509.NewCertPool()
		}
		added := roots.AppendCertsFromPEM(r.CA)
		if !added {
			return nil, &Error{Invalid, "the CA contains no certificate", "supply a PEM file that contains BEGIN CERTIFICATE"}
		}
		pool.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	return &httpTransport{origin: r.URL.standard(), account: r.account(), dialer: d, pool: pool}, nil
}

func parseProxy(address string) (*url.URL, error) {
	proxy, err := url.Parse(strings.TrimSpace(address))
	invalid := &Error{Invalid, "the proxy's URL is not valid", "use a URL such as http://proxy.example:3128, and percent-encode special characters in its password"}
	if err != nil || proxy.Hostname() == "" || !slices.Contains([]string{HTTP, HTTPS, "socks5", "socks5h"}, proxy.Scheme) {
		return nil, invalid
	}
	if strings.Contains(proxy.Path+proxy.RawQuery+proxy.Fragment, "@") {
		return nil, invalid // Part of the password was parsed as the host.
	}
	return proxy, nil
}

// account returns the credentials for HTTP, or nil.
func (r Remote) account() *url.Userinfo {
	token := strings.TrimSpace(r.Token)
	if token == "" {
		return nil
	}
	return url.UserPassword(cmp.Or(strings.TrimSpace(r.Username), r.URL.User, "git"), token)
}

func (t *httpTransport) advertise(ctx context.Context) (io.Reader, error) {
	// The context that net/http passes does not last as long as the connection.
	t.pool.DialContext = func(_ context.Context, _, address string) (net.Conn, error) {
		conn, err := t.dialer.dial(ctx, address)
		if err != nil {
			return nil, err
		}
		t.latest.Store(conn)
		return conn, nil
	}
	address := t.origin.JoinPath("info/refs").String() + "?service=" + service
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	response, err := t.send(request, "advertisement")
	if err != nil {
		return nil, err
	}
	final := response.Request.URL
	t.base = &url.URL{Scheme: final.Scheme, Host: final.Host, Path: strings.TrimSuffix(final.Path, "/info/refs")}
	return response.Body, nil
}

func (t *httpTransport) request(ctx context.Context, body []byte) (io.Reader, error) {
	t.close()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, t.base.JoinPath(service).String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", mediaType("request"))
	request.Header.Set("Accept", mediaType("result"))
	response, err := t.send(request, "result")
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

func (t *httpTransport) close() {
	if t.body != nil {
		t.body.Close()
	}
}

func mediaType(message string) string {
	return "application/x-" + service + "-" + message
}

func (t *httpTransport) send(request *http.Request, expected string) (*http.Response, error) {
	// Some hosts serve Git only to user agents that begin with "git/".
	request.Header.Set("User-Agent", "git/2.0 (muster)")
	request.Header.Set("Cache-Control", "no-cache")
	t.authorize(request)
	client := http.Client{Transport: t.pool, CheckRedirect: t.redirect}
	response, err := client.Do(request)
	if err != nil {
		if conn := t.latest.Load(); conn != nil && conn.timedOut.Load() {
			return nil, os.ErrDeadlineExceeded
		}
		return nil, err
	}
	t.body = response.Body
	if response.StatusCode != http.StatusOK {
		return nil, t.statusError(response)
	}
	if !strings.HasPrefix(response.Header.Get("Content-Type"), mediaType(expected)) {
		return nil, &Error{Unsupported, response.Request.URL.Host + " responded with a web page or a static file instead of Git's smart HTTP protocol",
			"use the repository's clone URL, exempt it from any login page, and replace a dumb HTTP server with git http-backend"}
	}
	return response, nil
}

// authorize replaces the rule of net/http, which also sends credentials to subdomains and other ports.
func (t *httpTransport) authorize(request *http.Request) {
	request.Header.Del("Authorization")
	if t.account != nil && sameServer(t.origin, request.URL) {
		token, _ := t.account.Password()
		request.SetBasicAuth(t.account.Username(), token)
	}
}

// sameServer compares hosts and ports. Default ports are equal, so that a redirect from HTTP to HTTPS works.
func sameServer(a, b *url.URL) bool {
	hostA := strings.TrimSuffix(a.Host, ":"+defaultPort(a.Scheme))
	hostB := strings.TrimSuffix(b.Host, ":"+defaultPort(b.Scheme))
	return strings.EqualFold(hostA, hostB)
}

func (t *httpTransport) redirect(request *http.Request, via []*http.Request) error {
	previous := via[len(via)-1].URL
	if len(via) >= maxRedirects {
		return &Error{Unreachable, previous.Host + " redirects in a loop", adviceNetwork}
	}
	if previous.Scheme == HTTPS && request.URL.Scheme != HTTPS {
		return &Error{Untrusted, previous.Host + " redirects from HTTPS to an unencrypted URL", "use the repository's exact clone URL, or correct the server's external URL"}
	}
	t.authorize(request)
	return nil
}

// statusError quotes nothing from the response, which could repeat the credentials.
func (t *httpTransport) statusError(response *http.Response) error {
	code := response.StatusCode
	message := responded(response.Request.URL.Host, code)
	// Azure DevOps sends its login page with status 203.
	denied := code == http.StatusUnauthorized || code == http.StatusForbidden || code == http.StatusNonAuthoritativeInfo
	switch {
	case code == http.StatusProxyAuthRequired:
		return errProxy(code)
	case code == http.StatusNotFound && isWebPage(t.origin.Path):
		return &Error{NotFound, message, "use the repository's clone URL instead of a web page's, and select a branch with --ref and a directory with --path"}
	case denied && !sameServer(t.origin, response.Request.URL):
		return &Error{Denied, message + " after a redirect, and credentials do not follow a redirect to another host", "if the repository has moved, use its new URL"}
	case denied && t.account == nil:
		return &Error{Denied, message, "check the repository's path, and supply a token with --token-file if the repository is private"}
	case denied:
		return &Error{Denied, message, "check the user name, and that the token has not expired and may read the repository"}
	case code == http.StatusNotFound || code == http.StatusGone:
		return &Error{NotFound, message, advicePath}
	default:
		return &Error{Unreachable, message, adviceNetwork}
	}
}

// isWebPage recognizes the pages on which GitHub, GitLab, Gitea and Bitbucket show a directory or a file.
func isWebPage(path string) bool {
	return strings.Contains(path, "/tree/") || strings.Contains(path, "/blob/") || strings.Contains(path, "/src/")
}

func checkTunnel(_ context.Context, _ *url.URL, _ *http.Request, response *http.Response) error {
	if response.StatusCode != http.StatusOK {
		return errProxy(response.StatusCode)
	}
	return nil
}

func errProxy(code int) error {
	if code == http.StatusProxyAuthRequired {
		return &Error{Denied, responded("the proxy", code), "check the user name and password in the proxy's URL"}
	}
	return &Error{Unreachable, responded("the proxy", code), "check that the proxy allows and can reach the Git server"}
}

func responded(server string, code int) string {
	return fmt.Sprintf("%s responded with %d %s", server, code, http.StatusText(code))
}
