package translate

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// The most significant rank of a rule. gRPC rules come first, because they match only gRPC requests.
const (
	prefixRank = iota
	regexRank
	exactRank
	grpcRank
)

var errPersistence = errors.New("sessionPersistence is not supported: remove it")

func (s *ruleset) readHTTP(rules []gatewayv1.HTTPRouteRule) {
	for i, r := range rules {
		action, err := s.action(r)
		addRule(s, i, r.Matches, httpMatch, action, err)
	}
}

// action translates a rule, except for its matches.
func (s *ruleset) action(r gatewayv1.HTTPRouteRule) (out ingressconfig.Route, err error) {
	out.Filters, out.CORS, err = s.filters(r.Filters)
	for _, ref := range r.BackendRefs {
		filters, cors, wrong := s.filters(ref.Filters)
		if cors != nil {
			wrong = errors.New("a CORS filter is not supported on a backend: move it to the rule")
		}
		b := s.httpBackend(ref.BackendRef)
		b.Filters = filters
		out.Backends, err = append(out.Backends, b), cmp.Or(err, wrong)
	}
	duration := func(d *gatewayv1.Duration) time.Duration {
		parsed, wrong := time.ParseDuration(text(d, "0s"))
		err = cmp.Or(err, wrong)
		return parsed
	}
	if t := r.Timeouts; t != nil {
		out.Timeouts = ingressconfig.Timeouts{Request: duration(t.Request), Attempt: duration(t.BackendRequest)}
	}
	if retry := r.Retry; retry != nil {
		out.Retry = &ingressconfig.Retry{Attempts: ptr.Deref(retry.Attempts, 1), Backoff: duration(retry.Backoff)}
		for _, code := range retry.Codes {
			out.Retry.Codes = append(out.Retry.Codes, int(code))
		}
	}
	if r.SessionPersistence != nil {
		err = cmp.Or(err, errPersistence)
	}
	return out, err
}

func httpMatch(m gatewayv1.HTTPRouteMatch) (r rule, err error) {
	path := ptr.Deref(m.Path, gatewayv1.HTTPPathMatch{})
	value, first := text(path.Value, "/"), exactRank
	switch kind := ptr.Deref(path.Type, gatewayv1.PathMatchPathPrefix); kind {
	case gatewayv1.PathMatchPathPrefix:
		value = cmp.Or(strings.TrimRight(value, "/"), "/")
		r.Match.Path, first = ingressconfig.Text{Kind: ingressconfig.Prefix, Value: value}, prefixRank
	case gatewayv1.PathMatchRegularExpression:
		first = regexRank
		fallthrough
	default:
		r.Match.Path, err = compared(string(kind), value)
	}
	r.Match.Method = text(m.Method, "")
	for _, h := range m.Headers {
		err = cmp.Or(err, addPair(&r.Match.Headers, http.CanonicalHeaderKey(string(h.Name)), text(h.Type, "Exact"), h.Value))
	}
	for _, q := range m.QueryParams {
		err = cmp.Or(err, addPair(&r.Match.Query, string(q.Name), text(q.Type, "Exact"), q.Value))
	}
	r.rank = [...]int{first, len(value), min(len(r.Match.Method), 1), len(r.Match.Headers), len(r.Match.Query)}
	return r, err
}

// addPair adds a match for a name. The API specifies that only the first match for a name applies.
func addPair(pairs *[]ingressconfig.Pair, name, kind, value string) error {
	if slices.ContainsFunc(*pairs, func(p ingressconfig.Pair) bool { return p.Name == name }) {
		return nil
	}
	match, err := compared(kind, value)
	*pairs = append(*pairs, ingressconfig.Pair{Name: name, Value: match})
	return err
}

// compared translates the two match types that paths, headers and query parameters share.
func compared(kind, value string) (ingressconfig.Text, error) {
	switch kind {
	case "Exact":
		return ingressconfig.Text{Kind: ingressconfig.Exact, Value: value}, nil
	case "RegularExpression":
		group, err := grouped(value)
		return ingressconfig.Text{Kind: ingressconfig.Regex, Value: "^" + group + "$"}, err
	}
	return ingressconfig.Text{}, fmt.Errorf("match type %s is not supported", kind)
}

// grouped wraps an expression for use in a larger expression. It must be valid both with and without the
// parentheses: a)|(b would escape from them, and \Q would make them literal.
func grouped(expression string) (string, error) {
	group := "(?:" + expression + ")"
	return group, cmp.Or(ingressconfig.CheckRegex(expression), ingressconfig.CheckRegex(group))
}
