package admission_test

import (
	"testing"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

func TestMatcher(t *testing.T) {
	v := stored(t, namespace("team: blue"))
	scaler := &autoscalingv2.HorizontalPodAutoscaler{Namespace: "ns", Name: "p", Labels: map[string]string{"a": "b"}}
	plain := pod(t, "{}")
	ns := &corev1.Namespace{Name: "new", Labels: map[string]string{"team": "red"}}
	selector := func(text string) labels.Selector {
		s, err := labels.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	for _, test := range []struct {
		name, rules string
		change      func(*admission.Matcher)
		obj         registry.Object
		seen, want  string // versions of the kind; "" is none
	}{
		{name: "same version", rules: `[{operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [pods]}]`, obj: plain, want: "v1"},
		{name: "another operation", rules: `[{operations: [DELETE], apiGroups: [""], apiVersions: [v1], resources: [pods]}]`, obj: plain},
		{name: "a name", rules: `[{operations: ["*"], apiGroups: [""], apiVersions: [v1], resources: [pods], resourceNames: [q]}]`, obj: plain},
		{name: "no rules", rules: `[]`, obj: plain, want: "v1"},
		{name: "equivalent", rules: `[{operations: ["*"], apiGroups: [autoscaling], apiVersions: [v2], resources: ["*"]}]`, obj: scaler, seen: "v1", want: "v2"},
		{
			name: "exact", rules: `[{operations: ["*"], apiGroups: [autoscaling], apiVersions: [v2], resources: ["*"]}]`, obj: scaler, seen: "v1",
			change: func(s *admission.Matcher) { s.Exact = true },
		},
		{name: "excluded", rules: `[]`, obj: scaler, change: func(s *admission.Matcher) {
			s.Excluded = rulesOf(t, `[{operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["*"]}]`)
		}},
		{name: "object's labels", rules: `[]`, obj: plain, change: func(s *admission.Matcher) { s.Objects = selector("a=b") }},
		{name: "namespace's labels", rules: `[]`, obj: plain, want: "v1", change: func(s *admission.Matcher) { s.Namespaces = selector("team=blue") }},
		{name: "another namespace's labels", rules: `[]`, obj: plain, change: func(s *admission.Matcher) { s.Namespaces = selector("team=red") }},
		{name: "a new namespace's labels", rules: `[]`, obj: ns, want: "v1", change: func(s *admission.Matcher) { s.Namespaces = selector("team=red") }},
	} {
		k, ok := kinds.Of(test.obj)
		if !ok {
			t.Fatalf("%T is not served", test.obj)
		}
		r := &admission.Request{Operation: admission.Create, Kind: k, Kinds: kinds, Namespace: test.obj.GetNamespace(), Name: test.obj.GetName(), Object: test.obj, View: v}
		if test.seen != "" {
			r.RequestKind, _ = kinds.ByKind(schema.GroupVersionKind{Group: k.GVK.Group, Version: test.seen, Kind: k.GVK.Kind})
		}
		s := admission.Matcher{Rules: rulesOf(t, test.rules)}
		if test.change != nil {
			test.change(&s)
		}
		got := ""
		as, err := s.Match(r)
		if err != nil {
			t.Errorf("%s: %v", test.name, err)
		}
		if as != nil {
			got = as.GVK.Version
		}
		if got != test.want {
			t.Errorf("%s: seen as %q, want %q", test.name, got, test.want)
		}
	}
}

func rulesOf(t *testing.T, text string) (out []admissionregistrationv1.NamedRuleWithOperations) {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(text), &out); err != nil {
		t.Fatal(err)
	}
	return out
}
