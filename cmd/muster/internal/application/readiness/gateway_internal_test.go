package readiness

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

func TestEvaluateGatewayAPI(t *testing.T) {
	// What is in the way; nothing is for what is ready.
	for _, c := range []struct{ object, why string }{
		{"kind: Gateway, status: {conditions: [{type: Accepted, status: Unknown}]}", "no controller has accepted it yet"},
		{"kind: Gateway, status: {conditions: [{type: Accepted, status: 'True', observedGeneration: 1}, {type: Programmed, status: 'False', message: no address}]}", "no address"},
		{"kind: Gateway, status: {conditions: [{type: Accepted, status: 'True', observedGeneration: 1}, {type: Programmed, status: 'True'}]}", ""},
		{"kind: Gateway, metadata: {generation: 2}, status: {conditions: [{type: Accepted, status: 'True', observedGeneration: 1}]}", "its controller has not observed the change yet"},
		{"kind: ListenerSet, status: {conditions: [{type: Accepted, status: 'True', reason: ListenersNotValid, message: no key}]}", "no key"},
		{"kind: HTTPRoute, spec: {parentRefs: [{name: a}]}, status: {parents: [{parentRef: {name: b}, conditions: [{type: Accepted, status: 'True', observedGeneration: 1}]}]}", "Gateway a: no controller has accepted it yet"},
		{"kind: HTTPRoute, spec: {parentRefs: [{name: a}]}, status: {parents: [{parentRef: {name: a, kind: Gateway}, conditions: [{type: Accepted, status: 'True', observedGeneration: 1}, {type: ResolvedRefs, status: 'True'}]}]}", ""},
		{"kind: HTTPRoute, spec: {parentRefs: [{name: a}]}, status: {parents: [{parentRef: {name: a}, conditions: [{type: Accepted, status: 'True'}, {type: ResolvedRefs, status: 'True'}, {type: PartiallyInvalid, status: 'True', message: rule 1}]}]}", "Gateway a: rule 1"},
		{"kind: HTTPRoute, spec: {parentRefs: [{name: a, group: '', kind: Service}]}", ""},
		{"kind: HTTPRoute, spec: {parentRefs: [{name: a, group: ''}]}", `the parent a has kind Gateway and group "": use the kind Gateway or ListenerSet, and omit the group`},
	} {
		u := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte("{apiVersion: gateway.networking.k8s.io/v1, "+c.object+"}"), u); err != nil {
			t.Fatal(err)
		}
		if v := evaluate(u); v.why != c.why || (v.state == ready) != (c.why == "") {
			t.Errorf("%s: %+v; want %q", c.object, v, c.why)
		}
	}
}
