package deploy_test

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/scope"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/plan"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/testing/gitserver"
	"github.com/musterhq/muster/sdk"
)

// seedProject stores a project of the directory "old", whose service db has the volume data.
func (f *fixture) seedProject(t *testing.T, target gitstatus.Target) {
	t.Helper()
	const template = `{volumes: [{name: d, persistentVolumeClaim: {claimName: data}}], containers: [{name: db, image: postgres, volumeMounts: [{name: d}]}]}`
	labels := (&scope.Scope{Project: target.Project}).Labels()
	db := &appsv1.Deployment{Namespace: target.Namespace, Name: "db", Labels: labels}
	if err := yaml.Unmarshal([]byte(template), &db.Spec.Template.Spec); err != nil {
		t.Fatal(err)
	}
	claim := &corev1.PersistentVolumeClaim{Namespace: target.Namespace, Name: "data", Labels: labels}
	if _, err := f.Client.Transact(t.Context(), sdk.CreateOp(db), sdk.CreateOp(claim)); err != nil {
		t.Fatal(err)
	}
	f.seed(t, "shop", target, &corev1.ConfigMap{Name: "unused"}, "unused")
}

func TestAdviceForAMovedProject(t *testing.T) {
	const file = "services: {db: {image: postgres, volumes: [data:/data]}}\nvolumes: {data: {}}"
	for name, test := range map[string]struct {
		state                      gitstatus.State
		project, flag, left, steps string
	}{
		"renamed":          {gitstatus.Vanished, "wiki", "", "README.md", "commit `name: wiki`"},
		"file left behind": {gitstatus.Failed, "wiki", "", "old/README.md", "commit `name: wiki`"},
		"other namespace":  {gitstatus.Vanished, "docs", "apps", "README.md", "run `muster git add shop --cluster-admin --namespace docs`"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, gitserver.Files{"docs/compose.yaml": file, test.left: "text"})
			f.spec.Settings.ClusterAdmin = true
			f.spec.Settings.Namespace = test.flag
			f.spec.Secret[settings.EnvFile] = []byte("DATABASE=wiki")
			f.seedProject(t, gitstatus.Target{State: test.state, Project: test.project, Namespace: test.project})
			snapshot := f.read(t)
			target := gitstatus.Target{Project: "docs", Namespace: snapshot.Revision().Targets["docs"].Namespace}
			result := snapshot.Run(t.Context(), plan.Job{Action: plan.Deploy, Path: "docs", Target: target}, func(string) {})
			expectFailure(t, result.Failure, gitstatus.CauseDeploy, fmt.Sprintf("project %s, %s", test.project, test.steps))
			expectFailure(t, result.Failure, gitstatus.CauseDeploy, fmt.Sprintf("down -p %s --namespace %[1]s`", test.project))
		})
	}
}
