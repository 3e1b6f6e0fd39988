package projecttask

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/sdk"
)

// targets is what a Git source has deployed.
type targets struct {
	// scope is the only namespace that the source may change, or "" for all.
	scope       string
	projects    []gitstatus.Target
	inventories []string
}

// targetsOf ignores other namespaces than the source may change, because the namespace's users can write the status.
func targetsOf(source *gitsource.Source) targets {
	var all targets
	if source.Namespace != gitstatus.AdminNamespace {
		all.scope = source.Namespace
	}
	for _, path := range slices.Sorted(maps.Keys(source.Status.Targets)) {
		target := source.Status.Targets[path]
		switch {
		case target.Project == "" && target.Inventory != "":
			all.inventories = append(all.inventories, inventory.Inventory{Namespace: source.Namespace, Name: target.Inventory}.ID())
		case target.Project != "" && (all.scope == "" || target.Namespace == all.scope):
			all.projects = append(all.projects, target)
		}
	}
	return all
}

// operateSource starts, stops or restarts all that a source has deployed.
func (t *task) operateSource(ctx context.Context, client *gitsource.Client, r *projectv1.ActRequest) error {
	source, err := client.Describe(ctx, r.Name)
	if err != nil {
		return err
	}
	all := targetsOf(source)
	switch {
	case len(all.projects)+len(all.inventories) == 0:
		return fmt.Errorf("source %s has deployed nothing yet: sync it first", r.Name)
	case len(all.inventories) > 0 && r.Action != projectv1.Action_ACTION_RESTART:
		return fmt.Errorf("source %s deploys manifests, which have no stopped state: commit another number of replicas, "+
			"or suspend the source and scale its workloads", r.Name)
	case r.Action == projectv1.Action_ACTION_STOP: // The next commit would start the services.
		if err := client.Suspend(ctx, r.Name); err != nil {
			return err
		}
	}
	if err := t.operateProjects(ctx, all.projects, r.Action); err != nil {
		return err
	}
	switch {
	case len(all.inventories) > 0:
		return t.restartWorkloads(ctx, all)
	case r.Resume:
		return client.Resume(ctx, r.Name)
	case source.State == gitstatus.SourceSuspended && r.Action != projectv1.Action_ACTION_STOP:
		t.warn("the source is still suspended: resume it to deploy new commits")
	}
	return nil
}

// operateProjects continues after a project has failed.
func (t *task) operateProjects(ctx context.Context, projects []gitstatus.Target, action projectv1.Action) error {
	var errs []error
	for _, target := range projects {
		client := t.composeClient(target.Namespace, target.Project)
		client.ForSource = true
		if len(projects) > 1 {
			client.Report = report.To(reporter{task: t, prefix: target.Project + "/"})
		}
		if err := operate(ctx, client, action, nil); err != nil {
			errs = append(errs, fmt.Errorf("project %s: %w", target.Project, err))
		}
	}
	return errors.Join(errs...)
}

// restartWorkloads is `kubectl rollout restart` for the workloads of the inventories.
func (t *task) restartWorkloads(ctx context.Context, all targets) error {
	const format = `{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":%q}}}}}`
	patch := fmt.Appendf(nil, format, time.Now().UTC().Format(time.RFC3339Nano))
	var errs []error
	for _, kind := range []sdk.Object{&appsv1.Deployment{}, &appsv1.StatefulSet{}, &appsv1.DaemonSet{}} {
		workloads := sdk.MetadataOf(t.api, sdk.TypeName(kind))
		page, err := workloads.List(ctx, sdk.ListOptions{Namespace: all.scope})
		if err != nil {
			return err
		}
		for _, w := range page.Items {
			if !slices.Contains(all.inventories, w.Annotations[inventorymeta.Annotation]) {
				continue
			}
			op := workloads.PatchOp(w.Namespace, w.Name, types.MergePatchType, patch, sdk.FieldManager("muster-restart"))
			if _, err := t.api.Transact(ctx, op); err != nil {
				errs = append(errs, fmt.Errorf("restart %s: %s", w.Name, sdk.Reason(err)))
				continue
			}
			t.progress(w.Name, "restart requested")
		}
	}
	return errors.Join(errs...)
}
