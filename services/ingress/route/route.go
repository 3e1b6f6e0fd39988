// Package route serves an HTTP request according to an ingressconfig.Route: matching, filters, retries and
// the response.
package route

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/ingress/access"
	"github.com/musterhq/muster/services/ingress/compress"
	"github.com/musterhq/muster/services/ingress/quota"
	"github.com/musterhq/muster/services/ingress/traffic"
	"github.com/musterhq/muster/services/ingress/upstream"
)

var (
	errClosed   = errors.New("the route is not served: see the events or status of its object")
	errNoWeight = errors.New("the route has no backend with a nonzero weight")
)

// Unserved returns the error to log for a backend that has a fixed status instead of endpoints.
func Unserved(b *ingressconfig.Backend) error {
	return errors.New(cmp.Or(b.Problem, "the backend is not served: see the events or status of the route's object"))
}

// Shared is what all routes of a proxy have in common.
type Shared struct {
	Registry *upstream.Registry
	Meters   *traffic.Meters
	Guards   *access.Guards
	// Unmirrored is called for each mirrored request that is dropped.
	Unmirrored func()
	Spools     *Spools
	Arrivals   traffic.Arrivals
	Encoders   *compress.Pool
	// Compression is the default of ingressconfig.Route.Compression.
	Compression bool

	mirroring quota.Quota
}

// Route is a compiled ingressconfig.Route.
type Route struct {
	spec   *ingressconfig.Route
	shared *Shared
	meter  *traffic.Meter
	match  match
	// broken is why the route returns 500.
	broken    error
	guard     http.Handler
	redirects []regexRedirect
	mirrors   []*mirror
	backends  []*backend
	fallback  *backend
	shares    upstream.Shares
	releases  []func()
	arrivals  *atomic.Uint64
	// spellings are those of the header names in spec.
	spellings  upstream.Spellings
	compresses bool
}

// backend has a nil Backend if its requests get a fixed status.
type backend struct {
	*upstream.Backend
	spec    *ingressconfig.Backend
	mirrors []*mirror
	meter   *traffic.Meter // nil for the fallback
	// arrivals is nil unless the backend is a Service.
	arrivals *atomic.Uint64
}

// New always returns a route. After an error, the route returns 500. The route retains spec.
func New(spec *ingressconfig.Route, shared *Shared) (*Route, error) {
	r := &Route{spec: spec, shared: shared, spellings: spellingsOf(spec), compresses: ptr.Deref(spec.Compression, shared.Compression)}
	var release func()
	r.meter, release = shared.Meters.Use(spec.Source)
	r.releases = append(r.releases, release)
	var err error
	r.match, err = newMatch(&spec.Match)
	r.note(err)
	r.redirects, err = newRegexRedirects(spec.RegexRedirects)
	r.note(err)
	r.note(validStatus(spec.Status))
	r.note(validCookie(spec.Balance.Sticky))
	r.mirrors = r.useFilters(&spec.Filters)
	for i := range spec.Backends {
		b := &spec.Backends[i]
		meter, release := shared.Meters.UseBackend(spec.Source, b.Service)
		r.releases = append(r.releases, release)
		r.backends = append(r.backends, &backend{Backend: r.use(b), spec: b, mirrors: r.useFilters(&b.Filters), meter: meter})
		r.shares.Add(b.Weight)
	}
	r.useArrivals()
	if f := spec.Fallback; f != nil {
		r.fallback = &backend{Backend: r.use(&f.Backend), spec: &f.Backend}
	}
	if spec.Access != nil {
		r.guard, err = shared.Guards.Wrap(spec.Source, spec.Access, http.HandlerFunc(r.admitted))
		r.note(err)
	}
	if r.broken != nil {
		return r, fmt.Errorf("%s %s/%s: %w", spec.Source.Kind, spec.Source.Namespace, spec.Source.Name, r.broken)
	}
	return r, nil
}

func (r *Route) note(err error) {
	if err != nil {
		r.broken = errors.Join(r.broken, err)
	}
}

func validStatus(status int) error {
	if status != 0 && (status < 200 || status > 999) {
		return fmt.Errorf("invalid response status %d", status)
	}
	return nil
}

