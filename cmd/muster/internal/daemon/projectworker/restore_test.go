package projectworker_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/testing/poll"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
)

// restore restores the application my-shop.
func (u user) restore(moment, confirm string) outcome {
	target := &recoveryv1.Target{Namespace: u.namespace, Kind: "application", Name: "my-shop"}
	return collect(u.service.RestoreTarget(u.Context(), &projectv1.RestoreTargetRequest{Target: target, Moment: moment, Confirm: confirm}))
}

func TestADeletedApplicationIsRestoredAfterItsPreview(t *testing.T) {
	t.Parallel()
	u := newAdmin(t)
	u.ok(u.deploy(shop(), false))
	deletion := &projectv1.ActRequest{Action: projectv1.Action_ACTION_DELETE}
	deletion.Confirm = u.ok(u.act(compose, deletion)).Confirmation.Digest
	u.ok(u.act(compose, deletion))
	var preview outcome
	poll.NoError(t, func() error {
		preview = u.restore("", "")
		return preview.err
	})
	plan := preview.GetRestore()
	for _, object := range []string{"deployment/db", "service/db"} { // Separate transactions have deleted them.
		if !strings.Contains(strings.Join(plan.GetSteps(), ""), object) || plan.GetReplaces() || strings.Contains(preview.text, password) {
			t.Fatalf("want a plan that creates %s and replaces nothing, got:\n%s", object, preview.text)
		}
	}

	moment := plan.GetMoment().GetId()
	viewer := u.with("view")
	viewer.fails(viewer.restore(moment, preview.Confirmation.Digest), "PermissionDenied")
	u.fails(u.restore(moment, "of-another-plan"), "Aborted")
	u.fails(u.restore("unknown", ""), "the ID of a restore point")
	u.ok(u.restore(moment, preview.Confirmation.Digest))
	u.db()

	if again := u.ok(u.restore("", "")); again.GetRestore() != nil || again.GetConfirmation() != nil {
		t.Errorf("a deployed application has a default restore point:\n%s", again.text)
	}
}

func TestARestoreNeedsACompleteTarget(t *testing.T) {
	t.Parallel()
	u := newAdmin(t)
	for _, target := range []*recoveryv1.Target{
		nil,
		{Namespace: u.namespace, Name: "my-shop"},
		{Namespace: u.namespace, Kind: "namespace", Name: "default"},
	} {
		u.fails(collect(u.service.RestoreTarget(t.Context(), &projectv1.RestoreTargetRequest{Target: target})), "InvalidArgument")
	}
}

func TestTheFirstSnapshotInstallsTheCRDs(t *testing.T) {
	t.Parallel()
	admin := newAdmin(t)
	admin.ok(admin.deploy(shop(), false))
	take := func() error {
		_, err := admin.service.TakeSnapshot(t.Context(), &projectv1.TakeSnapshotRequest{Namespace: admin.namespace, Claim: "data", Set: "first"})
		return err
	}
	if err := take(); err != nil {
		t.Fatal(err)
	}
	if err := take(); err == nil || !strings.Contains(err.Error(), `"data-first" already exists`) {
		t.Errorf("a second snapshot of that name: %v", err)
	}
}
