package route

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/ingress/traffic"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// pageTimeout is the read timeout for error pages.
const pageTimeout = 10 * time.Second

// fallbackFor replaces a backend that has no endpoints with the fallback. gRPC clients could not read the
// fallback's response, and get UNAVAILABLE instead.
func (r *Route) fallbackFor(x *Exchange, b *backend) *backend {
	if r.fallback == nil || r.fallback.Backend == nil || b == nil || (b.Backend != nil && !b.Empty()) || x.isGRPC() {
		return b
	}
	x.record.Fault = traffic.NoEndpoint
	r.setErrorHeaders(x, x.fields(), http.StatusServiceUnavailable)
	return r.fallback
}

// setErrorHeaders tells the fallback about the error, in the headers that ingress-nginx sends to error page
// servers.
func (r *Route) setErrorHeaders(x *Exchange, h http.Header, status int) {
	proxyHeaders := ingressconfig.HeaderChanges{Set: append(slices.Clip(r.spec.Fallback.Headers),
		ingressconfig.Header{Name: "X-Code", Value: strconv.Itoa(status)}, ingressconfig.Header{Name: "X-Format", Value: cmp.Or(h.Get("Accept"), "*/*")},
		ingressconfig.Header{Name: "X-Original-Uri", Value: x.request.RequestURI})}
	dropUnderscoreVariants(h, &proxyHeaders)
	changeHeaders(h, &proxyHeaders)
}

// page returns the error page for a status, or nil to keep the response. own is set if the proxy generated
// the status.
func (r *Route) page(x *Exchange, status int, own bool) *http.Response {
	spec := r.spec.Fallback
	if spec == nil || r.fallback.Backend == nil || !slices.Contains(spec.Codes, status) || (spec.OwnOnly && !own) || x.isGRPC() {
		return nil
	}
	if x.backend == r.fallback && !own && status == http.StatusServiceUnavailable {
		return nil // this is the page already
	}
	e := r.fallback.Pick(upstream.Choice{})
	if e == nil {
		return nil
	}
	h := x.fields().Clone()
	// These headers refer to the original resource, and would return part of the page or nothing.
	for _, name := range []string{"Range", "If-Range", "If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since"} {
		delete(h, name)
	}
	r.setErrorHeaders(x, h, status)
	response, err := r.fallback.RoundTrip(x.request.Context(), e, &upstream.Request{
		Method: http.MethodGet, Host: x.request.Host, Path: "/", Header: h, Timeouts: ingressconfig.Timeouts{Read: pageTimeout},
	})
	if err != nil {
		return nil
	}
	return response
}

// replaced sends an error page instead of a response, if the route has one for the status. fields are the
// headers of the replaced response.
func (r *Route) replaced(x *Exchange, status int, fields http.Header, fault traffic.Fault) bool {
	response := r.page(x, status, fault != traffic.BackendError)
	if response == nil {
		return false
	}
	defer response.Body.Close()
	// These headers belong to the status: they tell a client how to authenticate, when to retry, or which
	// methods to use.
	for _, name := range []string{"Www-Authenticate", "Retry-After", "Allow"} {
		if values := fields[name]; values != nil {
			response.Header[name] = values
		}
	}
	x.copyHeader(response)
	if fault == traffic.BackendError {
		x.noteStatus(&http.Response{StatusCode: status, Header: fields})
	} else if status >= http.StatusInternalServerError {
		x.record.Fault = fault
	}
	x.pass(response)
	return true
}
