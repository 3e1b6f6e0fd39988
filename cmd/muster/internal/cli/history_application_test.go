package cli_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

func passwordYAML(value string) string {
	return objectYAML("v1", "Secret", "db", "stringData: {PASSWORD: "+value+"}")
}

func jobYAML(metadata string) string {
	return objectYAML("batch/v1", "Job", metadata, "spec: {template: {spec: {restartPolicy: Never, containers: [{name: app, image: app}]}}}")
}

func applyRevision(t *testing.T, text string) {
	t.Helper()
	prints(t, 0, "apply --prune shop -n default -f "+gitFile(t, text))
}

func exists[T sdk.Object](x *tracked, name string) bool {
	x.Helper()
	_, err := sdk.Get[T](x.Context(), x.Client, "default", name)
	if err != nil && !apierrors.IsNotFound(err) {
		x.Fatal(err)
	}
	return err == nil
}

func TestUndoRollsBackAnApplication(t *testing.T) {
	startWithHistory(t)
	x := newTracked(t, "shop")
	role := objectYAML("rbac.authorization.k8s.io/v1", "ClusterRole", "reader", "")
	applyRevision(t, role+passwordYAML("one")+jobYAML("migrate"))
	applyRevision(t, role+passwordYAML("two")+coreYAML("ConfigMap", "extra"))
	applyRevision(t, role+passwordYAML("two")+coreYAML("ConfigMap", "extra"))
	prints(t, 0, "history", "muster history application/shop -n default")
	prints(t, 0, "history apps -A", `shop +default +manifests +CLI +2 .* Succeeded`)
	prints(t, 0, "history app/shop", `2 .* CLI +Succeeded +configmap/extra: added\n +job/migrate: removed\n +secret/db: changed\n1 `)

	prints(t, 0, "undo app/shop --dry-run", "from revision 2 to revision 1", "starts no task, so these keep their present version, and do not run again: migrate")
	prints(t, 0, "undo app/shop --yes", "configmap/extra in namespace default pruned", "rolled back to revision 1, as revision 3")
	password := string(getTracked[*corev1.Secret](x, "db").Data["PASSWORD"])
	if password != "one" || exists[*batchv1.Job](x, "migrate") {
		t.Errorf("the password is %s, or the Job has run again", password)
	}
	x.ok(sdk.MetadataOf(x.Client, "k8s.io.api.rbac.v1.ClusterRole").Get(t.Context(), "", "reader"))

	x.ok(nil, sdk.Delete[*corev1.Secret](t.Context(), x.Client, "default", "db", sdk.DeleteOptions{}))
	prints(t, 0, "history app/shop", "rollback to 1", "drifted from the newest revision: secret/db is missing")
	prints(t, 1, "undo app/shop --yes", "no revision before 3")
	prints(t, 0, "undo app/shop --yes --to-revision 2", "secret/db is missing")
	prints(t, 1, "undo app/other", "application other has no revisions")
	prints(t, 2, "undo secret/db --to-revision 2", "needs an application")
	prints(t, 2, "history app/shop --since 1h", "does not apply")
}

func TestRevisionsKeepOnlyWhatAnEditorCouldWrite(t *testing.T) {
	x := startTracked(t)
	foreign := coreYAML("Namespace", "other") + objectYAML("v1", "Secret", "db, namespace: other", "stringData: {A: foreign}")
	binding := objectYAML("rbac.authorization.k8s.io/v1", "RoleBinding", "b", "roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}")
	applyRevision(t, foreign+passwordYAML("one"))
	applyRevision(t, foreign+passwordYAML("two")+binding)
	store := succeeds(revision.Open(t.Context(), x.Client, x.Inventory.Application()))
	content := succeeds(store.Content(2))
	if text := fmt.Sprintf("%s", content.Objects); len(content.Objects) != 1 || strings.Contains(text, "foreign") {
		t.Errorf("the revision has %s", text)
	}
	prints(t, 1, "undo app/shop --yes", "objects that revisions do not keep")

	content.Objects = append(content.Objects, []byte(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"injected"}}`))
	succeeds(store.Claim(t.Context(), revision.Request{}, content))
	prints(t, 1, "undo app/shop --yes --to-revision 3", "namespace/injected, .* no revision may have")
}

const completedJob = `{"status":{"startTime":"2026-01-01T00:00:00Z","completionTime":"2026-01-01T00:00:01Z","succeeded":1,` +
	`"conditions":[{"type":"SuccessCriteriaMet","status":"True"},{"type":"Complete","status":"True"}]}}`

// finishJob completes a Job as soon as it exists.
func (x *tracked) finishJob(ctx context.Context, name string) {
	for wait.Sleep(ctx, 20*time.Millisecond) {
		x.completeJob(name)
	}
}

func TestRetryOfManifestsRepeatsNoStep(t *testing.T) {
	x := startRunner(t)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { x.finishJob(ctx, "migrate") })
	text := jobYAML("migrate, annotations: {helm.sh/hook: pre-upgrade}") + passwordYAML("one") +
		objectYAML("v1", "Service", "invalid, annotations: {argocd.argoproj.io/sync-wave: '1'}", "spec: {}")
	expect := func(password string) {
		t.Helper()
		before := getTracked[*batchv1.Job](x, "migrate").UID
		x.rejects(text, "service/invalid")
		got := string(getTracked[*corev1.Secret](x, "db").Data["PASSWORD"])
		if got != password || getTracked[*batchv1.Job](x, "migrate").UID != before {
			t.Fatalf("the hook has run again, or the password is %s and not %s", got, password)
		}
	}
	x.rejects(text, "service/invalid")
	patchTracked[*corev1.Secret](x, "db", "", `{"stringData":{"PASSWORD":"repaired"}}`)
	expect("repaired")
	x.Request.Repair = true
	expect("one")
	x.Request.Digest = "after a restore"
	expect("one")

	status := gitStatusWith(gitstatus.Target{State: gitstatus.Failed, Inventory: "shop"})
	meta := metav1.ObjectMeta{Namespace: "default", Name: gitstatus.StatusName("shop")}
	x.ok(sdk.Create(t.Context(), x.Client, &corev1.ConfigMap{ObjectMeta: meta, Data: succeeds(status.Data())}))
	applyRevision(t, passwordYAML("one")+coreYAML("ConfigMap", "extra"))
	for _, digest := range []string{x.Request.Digest, "after another restore"} {
		x.Request.Digest = digest
		if err := x.try(text); !errors.Is(err, revision.ErrOverruled) {
			t.Errorf("after a user's apply, the retry with the digest %q returns %v", digest, err)
		}
	}
}
