package projecttask

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
)

func (t *task) composeClient(namespace, name string) *compose.Client {
	return &compose.Client{
		API:       t.api,
		Access:    t.Access,
		Project:   name,
		Namespace: namespace,
		LastLines: apply.TailLogs(t.Access),
		Out:       t,
		Err:       t,
		Remote:    &compose.Remote{Progress: t.progress, Warn: t.warn, Result: t.result},
	}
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
	client.Remote.Unset = loaded.Unset
	client.Remote.Input, err = protojson.Marshal(r.Input)
	if err != nil {
		return err
	}
	plan := func(o translate.Options) (*translate.Plan, error) { return translate.Translate(loaded, o) }
	flags := r.Input.GetFlags()
	err = client.Up(ctx, compose.File{Project: loaded.Project, Translate: plan}, compose.UpOptions{
		Domains:            flags.GetDomains(),
		Skip:               flags.GetSkip(),
		Node:               flags.GetNode(),
		Wait:               true,
		Pull:               r.Pull,
		DryRun:             r.DryRun,
		RemoveOrphans:      r.RemoveOrphans,
		IgnoreLocalChanges: r.IgnoreLocalChanges,
	})
	t.result.Deployed = err == nil && !r.DryRun
	return err
}

func (t *task) actOnCompose(ctx context.Context, r *projectv1.ActRequest) error {
	t.result.Name = translate.Name(r.Name)
	t.result.Namespace = r.Namespace
	client := t.composeClient(r.Namespace, r.Name)
	if r.Action != projectv1.Action_ACTION_DELETE {
		return operate(ctx, client, r.Action)
	}
	if err := client.ResolveName(ctx); err != nil {
		return err
	}
	confirm := func(plan string, _ bool) error { return t.confirm(r.Confirm, plan, client.Remote.Removed) }
	err := client.Down(ctx, nil, compose.DownOptions{Volumes: r.Volumes, RemoveOrphans: true, Confirm: confirm})
	if err != nil || !r.ForgetInput {
		return err
	}
	return client.ForgetInput(ctx)
}

// operate starts, stops or restarts all services.
func operate(ctx context.Context, client *compose.Client, action projectv1.Action) error {
	switch action {
	case projectv1.Action_ACTION_START:
		return client.Start(ctx, nil, compose.StartOptions{})
	case projectv1.Action_ACTION_STOP:
		return client.Stop(ctx, compose.Selection{})
	case projectv1.Action_ACTION_RESTART:
		return client.Restart(ctx, nil, nil, true)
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
	if err != nil || stored.Content == nil {
		return response, err
	}
	if translate.Name(stored.Project) == client.Project { // A deleted project has no record.
		response.Name = stored.Project
	}
	response.Outdated = stored.Outdated
	response.Compose = &projectv1.ComposeInput{}
	if err := protojson.Unmarshal(stored.Content, response.Compose); err != nil { // The error can quote a password.
		return nil, fmt.Errorf("the stored file of project %s is damaged or from a newer version: paste the file again", name)
	}
	return response, nil
}
