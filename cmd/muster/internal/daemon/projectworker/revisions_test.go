package projectworker_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"

	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/sdk"
)

// update deploys a form that has started from a revision.
func (u user) update(input *projectv1.ComposeInput, base uint32, dryRun bool) outcome {
	request := &projectv1.DeployComposeRequest{Namespace: u.namespace, Input: input, BaseRevision: &base, DryRun: dryRun}
	return collect(u.service.DeployCompose(u.Context(), request))
}

func rotatedShop() *projectv1.ComposeInput {
	input := shop()
	input.EnvFile = "PASSWORD=battery-staple\n"
	return input
}

func TestAStaleFormGetsAConflict(t *testing.T) {
	t.Parallel()
	u := newAdmin(t).with("edit")
	u.ok(u.update(shop(), 0, false))
	u.fails(u.update(rotatedShop(), 0, false), "Aborted")
	u.ok(u.update(rotatedShop(), must(u.input(compose)).Revision, false))

	u.fails(u.update(shop(), 1, true), "Aborted")
	u.fails(u.update(shop(), 1, false), "revision 2 (Dashboard, by edit-")
	if stored := must(u.input(compose)); stored.Revision != 2 || !proto.Equal(stored.Compose, rotatedShop()) {
		t.Errorf("stored input: %v", stored)
	}
}

func TestDriftOutdatesTheInput(t *testing.T) {
	t.Parallel()
	u := newAdmin(t).with("edit")
	u.ok(u.deploy(shop(), false))
	db := u.db()
	db.ResourceVersion = ""
	db.Spec.Template.Spec.Containers[0].Image = "postgres:16"
	must(u.api.Transact(t.Context(), sdk.UpdateOp(db)))
	stored := must(u.input(compose))
	if !stored.Outdated || stored.Superseded || !slices.Equal(stored.Drift, []string{"deployment/db was changed"}) {
		t.Errorf("stored input: %v", stored)
	}
}

func (u user) rollBack(kind projectv1.Kind, revision uint32, confirm string) outcome {
	return u.act(kind, &projectv1.ActRequest{Action: projectv1.Action_ACTION_ROLL_BACK, Revision: revision, Confirm: confirm})
}

func TestARollbackRestoresTheInput(t *testing.T) {
	t.Parallel()
	admin := newAdmin(t)
	u := admin.with("edit")
	u.ok(u.deploy(shop(), false))
	u.ok(u.deploy(rotatedShop(), false))
	stale := u.ok(u.rollBack(compose, 0, "")).Confirmation.Digest
	upgraded := rotatedShop()
	upgraded.File = strings.Replace(upgraded.File, "postgres:17", "postgres:18", 1)
	u.ok(u.deploy(upgraded, false))
	u.fails(u.rollBack(compose, 1, stale), "Aborted")

	preview := u.ok(u.rollBack(compose, 1, ""))
	for _, want := range []string{"postgres:18", "POSTGRES_PASSWORD", "keeps its present data"} {
		if !strings.Contains(preview.text, want) || len(preview.Changes) == 0 || strings.Contains(preview.text, password) {
			t.Errorf("want a preview with %q and without the password, got:\n%s", want, preview.text)
		}
	}
	viewer := admin.with("view")
	viewer.fails(viewer.rollBack(compose, 1, preview.Confirmation.Digest), "PermissionDenied")
	u.ok(u.rollBack(compose, 1, preview.Confirmation.Digest))
	if stored := must(u.input(compose)); stored.Revision != 4 || stored.Outdated || !proto.Equal(stored.Compose, shop()) {
		t.Errorf("stored input: %v", stored)
	}
	if image := u.db().Spec.Template.Spec.Containers[0].Image; !strings.Contains(image, "postgres:17") {
		t.Errorf("the database has the image %s", image)
	}
}

func TestManifestsCanBeRolledBack(t *testing.T) {
	t.Parallel()
	u := newAdmin(t).with("edit")
	file := filepath.Join(t.TempDir(), "settings.yaml")
	for _, value := range []string{"old", "new"} {
		manifest := fmt.Appendf(nil, "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata: {value: %s}", value)
		must(0, os.WriteFile(file, manifest, 0o600))
		u.muster("apply --prune my-shop -f " + file)
	}
	value := func() string {
		return must(sdk.Get[*corev1.ConfigMap](t.Context(), u.api, u.namespace, "settings")).Data["value"]
	}
	const manifests = projectv1.Kind_KIND_MANIFESTS
	digest := u.ok(u.rollBack(manifests, 1, "")).Confirmation.Digest
	if value() != "new" {
		t.Error("the preview has rolled back")
	}
	u.ok(u.rollBack(manifests, 1, digest))
	if value() != "old" {
		t.Error("the rollback has changed nothing")
	}

	u.fails(u.rollBack(git, 1, ""), "separate revisions")
	u.fails(u.act(manifests, &projectv1.ActRequest{Action: projectv1.Action_ACTION_STOP}), "only to ACTION_ROLL_BACK")
	u.fails(u.act(compose, &projectv1.ActRequest{Action: projectv1.Action_ACTION_STOP, Revision: 1}), "only to ACTION_ROLL_BACK")
}
