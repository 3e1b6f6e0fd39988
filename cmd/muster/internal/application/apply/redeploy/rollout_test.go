package redeploy_test

import (
	"encoding/json"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/redeploy"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/rollout"
)

func TestCheckRollout(t *testing.T) {
	const deployment = "kind: Deployment\nmetadata: {name: a}\nspec: "
	const claim = "volumes: [{name: d, persistentVolumeClaim: {claimName: d}}], containers: [{volumeMounts: [{name: d}]}]"
	for _, test := range []struct{ text, strategy, observation, timeout string }{
		{deployment + "{}", "rolling", "5s", ""},
		{deployment + "{progressDeadlineSeconds: 900}", "rolling", "5s", "15m0s"},
		{deployment + "{template: {spec: {containers: [{startupProbe: {failureThreshold: 30}}]}}}", "rolling", "5s", "7m0s"},
		{deployment + "{strategy: {type: Recreate}}", "", "", ""},
		{deployment + "{template: {spec: {" + claim + "}}}", "", "", ""},
		{"kind: StatefulSet\nmetadata: {name: a}", "", "", ""},
		{"kind: Deployment\nmetadata: {name: a, annotations: {muster.io/rollout: canary}}", "canary", "", ""},
		{"kind: Deployment\nmetadata: {name: a, annotations: {muster.io/rollout-observe: 1m}}", "rolling", "1m", ""},
	} {
		all, err := manifest.Source{}.Parse([]byte("apiVersion: apps/v1\n"+test.text), "a.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if err := redeploy.CheckRollout(&all[0]); err != nil {
			t.Fatal(err)
		}
		var got metav1.PartialObjectMetadata
		err = json.Unmarshal(all[0].JSON, &got)
		if err != nil || got.Annotations[rollout.StrategyAnnotation] != test.strategy || got.Annotations[rollout.ReadyTimeoutAnnotation] != test.timeout {
			t.Errorf("%s: got %v, %v", test.text, got.Annotations, err)
		}
		if got.Annotations[rollout.ObserveAnnotation] != test.observation {
			t.Errorf("%s: got %v, want an observation of %q", test.text, got.Annotations, test.observation)
		}
	}
}
