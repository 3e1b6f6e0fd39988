package projecttask

import (
	"context"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/revert"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/text/printable"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
)

// rollBack deploys an earlier revision. The digest of its confirmation covers the newest revision's number.
func (t *task) rollBack(ctx context.Context, r *projectv1.ActRequest) error {
	id := application.ID{Namespace: r.Namespace, Kind: application.Manifests, Name: r.Name}
	if r.Kind == projectv1.Kind_KIND_COMPOSE {
		id.Kind = application.Compose
		id.Name = translate.Name(r.Name)
	}
	t.result.Name = id.Name
	t.result.Namespace = id.Namespace
	plan, err := revert.Prepare(ctx, t.api, id, int(r.Revision))
	if err != nil {
		return err
	}
	executors := t.executors()
	executors.DryRun = r.Confirm == ""
	if executors.DryRun {
		if err := plan.Run(ctx, executors); err != nil {
			return err
		}
	}
	if err := t.confirm(r.Confirm, plan.String(), nil); err != nil {
		t.describeRollback(plan)
		return err
	}
	return plan.Run(ctx, executors)
}

func (t *task) executors() revert.Executors {
	return revert.Executors{
		Compose: func(id application.ID) *compose.Client { return t.composeClient(id.Namespace, id.Name) },
		Client:  application.Dashboard,
		Out:     t,
	}
}

func (t *task) describeRollback(plan *revert.Plan) {
	for _, change := range plan.Changes {
		t.result.Changes = append(t.result.Changes, &projectv1.Change{Verb: "apply", Subject: printable.Escape(change.String())})
	}
	for _, warning := range plan.Warnings {
		t.warn(printable.Escape(warning))
	}
}
