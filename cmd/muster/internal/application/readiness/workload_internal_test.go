package readiness

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

func TestEvaluateWorkload(t *testing.T) {
	const (
		checked  = "metadata: {annotations: {muster.io/rollout: rolling}}, "
		onDelete = "spec: {updateStrategy: {type: OnDelete}}, "
		running  = "replicas: 1, readyReplicas: 1, availableReplicas: 1, "
		halted   = "conditions: [{type: Stalled, status: 'True', reason: RolloutHalted, message: it crashed}]"
		awaiting = "conditions: [{type: Progressing, status: 'True', reason: RolloutAwaitingApproval}]"
	)
	for manifest, want := range map[string]verdict{
		"Deployment, status: {" + running + "updatedReplicas: 1}":                     {state: ready},
		"Deployment, status: {replicas: 2, updatedReplicas: 1}":                       pending("Pending termination: 1"),
		"Deployment, metadata: {deletionTimestamp: '2026-01-01T00:00:00Z'}":           pending("being deleted"),
		"StatefulSet, status: {" + running + "}":                                      pending("Updated: 0/1"),
		"StatefulSet, status: {replicas: 1, updatedReplicas: 1, readyReplicas: 1}":    pending("Available: 0/1"),
		"StatefulSet, " + checked + onDelete + "status: {" + running + halted + "}":   {state: terminal, why: "it crashed", phase: "Halted"},
		"StatefulSet, " + checked + onDelete + "status: {" + running + awaiting + "}": {state: ready, phase: "AwaitingApproval"},
	} {
		u := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte("{apiVersion: apps/v1, kind: "+manifest+"}"), u); err != nil {
			t.Fatal(err)
		}
		if got := evaluate(u); got != want {
			t.Errorf("%s: got %+v, want %+v", manifest, got, want)
		}
	}
}

func TestExplainStatesACauseOnce(t *testing.T) {
	missing := verdict{why: "there is no Gateway a/b", parentMissing: true}
	for want, p := range map[string]problem{
		"there is no Gateway a/b":                {text: missing.why},
		"create Gateway a/b":                     {text: "create Gateway a/b", parentMissing: true},
		"there is no Gateway a/b; another cause": {text: "another cause"},
	} {
		if got := explain(missing, p); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
