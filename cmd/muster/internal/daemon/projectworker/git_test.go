package projectworker_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/fetch"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/internal/process/wait"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/sdk"
)

// gitURL is never contacted, because the node only simulates the runner's pod.
const gitURL = "https://git.invalid/shop.git"

func (u user) add(r *projectv1.AddGitSourceRequest) outcome {
	r.Name = "my-shop"
	r.Namespace = u.namespace
	return collect(u.service.AddGitSource(u.Context(), r))
}

func (u user) source() (*corev1.ConfigMap, error) {
	return sdk.Get[*corev1.ConfigMap](u.Context(), u.api, u.namespace, gitstatus.Name("my-shop"))
}

// simulateRunner finishes each request with the targets. If hostKey is not empty, the source must first pin that key.
func (u user) simulateRunner(hostKey string, targets ...gitstatus.Target) {
	respond := func(ctx context.Context, source *corev1.ConfigMap) {
		requests := must(settings.RequestsOf(source))
		status := gitstatus.Status{Accepted: requests.ID, Finished: requests.ID, Suspended: requests.Suspended, Targets: map[string]gitstatus.Target{}}
		status.Commit.ID = "abcdef0123"
		for _, target := range targets {
			target.State = gitstatus.Deployed
			status.Targets["in-"+target.Namespace] = target
		}
		if hostKey != "" && must(settings.Of(source)).KnownHosts == "" {
			status.Failure = &gitstatus.Failure{Cause: gitstatus.CauseHostKey, HostKeys: []string{hostKey}}
		}
		patch := map[string]any{"data": must(status.Data())}
		_, _ = sdk.MergePatch[*corev1.ConfigMap](ctx, u.api, u.namespace, gitstatus.StatusName("my-shop"), "", patch) // The source may be gone.
	}
	var running sync.WaitGroup
	u.Cleanup(running.Wait)
	running.Go(func() {
		for wait.Sleep(u.Context(), 50*time.Millisecond) {
			if source, err := u.source(); err == nil {
				respond(u.Context(), source)
			}
		}
	})
}

func TestASourceIsAddedChangedAndRemoved(t *testing.T) {
	t.Parallel()
	u := newAdmin(t).with("admin")
	u.simulateRunner("")
	given := &projectv1.GitSettings{Url: "https://" + untouchedAddress(t) + "/a.git", Ref: "main", Flags: &projectv1.ComposeFlags{Node: "a"}}
	credentials := map[string]string{"token": password, "env": "PASSWORD=" + password}
	preview := u.ok(u.add(&projectv1.AddGitSourceRequest{Settings: given, Credentials: credentials, DryRun: true}))
	if _, err := u.source(); err == nil || strings.Contains(preview.text, password) || !strings.Contains(preview.text, "+ref: main") {
		t.Fatalf("preview: %s", preview.text)
	}
	if added := u.ok(u.add(&projectv1.AddGitSourceRequest{Settings: given, Credentials: credentials})); !added.Deployed {
		t.Errorf("not deployed: %s", added.text)
	}
	stored := must(u.input(git)).Git
	again := u.ok(u.add(&projectv1.AddGitSourceRequest{Settings: stored, DryRun: true}))
	if !proto.Equal(stored, given) || len(again.Changes) > 0 {
		t.Errorf("the stored settings are %v, and would change: %s", stored, again.text)
	}

	stored.Url = gitURL
	asked := u.ok(u.add(&projectv1.AddGitSourceRequest{Settings: stored}))
	if must(u.input(git)).Git.Url != given.Url || !strings.Contains(asked.text, "deletes the source's token") {
		t.Fatalf("another URL: %s", asked.text)
	}
	u.ok(u.add(&projectv1.AddGitSourceRequest{Settings: stored, Confirm: asked.Confirmation.Digest}))
	u.ok(u.act(git, &projectv1.ActRequest{Action: projectv1.Action_ACTION_SYNC}))
	asked = u.ok(u.act(git, &projectv1.ActRequest{Action: projectv1.Action_ACTION_DELETE}))
	if must(u.input(git)).Git.Url != gitURL {
		t.Error("the confirmed URL is not stored")
	}
	u.ok(u.act(git, &projectv1.ActRequest{Action: projectv1.Action_ACTION_DELETE, Confirm: asked.Confirmation.Digest}))
	if _, err := u.source(); err == nil {
		t.Error("the source remains")
	}
}

