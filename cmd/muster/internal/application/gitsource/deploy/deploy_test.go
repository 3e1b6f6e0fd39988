package deploy_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/deploy"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/plan"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/runner"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/testing/gitserver"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

const project = "name: blog\nservices: {web: {image: nginx, environment: [PASSWORD]}}"

func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "worker") {
		_ = deploy.ServeWorker(context.Background())
		return
	}
	m.Run()
}

func configMap(name string) string {
	return "{apiVersion: v1, kind: ConfigMap, metadata: {name: " + name + "}}"
}

type fixture struct {
	deploy.Repository
	cluster *sdktest.Cluster
	spec    runner.Spec
}

func newFixture(t *testing.T, files gitserver.Files) *fixture {
	remote := gitserver.New(t, "127.0.0.1").Repository("shop")
	remote.Commit("use hunter2", files)
	f := &fixture{
		Namespace: "shop", Name: "shop", Directory: t.TempDir(), Worker: []string{os.Args[0], "worker"},
		cluster: sdktest.New(t, "a"),
		spec: runner.Spec{
			Settings: settings.Settings{URL: remote.HTTPURL(), Paths: []string{"*"}},
			Secret:   map[string][]byte{settings.EnvFile: []byte("PASSWORD=hunter2")},
		},
	}
	f.Client = f.cluster.Client(t, func(config *sdk.Config) { f.Config = *config })
	return f
}

func (f *fixture) read(t *testing.T) runner.Snapshot {
	t.Helper()
	snapshot, failure := f.Read(t.Context(), f.spec)
	if failure != nil {
		t.Fatal(failure)
	}
	return snapshot
}

func expectFailure(t *testing.T, failure *gitstatus.Failure, cause gitstatus.Cause, text string) {
	t.Helper()
	if failure == nil || failure.Cause != cause || !strings.Contains(failure.Message, text) || strings.Contains(failure.Message, "hunter") {
		t.Errorf("got %+v, want %s with %q", failure, cause, text)
	}
}

func TestEachTargetFailsAlone(t *testing.T) {
	f := newFixture(t, gitserver.Files{
		"good/a.yaml":       configMap("good"),
		"a/a.yaml":          configMap("shared"),
		"b/a.yaml":          configMap("shared, namespace: shop"),
		"own/a.yaml":        configMap(gitstatus.StatusName("shop")),
		"p/compose.yaml":    project,
		"q/compose.yaml":    project,
		"broken/a.yaml":     "{{",
		"leak/compose.yaml": "services: {web: {image: nginx, env_file: $PASSWORD}}",
	})
	f.spec.Settings.Paths = []string{"*", "typo"}
	revision := f.read(t).Revision()
	targets := revision.Targets
	expectFailure(t, revision.Failure, gitstatus.CauseNoTargets, "typo")
	expectFailure(t, targets["a"].Failure, gitstatus.CauseConflict, "configmap/shared")
	expectFailure(t, targets["b"].Failure, gitstatus.CauseConflict, "a, b")
	expectFailure(t, targets["own"].Failure, gitstatus.CauseConflict, "the source itself")
	expectFailure(t, targets["q"].Failure, gitstatus.CauseConflict, "project blog")
	expectFailure(t, targets["leak"].Failure, gitstatus.CauseRender, "[redacted]")
	if targets["good"].Digest == "" || revision.Commit.Subject != "use [redacted]" || !strings.HasPrefix(targets["broken"].Failure.Message, "broken/a.yaml:") {
		t.Errorf("got %+v", revision)
	}
}

func TestDigestsChangeOnlyWithTheirInputs(t *testing.T) {
	f := newFixture(t, gitserver.Files{"plain/a.yaml": configMap("a"), "blog/compose.yaml": project})
	before := f.read(t).Revision().Targets
	expectChanges := func(want ...string) {
		t.Helper()
		after := f.read(t).Revision().Targets
		for path := range before {
			if (after[path].Digest != before[path].Digest) != slices.Contains(want, path) {
				t.Errorf("%s: the digest was %q, and is %q", path, before[path].Digest, after[path].Digest)
			}
		}
		before = after
	}
	expectChanges()
	f.spec.Secret[settings.EnvFile] = []byte("PASSWORD=other")
	expectChanges("blog")
	f.spec.Settings.Namespace = "other"
	expectChanges("blog", "plain")
	f.spec.Salt = "other"
	expectChanges("blog", "plain")
}