func (r *Route) use(spec *ingressconfig.Backend) *upstream.Backend {
	if spec.Status != 0 {
		r.note(validStatus(spec.Status))
		return nil
	}
	b, release, err := r.shared.Registry.Use(spec)
	r.note(err)
	if err == nil {
		r.releases = append(r.releases, release)
	}
	return b
}

func (r *Route) useFilters(f *ingressconfig.Filters) (mirrors []*mirror) {
	r.note(validFilters(f))
	for i := range f.Mirrors {
		spec := &f.Mirrors[i]
		own := &spec.Backend.Filters
		r.note(validFilters(own))
		if own.Path != nil || own.Redirect != nil || len(own.Mirrors) > 0 {
			r.note(errors.New("a mirror's filters can change only its host and its headers"))
		}
		if b := r.use(&spec.Backend); b != nil {
			mirrors = append(mirrors, newMirror(spec, b))
		}
	}
	return mirrors
}

// Release releases the route's metrics and backends. Requests in flight continue.
func (r *Route) Release() {
	for _, release := range r.releases {
		release()
	}
}

// Nginx reports whether the route behaves as those of ingress-nginx do.
func (r *Route) Nginx() bool { return r.spec.Nginx }

// RedirectsToHTTPS reports whether the route only redirects to the same URL with the scheme https.
func (r *Route) RedirectsToHTTPS() bool {
	to := r.spec.Filters.Redirect
	return to != nil && to.Scheme == "https" && to.Host == "" && (to.Port == 0 || to.Port == 443) && to.Path == nil && to.Location == nil
}

// Serve responds to a request that the route has matched.
func (r *Route) Serve(x *Exchange) {
	x.record.Meter = r.meter
	if r.broken != nil {
		x.fail(http.StatusInternalServerError, traffic.Invalid, r.broken)
		return
	}
	x.route = r
	if r.spec.Nginx {
		r.keepSpellings(x)
	}
	if r.compresses {
		x.coding = compress.Negotiate(x.request)
		x.hasCredentials = x.request.Header["Authorization"] != nil
	}
	switch {
	case r.spec.CORS != nil && isPreflight(x.request):
		x.WriteHeader(http.StatusNoContent)
	case r.guard != nil:
		r.guard.ServeHTTP(x, x.fullRequest())
	default:
		r.admitted(x, x.request)
	}
}

// admitted continues with a request that the guard has allowed and possibly modified.
func (r *Route) admitted(w http.ResponseWriter, request *http.Request) {
	x, spec := exchangeOf(w), r.spec
	x.request = request
	if spec.MaxBody > 0 && request.ContentLength > spec.MaxBody {
		x.Reject(http.StatusRequestEntityTooLarge)
		return
	}
	for i := range r.redirects {
		responded := r.redirects[i].serve(x)
		if responded {
			return
		}
	}
	out := &x.out
	out.Method, out.Host, out.Path, out.Query = request.Method, request.Host, x.keepPath(), request.URL.RawQuery
	out.Header, out.Timeouts, out.ForceQuery = request.Header, spec.Timeouts, spec.Nginx && request.URL.ForceQuery
	b, choice := r.choose(x)
	r.countArrival(b)
	if b != nil && b.spec.HTTP2 {
		// net/http would decode and re-encode a path that has unusual characters.
		out.Path = x.target.wire
	}
	if !r.filter(x, &spec.Filters) {
		return
	}
	if spec.Status != 0 {
		x.fail(spec.Status, traffic.Invalid, errClosed)
		return
	}
	if copies := r.copies(x, r.mirrors); copies != nil {
		defer copies()
	}
	if b != nil { // A request counts for the chosen backend even if the fallback serves it.
		x.record.Meter = b.meter
	}
	b = r.fallbackFor(x, b)
	x.backend = b
	if b == nil {
		x.fail(http.StatusInternalServerError, traffic.Invalid, errNoWeight)
		return
	}
	if !r.filter(x, &b.spec.Filters) {
		return
	}
	if b.Backend == nil {
		x.fail(b.spec.Status, traffic.Invalid, Unserved(b.spec))
		return
	}
	if copies := r.copies(x, b.mirrors); copies != nil {
		defer copies()
	}
	r.forward(x, choice)
}
