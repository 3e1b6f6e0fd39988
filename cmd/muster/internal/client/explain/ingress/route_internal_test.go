package ingress

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/testing/randtest"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
)

func parse[T any](t *testing.T, text string) *T {
	t.Helper()
	obj := new(T)
	if err := yaml.UnmarshalStrict([]byte("{"+text+"}"), obj); err != nil {
		t.Fatal(text, err)
	}
	return obj
}

func TestRouteIsEvaluatedOnItsOwnListeners(t *testing.T) {
	g := parse[gatewayv1.Gateway](t, `spec: {listeners: [{name: a, protocol: HTTPS, port: 443, hostname: a.example},
		{name: wide, protocol: HTTPS, port: 443, hostname: "*.example"}, {name: all, protocol: HTTP, port: 80, allowedRoutes: {namespaces: {from: All}}}]}`)
	for route, want := range map[string]string{
		"spec: {parentRefs: [{}], hostnames: [a.example]}":                           "[a.example][][a.example]",
		"spec: {parentRefs: [{}], hostnames: [b.example, b.other]}":                  "[][b.example][b.example b.other]",
		"spec: {parentRefs: [{port: 443}]}":                                          "[a.example][*.example][]",
		"spec: {parentRefs: [{}], hostnames: [a.example]}, metadata: {namespace: b}": "[][][a.example]",
	} {
		r, got := parse[gatewayv1.HTTPRoute](t, route), ""
		for _, l := range g.Spec.Listeners {
			got += fmt.Sprint(hostsAt(g, l, r, r.Spec.ParentRefs[0]))
		}
		if got != want {
			t.Errorf("%s gets %s; want %s", route, got, want)
		}
	}
}

func TestAnOlderRouteWithTheSameMatchWins(t *testing.T) {
	const older = "metadata: {name: a}, spec: {hostnames: [a.example], rules: [{matches: [{path: {value: /}}]}]}, " +
		"status: {parents: [{parentRef: {name: g}, conditions: [{type: Accepted, status: 'True'}]}]}"
	r := parse[gatewayv1.HTTPRoute](t, "metadata: {name: b}, spec: {parentRefs: [{name: g}], hostnames: [a.example], rules: [{matches: [{path: {value: /}}]}]}")
	for i, change := range [][2]string{
		{}, {"name: a", "name: c"}, {"name: a", "name: b"}, {"a.example", "b.example"}, {"value: /", "value: /x"}, {"True", "False"},
		{"name: g", "name: h"}, {"name: g", "name: g, sectionName: http"},
	} {
		if _, _, lost := lostTo(parse[gatewayv1.HTTPRoute](t, strings.Replace(older, change[0], change[1], 1)), r); lost != (i == 0) {
			t.Errorf("with %q: lost is %t", change[1], lost)
		}
	}
}

func TestRouteConditions(t *testing.T) {
	const (
		accepted = "{type: Accepted, status: 'True'}, "
		notFound = accepted + "{type: ResolvedRefs, status: 'False', reason: BackendNotFound, message: reworded}"
		rejected = "HTTPRoute r is misconfigured. "
		shadowed = "{type: Accepted, status: 'True', message: although}"
	)
	randtest.Bubble(t, func(t *testing.T) {
		client := sdktest.New(t).Client(t)
		if _, err := sdk.Create(t.Context(), client, parse[corev1.Service](t, "metadata: {namespace: a, name: portless}")); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			controller, conditions, backend string
			want                            []string
		}{
			{translate.ControllerName, accepted, "", nil},
			{translate.ControllerName, shadowed, "", []string{"Gateway a/g accepts the route, although: attach"}},
			{"example.com/other", shadowed, "", nil},
			{translate.ControllerName, "{type: Accepted, status: 'False', message: denied}", "", []string{rejected + "Denied."}},
			{translate.ControllerName, notFound, "", []string{rejected + "Reworded."}},
			{translate.ControllerName, notFound, "none", []string{"Service none is missing."}},
			{translate.ControllerName, notFound, "portless", []string{"HTTPRoute r routes to a port that does not exist."}},
			{"example.com/other", notFound, "none", []string{rejected + "Reworded.", "Service none is missing."}},
		} {
			r := parse[gatewayv1.HTTPRoute](t, fmt.Sprintf("metadata: {namespace: a}, "+
				"status: {parents: [{parentRef: {name: g}, controllerName: %s, conditions: [%s]}]}", c.controller, c.conditions))
			q := begin(client, "HTTPRoute", "a", "r")
			q.parentConditions(r, r.Status.Parents[0].ParentRef, false)
			if c.backend != "" {
				q.locate(t.Context(), target{"a", c.backend, networkingv1.ServiceBackendPort{Number: 80}})
			}
			if !slices.EqualFunc(q.Problems, c.want, strings.HasPrefix) {
				t.Errorf("%+v: problems = %q", c, q.Problems)
			}
		}
	})
}

func TestRefusalNeedsAllTestedEndpointsToFail(t *testing.T) {
	ready := []endpoint{{host: "10.1.0.1", port: 80}, {host: "10.1.0.2", port: 80}}
	for errors, want := range map[[2]string]string{{"refused", "refused"}: "10.1.0.1:80: refused", {"refused", ""}: "", {"", "no answer"}: ""} {
		route := &agentv1.ServiceRoute{Protocol: "TCP", Endpoints: []*agentv1.RouteEndpoint{
			{Address: "10.1.0.1:80", Error: errors[0]}, {Address: "10.1.0.2:80", Error: errors[1]}, {Address: "10.1.0.1:81"},
		}}
		if got, tried := refusalAt([]*agentv1.ServiceRoute{route}, ready); got != want || !tried {
			t.Errorf("%q: %q, %t; want %q", errors, got, tried, want)
		}
	}
}