func TestOnlyTheRunnerReadsHostKeys(t *testing.T) {
	t.Parallel()
	u := newAdmin(t).with("admin")
	_, public, err := fetch.GenerateKey("")
	u.simulateRunner(strings.TrimSpace(must(public, err)))
	given := &projectv1.GitSettings{Url: "ssh://git@" + untouchedAddress(t) + "/a.git"}
	u.ok(u.add(&projectv1.AddGitSourceRequest{Settings: given, DryRun: true}))
	first := u.ok(u.add(&projectv1.AddGitSourceRequest{Settings: given}))
	if len(first.HostKeys) != 1 || first.DeployKey == "" || first.Deployed {
		t.Fatal(first.text)
	}
	u.fails(u.add(&projectv1.AddGitSourceRequest{Settings: given, HostKeys: []string{"SHA256:other"}}), "no host key matches")
	second := u.ok(u.add(&projectv1.AddGitSourceRequest{Settings: must(u.input(git)).Git, HostKeys: []string{first.HostKeys[0].Fingerprint}}))
	if !second.Deployed || second.DeployKey != first.DeployKey {
		t.Error(second.text)
	}
}

func TestASourceStopsAndStartsOnlyItsOwnProjects(t *testing.T) {
	t.Parallel()
	u := newAdmin(t)
	other := newAdmin(t)
	u.ok(u.deploy(shop(), false))
	u.ok(other.deploy(shop(), false))
	u.simulateRunner("", gitstatus.Target{Project: "my-shop", Namespace: u.namespace}, gitstatus.Target{Project: "my-shop", Namespace: other.namespace})
	u.ok(u.add(&projectv1.AddGitSourceRequest{Settings: &projectv1.GitSettings{Url: gitURL}}))
	for _, step := range []struct {
		kind      projectv1.Kind
		request   *projectv1.ActRequest
		replicas  int32
		suspended bool
	}{
		{git, &projectv1.ActRequest{Action: projectv1.Action_ACTION_STOP}, 0, true},
		{git, &projectv1.ActRequest{Action: projectv1.Action_ACTION_START}, 1, true},
		{git, &projectv1.ActRequest{Action: projectv1.Action_ACTION_START, Resume: true}, 1, false},
		{compose, &projectv1.ActRequest{Action: projectv1.Action_ACTION_STOP}, 0, false},
		{compose, &projectv1.ActRequest{Action: projectv1.Action_ACTION_RESTART}, 1, false},
	} {
		u.ok(u.act(step.kind, step.request))
		suspended := must(settings.RequestsOf(must(u.source()))).Suspended
		if *u.db().Spec.Replicas != step.replicas || suspended != step.suspended || *other.db().Spec.Replicas != 1 {
			t.Fatalf("%v: replicas %d and %d, suspended %v", step.request, *u.db().Spec.Replicas, *other.db().Spec.Replicas, suspended)
		}
	}
}

func TestManifestsAreRestartedButNotStopped(t *testing.T) {
	t.Parallel()
	u := newAdmin(t).with("admin")
	u.ok(u.deploy(shop(), false))
	tracked := map[string]any{"metadata": map[string]any{"annotations": map[string]string{inventorymeta.Annotation: u.namespace + "/list"}}}
	must(sdk.MergePatch[*appsv1.Deployment](t.Context(), u.api, u.namespace, "db", "", tracked))
	u.simulateRunner("", gitstatus.Target{Inventory: "list"})
	u.ok(u.add(&projectv1.AddGitSourceRequest{Settings: &projectv1.GitSettings{Url: gitURL}}))
	u.fails(u.act(git, &projectv1.ActRequest{Action: projectv1.Action_ACTION_STOP}), "no stopped state")
	restarted := u.ok(u.act(git, &projectv1.ActRequest{Action: projectv1.Action_ACTION_RESTART}))
	if u.db().Spec.Template.Annotations["kubectl.kubernetes.io/restartedAt"] == "" || strings.Contains(restarted.text, gitstatus.Name("my-shop")) {
		t.Error(restarted.text)
	}
}
