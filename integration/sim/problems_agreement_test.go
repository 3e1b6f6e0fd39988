//go:build long

package sim_test

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/internal/security/pki"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// explainerBinding lets the user of `muster explain` read all objects. That user must not be an administrator, for whom
// the nodes would test DNS through real sockets, outside the simulated network.
const explainerBinding = `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: explainer},
 rules: [{apiGroups: ["*"], resources: ["*"], verbs: [get, list, watch]}, {nonResourceURLs: ["*"], verbs: [get]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: explainer},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: explainer}, subjects: [{kind: User, name: explainer}]}`

// expectAgreement checks that `muster status`, the alert and `muster explain` name a breakage's cause, and no other. It
// explains the Ingress, and each Service that the problem concerns.
func (s *sites) expectAgreement(namespace string, b breakage) {
	problems := s.problems(pki.AdminIdentity(), namespace)
	if len(problems) != 1 || problems[0].GetCause() != b.cause {
		s.t.Errorf("%s: want the problem %s, got %v", namespace, b.cause, problems)
		return
	}
	p := problems[0]

	request := &alertsv1.ListRequest{Namespace: namespace}
	alerts := must(alertsv1.NewAlertServiceClient(s.Client.Conn()).List(s.t.Context(), request)).GetAlerts()
	if len(alerts) != 1 || alerts[0].GetName() != b.cause {
		s.t.Errorf("%s: want the alert %s, got %v", namespace, b.cause, alerts)
	}

	if !b.sparesIngress {
		s.expectExplained(p, "ingress", namespace, "site")
	} else if causes := s.explain("ingress", namespace, "site"); len(causes) > 0 {
		s.t.Errorf("%s: the Ingress works, but explain names %v", namespace, causes)
	}
	for _, r := range slices.Concat(p.GetAffected(), []*viewv1.Reference{p.GetSubject()}) {
		if r.GetKind() == "Service" {
			s.expectExplained(p, "service", namespace, r.GetName())
		}
	}
}

// expectExplained checks that `muster explain` names a problem's cause in the same words. The server may add sentences.
func (s *sites) expectExplained(p *viewv1.Problem, kind, namespace, name string) {
	causes := s.explain(kind, namespace, name)
	if len(causes) != 1 || string(causes[0].Code) != p.GetCause() {
		s.t.Errorf("%s: explain %s %s: want the cause %s, got %v", namespace, kind, name, p.GetCause(), causes)
		return
	}
	sameWords := func(p *viewv1.Problem) bool { return strings.HasPrefix(p.GetExplanation(), causes[0].Explanation) }
	// A count of restarts or requests may have changed since p was read.
	if !sameWords(p) && !slices.ContainsFunc(s.problems(pki.AdminIdentity(), namespace), sameWords) {
		s.t.Errorf("%s: explain %s %s says %q, but status says %q", namespace, kind, name, causes[0].Explanation, p.GetExplanation())
	}
}

func (s *sites) explain(kind, namespace, name string) []*routecheck.Cause {
	// The command also fails if it finds a problem.
	out, _, failure := s.explainer.Run(s.t.Context(), "", "explain", kind, name, "-n", namespace, "-o", "json")
	var explanation struct{ Causes []*routecheck.Cause }
	if err := json.Unmarshal([]byte(out), &explanation); err != nil {
		s.t.Errorf("%s: explain %s %s: %v: %v", namespace, kind, name, failure, err)
	}
	return explanation.Causes
}
