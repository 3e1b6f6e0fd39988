package translate

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"

	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// readGRPC translates the rules as HTTPRoute rules, of which they are a subset.
func (s *ruleset) readGRPC(rules []gatewayv1.GRPCRouteRule) {
	for i, r := range rules {
		same := gatewayv1.HTTPRouteRule{Filters: httpFilters(r.Filters), SessionPersistence: r.SessionPersistence}
		for _, ref := range r.BackendRefs {
			same.BackendRefs = append(same.BackendRefs, gatewayv1.HTTPBackendRef{BackendRef: ref.BackendRef, Filters: httpFilters(ref.Filters)})
		}
		action, err := s.action(same)
		addRule(s, i, r.Matches, grpcMatch, action, err)
	}
}

func httpFilters(filters []gatewayv1.GRPCRouteFilter) (out []gatewayv1.HTTPRouteFilter) {
	for _, f := range filters {
		out = append(out, gatewayv1.HTTPRouteFilter{
			Type: gatewayv1.HTTPRouteFilterType(f.Type), RequestHeaderModifier: f.RequestHeaderModifier,
			ResponseHeaderModifier: f.ResponseHeaderModifier, RequestMirror: f.RequestMirror, ExtensionRef: f.ExtensionRef,
		})
	}
	return out
}

func grpcMatch(m gatewayv1.GRPCRouteMatch) (r rule, err error) {
	call := ptr.Deref(m.Method, gatewayv1.GRPCMethodMatch{})
	service, method := text(call.Service, ""), text(call.Method, "")
	r.Match.Path, err = grpcPath(ptr.Deref(call.Type, gatewayv1.GRPCMethodMatchExact), service, method)
	for _, h := range m.Headers {
		err = cmp.Or(err, addPair(&r.Match.Headers, http.CanonicalHeaderKey(string(h.Name)), text(h.Type, "Exact"), h.Value))
	}
	r.rank = [...]int{grpcRank, len(service), len(method), len(r.Match.Headers), 0}
	// So that a host can have HTTPRoutes as well.
	r.Match.Headers = append(r.Match.Headers, ingressconfig.Pair{Name: "Content-Type", Value: ingressconfig.Text{Kind: ingressconfig.Begins, Value: "application/grpc"}})
	return r, err
}

// grpcPath matches /service/method. An empty service or method matches any.
func grpcPath(kind gatewayv1.GRPCMethodMatchType, service, method string) (ingressconfig.Text, error) {
	const anyName = "[^/]+"
	switch {
	case kind == gatewayv1.GRPCMethodMatchRegularExpression:
		first, err := grouped(cmp.Or(service, anyName))
		second, wrong := grouped(cmp.Or(method, anyName))
		return ingressconfig.Text{Kind: ingressconfig.Regex, Value: "^/" + first + "/" + second + "$"}, cmp.Or(err, wrong)
	case kind != gatewayv1.GRPCMethodMatchExact:
		return ingressconfig.Text{}, fmt.Errorf("match type %s is not supported", kind)
	case method == "":
		return ingressconfig.Text{Kind: ingressconfig.Prefix, Value: "/" + service}, nil
	case service == "":
		return ingressconfig.Text{Kind: ingressconfig.Regex, Value: "^/" + anyName + "/" + regexp.QuoteMeta(method) + "$"}, nil
	}
	return ingressconfig.Text{Kind: ingressconfig.Exact, Value: "/" + service + "/" + method}, nil
}
