package translate

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// filters translates the filters of a rule or a backend. The CRDs ensure that each filter sets only the field
// of its type, and that only mirrors are repeated.
func (s *ruleset) filters(all []gatewayv1.HTTPRouteFilter) (out ingressconfig.Filters, cors *ingressconfig.CORS, err error) {
	for _, f := range all {
		var wrong error
		switch {
		case f.RequestHeaderModifier != nil:
			out.RequestHeaders, wrong = headerChanges(f.RequestHeaderModifier)
		case f.ResponseHeaderModifier != nil:
			out.ResponseHeaders, wrong = headerChanges(f.ResponseHeaderModifier)
		case f.RequestRedirect != nil:
			out.Redirect, wrong = redirect(f.RequestRedirect)
		case f.URLRewrite != nil:
			out.Host = text(f.URLRewrite.Hostname, "")
			out.Path, wrong = pathRewrite(f.URLRewrite.Path)
		case f.RequestMirror != nil:
			out.Mirrors = append(out.Mirrors, s.mirror(f.RequestMirror)...)
		case f.CORS != nil:
			cors = crossOrigin(f.CORS)
		case f.ExtensionRef != nil:
			wrong = fmt.Errorf("the filter %s %s is not supported: Muster has no extensions", f.ExtensionRef.Kind, f.ExtensionRef.Name)
			s.unresolved = cmp.Or(s.unresolved, faultf(gatewayv1.RouteReasonInvalidKind, "%v", wrong))
		default:
			wrong = fmt.Errorf("filter type %s is not supported", f.Type)
		}
		err = cmp.Or(err, wrong)
	}
	return out, cors, err
}

// framing lists the framing and hop-by-hop headers, which only the proxy may set.
var framing = []string{"Host", "Content-Length", "Transfer-Encoding", "Connection", "Upgrade", "Trailer"}

func headerChanges(f *gatewayv1.HTTPHeaderFilter) (out ingressconfig.HeaderChanges, err error) {
	check := func(name, value string) {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			err = cmp.Or(err, fmt.Errorf("the header %q has an invalid character in its name or value", name))
		} else if slices.Contains(framing, http.CanonicalHeaderKey(name)) {
			err = cmp.Or(err, fmt.Errorf("the header %s is managed by the proxy and cannot be changed; to change Host, use the URLRewrite filter", name))
		}
	}
	read := func(headers []gatewayv1.HTTPHeader) (list []ingressconfig.Header) {
		seen := map[string]bool{}
		for _, h := range headers {
			// The API specifies that only the first entry for a name applies.
			if name := http.CanonicalHeaderKey(string(h.Name)); !seen[name] {
				check(name, h.Value)
				list, seen[name] = append(list, ingressconfig.Header{Name: name, Value: h.Value}), true
			}
		}
		return list
	}
	for _, name := range f.Remove {
		check(name, "")
	}
	out = ingressconfig.HeaderChanges{Set: read(f.Set), Add: read(f.Add), Remove: f.Remove}
	return out, err
}

func redirect(f *gatewayv1.HTTPRequestRedirectFilter) (*ingressconfig.Redirect, error) {
	path, err := pathRewrite(f.Path)
	return &ingressconfig.Redirect{
		Status: ptr.Deref(f.StatusCode, http.StatusFound), Scheme: text(f.Scheme, ""), Host: text(f.Hostname, ""),
		Port: uint16(ptr.Deref(f.Port, 0)), Path: path,
	}, err
}

func pathRewrite(m *gatewayv1.HTTPPathModifier) (*ingressconfig.PathRewrite, error) {
	var out ingressconfig.PathRewrite
	switch {
	case m == nil:
		return nil, nil
	case m.ReplaceFullPath != nil:
		out = ingressconfig.PathRewrite{Kind: ingressconfig.WholePath, Value: cmp.Or(*m.ReplaceFullPath, "/")}
	case m.ReplacePrefixMatch != nil:
		out = ingressconfig.PathRewrite{Kind: ingressconfig.MatchedPrefix, Value: cmp.Or(*m.ReplacePrefixMatch, "/")}
	default:
		return nil, fmt.Errorf("path modifier type %s is not supported", m.Type)
	}
	if !strings.HasPrefix(out.Value, "/") {
		return nil, fmt.Errorf("the path %q must begin with a slash", out.Value)
	}
	return &out, nil
}

// mirror returns nothing for an unresolved backend. The rule is then served without the mirror.
func (s *ruleset) mirror(f *gatewayv1.HTTPRequestMirrorFilter) []ingressconfig.Mirror {
	m := ingressconfig.Mirror{Backend: s.httpBackend(gatewayv1.BackendRef{BackendObjectReference: f.BackendRef}), Numerator: int(ptr.Deref(f.Percent, 100)), Denominator: 100}
	if f.Fraction != nil {
		m.Numerator, m.Denominator = int(f.Fraction.Numerator), int(ptr.Deref(f.Fraction.Denominator, 100))
	}
	if m.Backend.Status != 0 {
		return nil
	}
	return []ingressconfig.Mirror{m}
}

func crossOrigin(f *gatewayv1.HTTPCORSFilter) *ingressconfig.CORS {
	return &ingressconfig.CORS{
		Origins: texts(f.AllowOrigins), Methods: texts(f.AllowMethods), Headers: texts(f.AllowHeaders), Expose: texts(f.ExposeHeaders),
		Credentials: ptr.Deref(f.AllowCredentials, false), MaxAge: time.Duration(f.MaxAge) * time.Second,
	}
}

func texts[T ~string](list []T) (out []string) {
	for _, one := range list {
		out = append(out, string(one))
	}
	return out
}
