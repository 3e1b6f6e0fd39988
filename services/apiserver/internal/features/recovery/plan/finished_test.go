package plan_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

func TestRestoreKeepsCompletedDeploymentFinished(t *testing.T) {
	var template corev1.PodTemplateSpec
	template.Annotations = map[string]string{dockercompat.KeepCompleted: "true"}
	seed := func(phase string, record ...completion.Run) plan.Restore {
		d := object("Deployment/seed", fmt.Sprintf(`spec: {replicas: 1, template: {metadata: {annotations: {%s: "true"}}}}`, dockercompat.KeepCompleted))
		d.SetAnnotations(map[string]string{completion.Annotation: completion.Record(record).String()})
		pod := object("Pod/seed-1-a", ownedBy("ReplicaSet/seed-1"), "status: {phase: "+phase+"}")
		pod.SetAnnotations(template.Annotations)
		return backups(saved("b", -1, d, object("ReplicaSet/seed-1", ownedBy("Deployment/seed")), pod))
	}
	const create = "create deployment/seed"
	runRestores(t, map[string]restoreScenario{
		"running": {Restore: seed("Running"), want: lines(create)},
		"recorded": {Restore: seed("Succeeded", completion.Run{Template: completion.Hash(&template), Replicas: 1}),
			want: lines(create, "note deployment/seed: It had completed, and does not run again.")},
		"backup without a record": {Restore: seed("Succeeded"),
			want: lines(create, "note deployment/seed: Restored with 0 replicas, because it had completed and would run again.…")},
	})
}
