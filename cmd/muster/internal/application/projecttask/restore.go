package projecttask

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/apply/snapshotapi"
	"github.com/musterhq/muster/cmd/muster/internal/application/restore"
	"github.com/musterhq/muster/cmd/muster/internal/client/history"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/backuprestore"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumesnapshot"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
)

// restore is `muster restore`. It returns restore.ErrChoose if only the user can say which restore point is wanted.
func (t *task) restore(ctx context.Context, r *projectv1.RestoreTargetRequest) error {
	t.result.Name = r.Target.Name
	t.result.Namespace = r.Target.Namespace
	plan, err := t.planRestore(ctx, r)
	if err != nil {
		return err
	}
	for _, warning := range plan.Warnings { // Some say what to do after the restore.
		t.warn(warning)
	}
	if err := t.confirm(r.Confirm, plan.String(), nil); err != nil {
		return err
	}
	err = plan.Run(ctx)
	t.result.Restore.Replaced = plan.Replaced
	t.result.Restore.AwaitsPod = plan.AwaitsPod
	return err
}

// planRestore describes the plan in the result.
func (t *task) planRestore(ctx context.Context, r *projectv1.RestoreTargetRequest) (*restore.Plan, error) {
	query := restore.Query{Kind: r.Target.Kind, Name: r.Target.Name, Namespace: r.Target.Namespace, Explicit: true}
	timeline, gaps, err := restore.Find(ctx, t.api, query)
	if err != nil {
		return nil, err
	}
	moment, err := restore.Choose(timeline, restore.At{Text: r.Moment, Gaps: gaps})
	if err != nil {
		return nil, err
	}
	cfg := restore.Config{
		Client:     history.Client{Access: t.Access, SDK: t.api, Warnings: io.Discard},
		Executors:  t.executors(),
		FromBackup: backuprestore.Missing(t.api),
		Progress:   t,
	}
	plan, err := restore.Prepare(ctx, cfg, timeline, moment, r.Copy)
	if err != nil {
		return nil, err
	}
	if r.Moment == "" && plan.Replaces {
		return nil, restore.ErrChoose
	}
	t.result.Restore = &projectv1.Restore{Moment: moment, Steps: plan.Steps, Replaces: plan.Replaces}
	return plan, nil
}

// takeSnapshot installs the VolumeSnapshot CRDs if the cluster lacks them.
func (t *task) takeSnapshot(ctx context.Context, r *projectv1.TakeSnapshotRequest) error {
	claims, _, err := volumesnapshot.Claims(ctx, t.api, volumesnapshot.Target{Namespace: r.Namespace, Claim: r.Claim})
	if err != nil {
		return err
	}
	_, err = volumesnapshot.Create(ctx, t.api, r.Namespace, claims, r.Set, "")
	if !errors.Is(err, volumesnapshot.ErrNoCRDs) {
		return err
	}
	if err := t.installSnapshotCRDs(ctx); err != nil {
		return fmt.Errorf("an administrator must take the cluster's first snapshot, which installs the VolumeSnapshot CRDs: %w", err)
	}
	_, err = volumesnapshot.Create(ctx, t.api, r.Namespace, claims, r.Set, "")
	return err
}

func (t *task) installSnapshotCRDs(ctx context.Context) error {
	pending, _, err := snapshotapi.Pending(ctx, t.api)
	if err != nil || len(pending) == 0 {
		return err
	}
	return apply.Run(ctx, apply.Config{Client: t.api, Manager: "muster", Atomic: true, Wait: true, Out: io.Discard, Err: io.Discard}, pending)
}
