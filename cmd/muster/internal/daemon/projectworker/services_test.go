package projectworker_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/sdk"
)

func TestAnActionAffectsOnlyItsServices(t *testing.T) {
	t.Parallel()
	u := newAdmin(t).with("edit")
	file := "name: my_shop\nservices:\n  db: {image: postgres:17, restart: always}\n  job_queue: {image: busybox, restart: always}\n"
	u.ok(u.deploy(&projectv1.ComposeInput{File: file}, false))
	generation := u.db().Generation
	for _, step := range []struct {
		action   projectv1.Action
		replicas int32
	}{
		{projectv1.Action_ACTION_STOP, 0},
		{projectv1.Action_ACTION_START, 1},
		{projectv1.Action_ACTION_RESTART, 1},
	} {
		u.ok(u.act(compose, &projectv1.ActRequest{Action: step.action, Services: []string{"job_queue"}}))
		queue := must(sdk.Get[*appsv1.Deployment](t.Context(), u.api, u.namespace, "job-queue"))
		if *queue.Spec.Replicas != step.replicas || u.db().Generation != generation {
			t.Fatalf("%v: job_queue has %d replicas, and db the generation %d", step.action, *queue.Spec.Replicas, u.db().Generation)
		}
	}
	if stored := must(u.input(compose)); stored.Outdated {
		t.Errorf("the restart is drift: %v", stored.Drift)
	}
	u.fails(u.act(compose, &projectv1.ActRequest{Action: projectv1.Action_ACTION_RESTART, Services: []string{"other"}}), "other")
	u.fails(u.act(compose, &projectv1.ActRequest{Action: projectv1.Action_ACTION_DELETE, Services: []string{"db"}}), "services applies only")
}
