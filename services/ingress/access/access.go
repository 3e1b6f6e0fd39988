// Package access enforces a route's access rules: IP allow and deny lists, rate limits and authentication.
package access

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// Dial connects to an address, if that resolves to one within the reach.
type Dial func(ctx context.Context, network, address string, reach *ingressconfig.Reach) (net.Conn, error)

// Guards creates the access handlers for all routes of a proxy, and holds the state that outlives a route
// change. The zero value is ready to use.
type Guards struct {
	// Dial connects to external authentication servers; nil connects to any address.
	Dial Dial
	// Reject responds to a denied request. cause is set, for the log, if the client is not at fault. If Reject
	// is nil, the response is plain text.
	Reject func(w http.ResponseWriter, status int, cause error)

	once      sync.Once
	counters  *counters
	hashing   *hashing
	transport *http.Transport
}

func (g *Guards) prepare() {
	g.counters, g.hashing, g.transport = newCounters(maxBuckets), newHashing(), newTransport(g.Dial)
}

// Close closes idle connections.
func (g *Guards) Close() {
	g.once.Do(g.prepare)
	g.transport.CloseIdleConnections()
}

// denial is the response to a denied request.
type denial struct {
	status int
	header http.Header
	cause  error
}

// check evaluates a request, and returns nil to allow it. It may change request headers and add response headers.
type check func(response http.Header, r *http.Request, client netip.Addr) *denial

// guard protects one route.
type guard struct {
	*Guards
	deny        []netip.Prefix
	limiter     *limiter
	certificate check
	// A request must pass all checks, or one of them if any is set.
	checks []check
	any    bool
	// identityHeaders tell the backend who the client is, so the client must not set them.
	identityHeaders []string
	next            http.Handler
}

// Wrap returns a handler that passes the requests that a allows to next. It modifies their headers.
func (g *Guards) Wrap(source ingressconfig.Source, a *ingressconfig.Access, next http.Handler) (http.Handler, error) {
	g.once.Do(g.prepare)
	out := &guard{Guards: g, deny: a.Deny, any: a.Any, next: next}
	var err error
	if a.Limits != nil {
		if out.limiter, err = newLimiter(g.counters, source, a.Limits); err != nil {
			return nil, fmt.Errorf("limits: %w", err)
		}
	}
	if a.Certificate != nil {
		if out.certificate, err = newCertificateCheck(a.Certificate); err != nil {
			return nil, fmt.Errorf("client certificates: %w", err)
		}
		out.identityHeaders = append(out.identityHeaders, certificateHeaders...)
	}
	if len(a.Allow) > 0 {
		out.checks = append(out.checks, allowCheck(a.Allow))
	}
	if a.Basic != nil {
		basic, err := newBasic(a.Basic, source.Namespace, g.hashing)
		if err != nil {
			return nil, fmt.Errorf("basic authentication: %w", err)
		}
		out.checks, out.next = append(out.checks, basic.check), withoutPassword(next)
	}
	if a.External != nil {
		out.checks = append(out.checks, (&external{a.External, g.transport}).check)
		out.identityHeaders = append(out.identityHeaders, a.External.Copy...)
	}
	return out, nil
}

func (g *guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	remote, err := netip.ParseAddrPort(r.RemoteAddr)
	client := remote.Addr().Unmap().WithZone("")
	if err != nil || among(g.deny, client) {
		g.reject(w, &denial{status: http.StatusForbidden})
		return
	}
	if g.limiter != nil && !among(g.limiter.Exempt, client) {
		if !g.limiter.enter(client) {
			g.reject(w, &denial{status: cmp.Or(g.limiter.Status, http.StatusServiceUnavailable)})
			return
		}
		defer g.limiter.leave(client)
	}
	removeHeaders(r.Header, g.identityHeaders)
	if no := g.evaluate(w.Header(), r, client); no != nil {
		g.reject(w, no)
		return
	}
	g.next.ServeHTTP(w, r)
}

// evaluate runs the checks. Of several denials, it prefers the one that tells the client how to authenticate.
func (g *guard) evaluate(response http.Header, r *http.Request, client netip.Addr) *denial {
	if g.certificate != nil {
		if no := g.certificate(response, r, client); no != nil {
			return no
		}
	}
	var best *denial
	for _, c := range g.checks {
		switch no := c(response, r, client); {
		case (no == nil) == g.any:
			return no
		case no != nil && (best == nil || no.header != nil):
			best = no
		}
	}
	return best
}

func (g *Guards) reject(w http.ResponseWriter, no *denial) {
	maps.Copy(w.Header(), no.header)
	if g.Reject != nil {
		g.Reject(w, no.status, no.cause)
	} else {
		http.Error(w, http.StatusText(no.status), no.status)
	}
}

func redirect(to *ingressconfig.Template, r *http.Request) *denial {
	return &denial{status: http.StatusFound, header: http.Header{"Location": {to.Expand(r)}}}
}

func allowCheck(allowed []netip.Prefix) check {
	return func(_ http.Header, _ *http.Request, client netip.Addr) *denial {
		if among(allowed, client) {
			return nil
		}
		return &denial{status: http.StatusForbidden}
	}
}

func among(networks []netip.Prefix, client netip.Addr) bool {
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(client) })
}

// removeHeaders also removes the variants with underscores, which many backends read as dashes.
func removeHeaders(h http.Header, names []string) {
	dashed := func(name string) string { return strings.ReplaceAll(name, "_", "-") }
	for _, name := range names {
		maps.DeleteFunc(h, func(sent string, _ []string) bool { return strings.EqualFold(dashed(sent), dashed(name)) })
	}
}