func TestUnusedComposeFlagsAreReported(t *testing.T) {
	f := newFixture(t, gitserver.Files{"a/a.yaml": configMap("a")})
	f.spec.Settings.Compose.Files = []string{"typo.yaml"}
	expectFailure(t, f.read(t).Revision().Failure, gitstatus.CauseNoTargets, "--compose-file")
}

func TestFailedReadLeavesNoFiles(t *testing.T) {
	f := newFixture(t, gitserver.Files{"a": ""})
	f.spec.Settings.Ref = "missing"
	_, failure := f.Poll(t.Context(), f.spec)
	expectFailure(t, failure, gitstatus.CauseNotFound, "missing")
	f.Worker = []string{"false"}
	_, failure = f.Read(t.Context(), f.spec)
	expectFailure(t, failure, gitstatus.CauseCrashed, "exit status 1")
	f.spec.Secret[settings.EnvFile] = []byte("A=ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]\nsops_version=3.9.0\n")
	_, failure = f.Read(t.Context(), f.spec)
	expectFailure(t, failure, gitstatus.CauseSettings, "SOPS")
	left, err := os.ReadDir(f.Directory)
	if err != nil || len(left) > 0 {
		t.Errorf("got %v, %v", left, err)
	}
}

func TestServerErrorsRevealNoSecret(t *testing.T) {
	f := newFixture(t, gitserver.Files{"a/a.yaml": "{apiVersion: v1, kind: Secret, metadata: {name: a, namespace: b}, data: {a: aHVudGVyMw==}, stringData: hunter4}"})
	snapshot := f.read(t)
	f.cluster.Fail(func(string, any) error { return sdktest.Refuse(apierrors.NewBadRequest("hunter2 hunter3 hunter4")) })
	result := snapshot.Run(t.Context(), plan.Job{Action: plan.Deploy, Path: "a", Target: gitstatus.Target{Inventory: "a"}}, func(string) {})
	expectFailure(t, result.Failure, gitstatus.CauseDeploy, "[redacted] [redacted] [redacted]")
	expectFailure(t, result.Failure, gitstatus.CauseDeploy, "--cluster-admin")
}

func TestProjectOfAnotherSourceIsRejected(t *testing.T) {
	f := newFixture(t, gitserver.Files{"deploy/compose.yaml": project})
	target := gitstatus.Target{State: gitstatus.Deployed, Project: "blog", Namespace: "shop"}
	data, _ := gitstatus.Status{Targets: map[string]gitstatus.Target{"deploy": target}}.Data()
	meta := metav1.ObjectMeta{Namespace: "shop", Name: gitstatus.StatusName("other"), Labels: map[string]string{gitstatus.Label: "other"}}
	if _, err := sdk.Create(t.Context(), f.Client, &corev1.ConfigMap{ObjectMeta: meta, Data: data}); err != nil {
		t.Fatal(err)
	}
	result := f.read(t).Run(t.Context(), plan.Job{Action: plan.Deploy, Path: "deploy", Target: target}, func(string) {})
	expectFailure(t, result.Failure, gitstatus.CauseConflict, "source other")
}

func TestConvertedProjectIsNotLeftOver(t *testing.T) {
	f := newFixture(t, gitserver.Files{"deploy/a.yaml": "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}}"})
	snapshot := f.read(t)
	for _, name := range []string{"web", "cache"} {
		meta := metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: map[string]string{translate.LabelProject: "blog"}}
		if _, err := sdk.Create(t.Context(), f.Client, &appsv1.Deployment{ObjectMeta: meta}); err != nil {
			t.Fatal(err)
		}
		result := snapshot.Run(t.Context(), plan.Job{Action: plan.Survey, Target: gitstatus.Target{Project: "blog", Namespace: "shop"}}, nil)
		advisesCache := strings.Contains(strings.Join(result.Warnings, ""), "delete -n shop deployment/cache`")
		if result.Failure != nil || result.Remaining != (name == "cache") || advisesCache != result.Remaining {
			t.Errorf("with %s: got %+v", name, result)
		}
	}
}

