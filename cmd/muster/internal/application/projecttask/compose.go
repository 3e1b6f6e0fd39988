package projecttask

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/internal/text/printable"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
)

func (t *task) composeClient(namespace, name string) *compose.Client {
	return &compose.Client{
		API: t.api, Project: name, Namespace: namespace,
		Access:    t.Access,
		LastLines: apply.TailLogs(t.Access),
		Report:    report.To(reporter{task: t}),
	}
}

// reporter sends a Compose command's progress as events, and adds its results to the task's result.
type reporter struct {
	task *task
	// prefix precedes each subject.
	prefix string
}

// Progress implements report.Reporter.
func (r reporter) Progress(subject, text string) { r.task.progress(r.prefix+subject, text) }

// Warn implements report.Reporter.
func (r reporter) Warn(w report.Warning) {
	t := r.task
	if w.Failure == nil || !t.isAction {
		t.warn(w.Message)
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failedServices = append(t.failedServices, w.Failure)
}

// Log implements report.Reporter.
func (r reporter) Log() io.Writer { return r.task }

// Show implements report.Reporter.
func (r reporter) Show(shown report.Result) error {
	result := r.task.result
	switch shown := shown.(type) {
	case report.Changes:
		result.Changes = shown
	case report.Endpoints:
		result.Endpoints = shown
	case report.Trash:
		for _, volume := range result.Volumes {
			volume.Trash = slices.Contains(shown.Claims, volume.Name)
		}
	}
	return nil
}

func (t *task) deployCompose(ctx context.Context, r *projectv1.DeployComposeRequest) error {
	loaded, err := t.load(ctx, r.Name, r.Input)
	if err != nil {
		return err
	}
	t.result.Name = translate.Name(loaded.Name)
	client := t.composeClient(r.Namespace, loaded.Name)
	if err := client.Locate(ctx); err != nil {
		return err
	}
	t.result.Namespace = client.Namespace
	input, err := protojson.Marshal(r.Input)
	if err != nil {
		return err
	}
	plan := func(o translate.Options) (*translate.Plan, error) { return translate.Translate(loaded, o) }
	flags := r.Input.GetFlags()
	outcome, err := client.Up(ctx, compose.File{Project: loaded.Project, Translate: plan}, compose.UpOptions{
		Domains:            flags.GetDomains(),
		Skip:               flags.GetSkip(),
		Node:               flags.GetNode(),
		Wait:               true,
		Pull:               r.Pull,
		DryRun:             r.DryRun,
		RemoveOrphans:      r.RemoveOrphans,
		IgnoreLocalChanges: r.IgnoreLocalChanges,
		BaseRevision:       baseRevision(r),
		Paste:              &compose.Paste{Input: input, Unset: loaded.Unset},
	})
	t.result.Exists = outcome.Exists
	t.result.Orphans = outcome.Orphans
	t.result.Deployed = err == nil && !r.DryRun
	return err
}

func baseRevision(r *projectv1.DeployComposeRequest) int {
	if r.BaseRevision == nil {
		return 0
	}
	return cmp.Or(int(*r.BaseRevision), revision.NoRevision)
}

func (t *task) actOnCompose(ctx context.Context, r *projectv1.ActRequest) error {
	t.result.Name = translate.Name(r.Name)
	t.result.Namespace = r.Namespace
	client := t.composeClient(r.Namespace, r.Name)
	if r.Action != projectv1.Action_ACTION_DELETE {
		return operate(ctx, client, r.Action, r.Services)
	}
	if err := client.ResolveName(ctx); err != nil {
		return err
	}
	confirm := func(plan compose.DownPlan) error {
		t.describeRemoval(plan)
		return t.confirm(r.Confirm, plan.String(), plan.UIDs)
	}
	err := client.Down(ctx, nil, compose.DownOptions{Volumes: r.Volumes, RemoveOrphans: true, Confirm: confirm})
	if err != nil || !r.ForgetInput {
		return err
	}
	return client.ForgetInput(ctx)
}

func (t *task) describeRemoval(plan compose.DownPlan) {
	t.result.Services = append(t.result.Services, plan.Services...)
	for _, name := range plan.Volumes {
		t.result.Volumes = append(t.result.Volumes, &projectv1.Volume{Name: name, Deleted: slices.Contains(plan.DeletedVolumes, name)})
	}
	t.result.Exists = len(t.result.Services)+len(t.result.Volumes) > 0
}

// operate starts, stops or restarts the named services, or all services if none is named.
func operate(ctx context.Context, client *compose.Client, action projectv1.Action, services []string) error {
	switch action {
	case projectv1.Action_ACTION_START:
		return client.Start(ctx, nil, compose.StartOptions{Services: services})
	case projectv1.Action_ACTION_STOP:
		return client.Stop(ctx, compose.Selection{Services: services})
	case projectv1.Action_ACTION_RESTART:
		return client.Restart(ctx, nil, services, true)
	}
	return fmt.Errorf("%s applies only to a Git source", action)
}

func (t *task) composeInput(ctx context.Context, namespace, name string) (*projectv1.GetInputResponse, error) {
	client := t.composeClient(namespace, name)
	if err := client.ResolveName(ctx); err != nil {
		return nil, err
	}
	response := &projectv1.GetInputResponse{Name: client.Project}
	stored, err := client.Input(ctx)
	if err != nil {
		return nil, err
	}
	response.Revision = uint32(stored.Revision)
	response.Domains = stored.Domains
	for _, difference := range stored.Drift {
		response.Drift = append(response.Drift, printable.Escape(difference.String()))
	}
	if stored.Content == nil {
		return response, nil
	}
	if translate.Name(stored.Project) == client.Project { // A deleted project has no record.
		response.Name = stored.Project
	}
	response.Superseded = stored.Outdated
	response.Outdated = stored.Outdated || len(stored.Drift) > 0
	response.Compose = &projectv1.ComposeInput{}
	if err := protojson.Unmarshal(stored.Content, response.Compose); err != nil { // The error can quote a password.
		return nil, fmt.Errorf("the stored file of project %s is damaged or from a newer version: paste the file again", name)
	}
	return response, nil
}
