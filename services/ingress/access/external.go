package access

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

const (
	// authTimeout limits a whole authentication request, including the response.
	authTimeout = 30 * time.Second
	// maxResponseBytes limits the response headers, and how much of the body is drained to reuse the connection.
	maxResponseBytes = 64 << 10
)

// reachKey is the context key of a request's *ingressconfig.Reach.
type reachKey struct{}

// newTransport returns the transport that all routes share. They may share connections, because a host has the same
// reach for every route that may use it.
func newTransport(dial Dial) *http.Transport {
	transport := &http.Transport{
		DisableCompression: true, MaxResponseHeaderBytes: maxResponseBytes,
		MaxIdleConns: 256, MaxIdleConnsPerHost: 64, IdleConnTimeout: time.Minute,
	}
	if dial != nil {
		transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			return dial(ctx, network, address, ctx.Value(reachKey{}).(*ingressconfig.Reach))
		}
	}
	return transport
}

// connectionHeaders describe the client's connection or body. Forwarded is included because it is unverified.
var connectionHeaders = []string{
	"Connection", "Content-Length", "Expect", "Forwarded", "Keep-Alive", "Proxy", "Proxy-Authorization", "Proxy-Connection", "Te", "Trailer",
	"Transfer-Encoding", "Upgrade",
}

// originalRequestHeaders describe the request to the authentication server. These are ingress-nginx's
// headers, plus those that servers such as Authelia and authentik need a snippet for in ingress-nginx.
var originalRequestHeaders = map[string]ingressconfig.Template{
	"X-Original-Url":          {Parts: []ingressconfig.Part{{Variable: "scheme"}, {Text: "://"}, {Variable: "http_host"}, {Variable: "request_uri"}}},
	"X-Original-Uri":          {Parts: []ingressconfig.Part{{Variable: "request_uri"}}},
	"X-Original-Method":       {Parts: []ingressconfig.Part{{Variable: "request_method"}}},
	"X-Auth-Request-Redirect": {Parts: []ingressconfig.Part{{Variable: "request_uri"}}},
	"X-Real-Ip":               {Parts: []ingressconfig.Part{{Variable: "remote_addr"}}},
	"X-Scheme":                {Parts: []ingressconfig.Part{{Variable: "scheme"}}},
	"X-Forwarded-For":         {Parts: []ingressconfig.Part{{Variable: "remote_addr"}}},
	"X-Forwarded-Host":        {Parts: []ingressconfig.Part{{Variable: "http_host"}}},
	"X-Forwarded-Method":      {Parts: []ingressconfig.Part{{Variable: "request_method"}}},
	"X-Forwarded-Proto":       {Parts: []ingressconfig.Part{{Variable: "scheme"}}},
	"X-Forwarded-Uri":         {Parts: []ingressconfig.Part{{Variable: "request_uri"}}},
}

// external queries an authentication server for each request.
type external struct {
	*ingressconfig.ExternalAuth
	transport http.RoundTripper
}

func (e *external) check(response http.Header, r *http.Request, _ netip.Addr) *denial {
	status, header, err := e.query(r)
	if err != nil {
		return &denial{status: http.StatusInternalServerError, cause: fmt.Errorf("query the authentication server: %w", err)}
	}
	for _, cookie := range header.Values("Set-Cookie") {
		response.Add("Set-Cookie", cookie)
	}
	switch {
	case status >= 200 && status < 300:
		for _, name := range e.Copy {
			if values := header.Values(name); len(values) > 0 {
				r.Header[http.CanonicalHeaderKey(name)] = values
			}
		}
		return nil
	case e.Redirects && status/100 == 3 && header.Get("Location") != "":
		return &denial{status: status, header: http.Header{"Location": {header.Get("Location")}}}
	case status == http.StatusUnauthorized && e.SignIn != nil:
		return redirect(e.SignIn, r)
	case status == http.StatusUnauthorized:
		return &denial{status: status, header: http.Header{"Www-Authenticate": header.Values("Www-Authenticate")}}
	case status == http.StatusForbidden:
		return &denial{status: status}
	}
	return &denial{status: http.StatusInternalServerError, cause: fmt.Errorf("the authentication server returned %d instead of 2xx, 401 or 403", status)}
}

// query does not follow redirects, because the sign-in page would return 200.
func (e *external) query(r *http.Request) (status int, header http.Header, err error) {
	ctx, cancel := context.WithTimeout(context.WithValue(r.Context(), reachKey{}, e.Reach), authTimeout)
	defer cancel()
	authRequest, err := http.NewRequestWithContext(ctx, cmp.Or(e.Method, http.MethodGet), e.URL.Expand(r), nil)
	if err != nil {
		return 0, nil, err
	}
	for name, values := range r.Header {
		// Like nginx, drop header names that contain an underscore.
		if !strings.Contains(name, "_") && !strings.HasPrefix(name, "X-Forwarded-") && !strings.HasPrefix(name, "X-Original-") {
			authRequest.Header[name] = values
		}
	}
	for _, name := range connectionHeaders {
		delete(authRequest.Header, name)
	}
	for _, headers := range []map[string]ingressconfig.Template{originalRequestHeaders, e.Headers} {
		for name, value := range headers {
			authRequest.Header.Set(name, value.Expand(r))
		}
	}
	response, err := e.transport.RoundTrip(authRequest)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	_, _ = io.CopyN(io.Discard, response.Body, maxResponseBytes) // only the status and headers matter
	return response.StatusCode, response.Header, nil
}
