package service_test

import (
	"slices"
	"strings"
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/service"
)

func policy(name, app string, direction networkingv1.PolicyType) *networkingv1.NetworkPolicy {
	return &networkingv1.NetworkPolicy{Name: name, Spec: networkingv1.NetworkPolicySpec{
		PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{"app": app}}, PolicyTypes: []networkingv1.PolicyType{direction},
	}}
}

// A pod that a policy keeps the node from is not said to be broken.
func TestExplainBehindPolicies(t *testing.T) {
	for _, tc := range []struct{ here, there, verdict string }{
		{"", "no answer", "no fault found, but not every endpoint was tested; NetworkPolicies may deny other clients"},
		{"", "", "works; NetworkPolicies may deny other clients"},
		{"", "connection refused", "works in part: connections to 10.244.2.2:8080"},
		{"no answer", "", "works in part: connections to 10.244.1.2:8080"}, // its own node always may
	} {
		f := shop()
		f.Policies = []*networkingv1.NetworkPolicy{
			policy("in", "web", networkingv1.PolicyTypeIngress), policy("out", "web", networkingv1.PolicyTypeEgress), policy("other", "db", networkingv1.PolicyTypeIngress),
		}
		tried := f.Seen.GetRoutes()[0].GetEndpoints()
		tried[0].Error, tried[1].Error = tc.here, tc.there
		if e := service.Explain(f); !e.Works || !strings.HasPrefix(e.Verdict, tc.verdict) || !slices.Equal(e.Policies, []string{"in"}) {
			t.Errorf("%+v: works %t behind %v: %s", tc, e.Works, e.Policies, e.Verdict)
		}
	}
}
