package registry

import (
	"io"
	"net"
	"net/http"
	"time"

	"github.com/musterhq/muster/internal/transport/egress"
	"github.com/musterhq/muster/internal/transport/minrate"
)

const (
	// dialTimeout bounds how long an unreachable mirror delays the next one.
	dialTimeout = 10 * time.Second
	// serverTimeoutFactor allows for a cluster server that must fetch a missing layer before it responds.
	serverTimeoutFactor = 5
	// maxToken bounds the response of a registry's token service.
	maxToken = 1 << 20
)

// roundTripper is a function that implements http.RoundTripper.
type roundTripper func(*http.Request) (*http.Response, error)

// RoundTrip implements http.RoundTripper.
func (f roundTripper) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// client returns a client for the cluster's registry. It does not use the host's proxy, which is for the internet.
func (m Mirror) client(wait time.Duration, failed *failures) *http.Client {
	direct := &http.Transport{
		DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
		TLSClientConfig:     m.TLS.Clone(),
		TLSHandshakeTimeout: dialTimeout,
		IdleConnTimeout:     dialTimeout,
		ForceAttemptHTTP2:   true,
	}
	timed := &minrate.Transport{Next: direct, Wait: serverTimeoutFactor * wait, Bytes: minBytes}
	return &http.Client{Transport: recordingTransport{timed, failed}}
}

// wrapClient adds the proxy and the limits to a client that containerd has created.
func (p *pull) wrapClient(client *http.Client) error {
	transport, ok := client.Transport.(*http.Transport)
	if !ok {
		return nil // A host reuses the default, which is already wrapped.
	}
	transport.Proxy = egress.Proxy
	timed := &minrate.Transport{Next: transport, Wait: p.Wait, Bytes: minBytes}
	client.Transport = limitTokens(guardRedirects(recordingTransport{p.limit(timed), p.failed}))
	return nil
}

// wrapMirrorClient gives up sooner on an unreachable mirror, but waits longer for a cache to fetch the image.
func (p *pull) wrapMirrorClient(client *http.Client) error {
	if transport, ok := client.Transport.(*http.Transport); ok {
		transport.DialContext = (&net.Dialer{Timeout: dialTimeout}).DialContext
		transport.ResponseHeaderTimeout = 0
	}
	return p.wrapClient(client)
}

// limitTokens truncates token responses, which the client reads into memory. Token requests are the only
// ones without an Accept header.
func limitTokens(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(req *http.Request) (*http.Response, error) {
		response, err := next.RoundTrip(req)
		if err == nil && req.Header.Get("Accept") == "" {
			response.Body = struct {
				io.Reader
				io.Closer
			}{io.LimitReader(response.Body, maxToken), response.Body}
		}
		return response, err
	})
}

// guardRedirects does not forward a registry's Authorization header from HTTPS to HTTP.
// net/http drops the header only for another domain.
func guardRedirects(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(req *http.Request) (*http.Response, error) {
		first := req
		for first.Response != nil && first.Response.Request != nil {
			first = first.Response.Request
		}
		downgraded := first.URL.Scheme == "https" && req.URL.Scheme != "https"
		if downgraded && req.Header.Get("Authorization") == first.Header.Get("Authorization") {
			req = req.Clone(req.Context())
			req.Header.Del("Authorization")
		}
		return next.RoundTrip(req)
	})
}

// mergeHeaders lets later headers replace earlier ones. It canonicalizes their names, because otherwise a
// lowercase "authorization" would be sent in addition to a token.
func mergeHeaders(headers ...http.Header) http.Header {
	out := http.Header{}
	for _, header := range headers {
		for name, values := range header {
			out[http.CanonicalHeaderKey(name)] = values
		}
	}
	return out
}
