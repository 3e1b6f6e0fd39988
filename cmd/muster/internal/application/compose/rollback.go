package compose

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
)

// RollBack deploys the content of an earlier revision. It needs no Compose file, starts no task, and changes no volume.
func (c *Client) RollBack(ctx context.Context, request revision.Request, content revision.Content, dryRun bool) error {
	file, err := c.fileOf(content)
	if err != nil {
		return err
	}
	options := UpOptions{Wait: true, RemoveOrphans: true, HoldOrphans: true, IgnoreOrphans: true, KeepAutoscaledReplicas: true, DryRun: dryRun}
	if content.Input != nil {
		options.Paste = &Paste{Input: content.Input, Unset: content.Unset}
	}
	return c.Watch(ctx, watched.AllKinds, func(ctx context.Context, v *watched.View) error {
		d := c.newDeployment(v, file, options)
		d.rollback = &request
		if err := d.checkRollback(ctx, content); err != nil || dryRun {
			return txn.Unchanged(err)
		}
		if err := d.claimContent(ctx, content); err != nil {
			return txn.Unchanged(err)
		}
		return d.finishRevision(ctx, d.applyRollback(ctx))
	})
}

func (d *deployment) checkRollback(ctx context.Context, content revision.Content) error {
	if err := d.checkRevision(ctx); err != nil {
		return err
	}
	stored := d.file.Translate
	if err := d.readCluster(ctx); err != nil {
		return err
	}
	d.file.Translate = stored // The objects are translated already.
	d.remembered, _ = d.client.record(d.Before)
	d.remembered.Domains = content.Domains
	if err := d.translate(); err != nil {
		return err
	}
	d.holdOrphans(ctx)
	results, dryRunErr := d.dryRun(ctx)
	if err := errors.Join(d.checkOwners(), d.checkVolumesExist(), d.checkHeldOrphans(), d.checkPorts(ctx), dryRunErr); err != nil {
		return err
	}
	return d.checkReplacements(ctx, results)
}

// checkVolumesExist keeps a rollback from starting a service that would wait for its data.
func (d *deployment) checkVolumesExist() error {
	var errs []error
	for _, u := range d.Units {
		for _, volume := range workload.Template(u.Workload).Spec.Volumes {
			claim := volume.PersistentVolumeClaim
			if claim != nil && d.Before[watched.Key{Kind: update.ClaimKind, Name: claim.ClaimName}] == nil {
				errs = append(errs, fmt.Errorf("service %s: volume %s no longer exists: restore it first; `muster volume trash list` shows the deleted volumes",
					u.Name(), claim.ClaimName))
			}
		}
	}
	return errors.Join(errs...)
}

func (d *deployment) applyRollback(ctx context.Context) error {
	if err := d.applyObjectsOnce(ctx); err != nil {
		return err
	}
	d.updateInput(ctx)
	updated, err := d.startUnits(ctx)
	if err != nil {
		return err
	}
	if err := d.control.RemoveAll(ctx, d.View, d.lateOrphans, d.client.Grace); err != nil {
		return err
	}
	for _, u := range d.keptOrphans {
		d.Report.Warnf("service %s is not in the revision, but keeps running: remove it with `%s %[1]s`", u.Name(), d.DownCommand())
	}
	return prune.Delete(ctx, d.API, d.outdated(d.View.Now(), updated))
}

// fileOf returns a project whose translation is a revision's objects. Its tasks are disabled services.
func (c *Client) fileOf(content revision.Content) (File, error) {
	project := &types.Project{Name: c.Project, Services: types.Services{}, DisabledServices: types.Services{}}
	plan := &translate.Plan{Project: c.Project, Namespace: c.Namespace}
	for _, raw := range content.Objects {
		m, err := manifestOf(raw)
		switch {
		case err != nil:
			return File{}, err
		case m.Typed.GetNamespace() != c.Namespace || !c.Owns(m.Typed) || !slices.Contains(revisionKinds, m.Key().Kind):
			// A namespace's users can write its revisions, and an administrator may deploy them.
			return File{}, fmt.Errorf("the stored revision has %s, which is not an object of the project", m.Key())
		case m.Key().Kind == update.ClaimKind:
			plan.Volumes = append(plan.Volumes, translate.Volume{Claim: m.Key().Name})
		case workload.Template(m.Typed) == nil:
			plan.Objects = append(plan.Objects, m.Fields)
		default:
			if err := addServices(project, plan, m); err != nil {
				return File{}, err
			}
		}
	}
	return File{Project: project, Translate: func(translate.Options) (*translate.Plan, error) { return plan, nil }}, nil
}

var revisionKinds = []string{"Deployment", "DaemonSet", "Job", "CronJob", "Service", "Secret", "ConfigMap", update.ClaimKind, "Ingress", "NetworkPolicy"}

func addServices(project *types.Project, plan *translate.Plan, m txn.Manifest) error {
	var services []workload.Service
	if err := json.Unmarshal([]byte(m.Typed.GetAnnotations()[unit.ServicesAnnotation]), &services); err != nil {
		return fmt.Errorf("the stored revision lacks the services of %s", m.Key())
	}
	for _, s := range services {
		config := types.ServiceConfig{Name: s.Name}
		config.SetScale(int(stopped.Replicas(m.Typed)))
		if s.Retries {
			config.Restart = types.RestartPolicyAlways
		}
		if isTask(m.Typed) {
			project.DisabledServices[s.Name] = config
			continue
		}
		project.Services[s.Name] = config
		plan.Services = append(plan.Services, translate.Service{Name: s.Name, Workload: m.Fields, Container: s.Container, DependsOn: s.DependsOn})
	}
	return nil
}