func TestVanishedTargetReleasesItsRecord(t *testing.T) {
	f := newFixture(t, gitserver.Files{"other/a.yaml": configMap("other")})
	snapshot := f.read(t)
	id := application.ID{Namespace: "shop", Kind: application.Compose}
	record := application.Record{
		Owner:   application.Owner{Client: application.Git, Namespace: "shop", Source: "shop", Path: "a"},
		Objects: []application.Object{{Kind: "ConfigMap", Namespace: "shop", Name: "a"}},
		Content: "digest",
	}
	for _, source := range []string{"shop", "successor"} {
		record.Owner.Source = source
		id.Name = source
		meta := metav1.ObjectMeta{Namespace: "shop", Name: id.RecordName()}
		if _, err := sdk.Create(t.Context(), f.Client, &corev1.ConfigMap{ObjectMeta: meta, Data: record.Data()}); err != nil {
			t.Fatal(err)
		}
		snapshot.Run(t.Context(), plan.Job{Action: plan.Survey, Path: "a", Target: gitstatus.Target{Project: id.Name, Namespace: "shop"}}, func(string) {})
		state, err := revision.Observe(t.Context(), f.Client, id)
		isReleased := len(state.Record.Objects) == 0 && state.Record.Content == ""
		if err != nil || state.Record.Owner.Source != source || isReleased != (source == "shop") {
			t.Errorf("the record of source %s is %+v: %v", source, state.Record, err)
		}
	}
}

func TestVariablesOfOneTarget(t *testing.T) {
	const withEnvFile = "services: {web: {image: nginx, env_file: %s}}"
	f := newFixture(t, gitserver.Files{
		"a/compose.yaml": fmt.Sprintf(withEnvFile, ".env"),
		"b/compose.yaml": fmt.Sprintf(withEnvFile, "web.env"),
	})
	f.spec.Secret[settings.TargetEnv] = settings.EncodeTargetEnvFiles(map[string][]byte{"a": []byte("KEY=1"), "b": []byte("KEY=2")})
	before := f.read(t).Revision().Targets
	f.spec.Secret[settings.TargetEnv] = settings.EncodeTargetEnvFiles(map[string][]byte{"a": []byte("KEY=1"), "b": []byte("KEY=3")})
	after := f.read(t).Revision().Targets
	if before["a"].Digest == "" || before["a"].Digest != after["a"].Digest || before["b"].Digest == after["b"].Digest {
		t.Errorf("only b must change: from %+v to %+v", before, after)
	}
}

func TestErrorsShowPathsButNoPasswords(t *testing.T) {
	f := newFixture(t, gitserver.Files{"a/compose.yaml": "services: {web: {image: nginx, volumes: ['$CONFIG/$TOKEN.conf:/web.conf']}}"})
	f.spec.Secret[settings.TargetEnv] = settings.EncodeTargetEnvFiles(map[string][]byte{"a": []byte("CONFIG=./settings/web\nTOKEN=hunter3")})
	expectFailure(t, f.read(t).Revision().Targets["a"].Failure, gitstatus.CauseRender, "./settings/web/[redacted].conf does not exist")
}

func TestManifestWithoutItsKeyIsNotPruned(t *testing.T) {
	encrypted, _ := os.ReadFile("../sops/testdata/encrypted/regex.yaml")
	f := newFixture(t, gitserver.Files{"a/a.yaml": configMap("a"), "a/b.yaml": configMap("b"), "a/db.yaml.enc": string(encrypted)})
	key, _ := os.ReadFile("../sops/testdata/key.txt")
	for _, key := range [][]byte{key, nil} {
		f.spec.Secret[settings.AgeKey] = key
		snapshot := f.read(t)
		var result plan.Result
		for _, action := range []plan.Action{plan.Deploy, plan.Prune} {
			result = snapshot.Run(t.Context(), plan.Job{Action: action, Path: "a", Target: gitstatus.Target{Inventory: "a"}}, func(string) {})
			if result.Failure != nil {
				t.Fatal(result.Failure)
			}
		}
		if (len(result.Held) > 0) != (key == nil) {
			t.Errorf("with a key of %d bytes: got %+v", len(key), result)
		}
	}
}

func TestMovedProjectNeedsItsVariables(t *testing.T) {
	f := newFixture(t, gitserver.Files{"new/compose.yaml": project})
	f.spec.Secret[settings.TargetEnv] = settings.EncodeTargetEnvFiles(map[string][]byte{"old": []byte("PASSWORD=hunter3")})
	record := application.Record{Owner: application.Owner{Client: application.Git, Namespace: "shop", Source: "shop", Path: "old"}}
	meta := metav1.ObjectMeta{Namespace: "shop", Name: application.ID{Kind: application.Compose, Name: "blog"}.RecordName()}
	if _, err := sdk.Create(t.Context(), f.Client, &corev1.ConfigMap{ObjectMeta: meta, Data: record.Data()}); err != nil {
		t.Fatal(err)
	}
	job := plan.Job{Action: plan.Deploy, Path: "new", Target: gitstatus.Target{Project: "blog", Namespace: "shop"}}
	expectFailure(t, f.read(t).Run(t.Context(), job, func(string) {}).Failure, gitstatus.CauseDeploy, "--env-file new=FILE --env-file old=`")
}
