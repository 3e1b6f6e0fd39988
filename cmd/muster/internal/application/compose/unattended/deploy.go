package unattended

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	apitypes "k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/follow"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/safeguard"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
)

// Result describes a deployment, also after an error.
type Result struct {
	Namespace string
	// Held has left the file, and is deleted only after a confirmation.
	Held     []inventory.Item
	Warnings []report.Warning
	// RolledBack is true if a checked rollout has failed. A repetition would fail too.
	RolledBack bool
	// Rejected is as in Images.
	Rejected []string
}

// Deploy applies the project, waits until it works, and removes the services that have left it. The followed tags keep
// their digests, so that a failure has only one possible cause.
func (p *Project) Deploy(ctx context.Context, c Cluster) (Result, error) {
	t, err := loadTags(ctx, c, p.Name)
	if err == nil {
		err = t.declare(ctx, p.tags, c.Force)
	}
	if err != nil {
		return p.result(c, compose.Result{}, nil), err
	}
	result, err := p.rollOut(ctx, c, t, p.options())
	if err != nil {
		return result, err
	}
	maps.DeleteFunc(t.Tags, func(name string, tag *follow.Tag) bool {
		return p.tags[name].Interval == 0 && !(tag.OmitsTasks() && p.hasImage(name)) // The project keeps the older digest.
	})
	result.Rejected = t.Rejected()
	return result, t.Save(ctx)
}

func (p *Project) hasImage(name string) bool {
	for _, service := range p.file.Services {
		if service.Image == name {
			return true
		}
	}
	return false
}

// isAwaitedTask reports whether another service waits for a service to complete.
func (p *Project) isAwaitedTask(name string) bool {
	for _, service := range p.file.Services {
		if service.DependsOn[name].Condition == types.ServiceConditionCompletedSuccessfully {
			return true
		}
	}
	return false
}

// UpdateImages deploys the services whose tags have moved, according to CheckImages. It succeeds if a new image fails and
// the previous image runs again.
func (p *Project) UpdateImages(ctx context.Context, c Cluster) (Result, error) {
	result := p.result(c, compose.Result{}, nil)
	t, err := loadTags(ctx, c, p.Name)
	if err != nil {
		return result, err
	}
	options := p.options()
	options.Observation = safeguard.ImageObservation
	options.NoDeps = true
	options.OnlyImages = true
	options.KeepCompletedTasks = true
	options.RemoveOrphans = false
	for name, tag := range t.Tags {
		if p.tags[name].Interval == 0 || !tag.NeedsUpdate(t.users[name]) {
			continue
		}
		tag.Advance()
		for _, service := range p.file.Services {
			isRunning := slices.ContainsFunc(t.users[name], func(u follow.User) bool { return u.Service == service.Name })
			isMissed := tag.Outrun && p.isAwaitedTask(service.Name) // No commit has recreated it after a deletion.
			if (isRunning || isMissed) && service.Image == name && !slices.Contains(options.Skip, service.Name) {
				options.Services = append(options.Services, service.Name)
			}
		}
	}
	if len(options.Services) == 0 {
		result.Rejected = t.Rejected()
		return result, t.Save(ctx)
	}
	return p.rollOut(ctx, c, t, options)
}

// rollOut repeats `up` with the stable digests while new digests fail. Each round rejects at least one digest.
func (p *Project) rollOut(ctx context.Context, c Cluster, t *tags, options compose.UpOptions) (Result, error) {
	for {
		options.Pins = t.Pins()
		options.Source.Request = c.Request
		options.Source.Neighbours = c.Neighbours
		options.OutrunTags = t.Outrun()
		if err := t.Save(ctx); err != nil {
			return p.result(c, compose.Result{}, nil), err
		}
		client, out := c.client(c.API, p.Name)
		outcome, upErr := client.Up(ctx, p.file, options)
		upErr = p.relative(upErr)
		result := p.result(c, outcome, out.warnings)
		if err := cmp.Or(ctx.Err(), t.observe(ctx)); err != nil {
			return result, err
		}
		if upErr == nil || maps.Equal(t.Pins(), options.Pins) {
			result.Rejected = t.Rejected()
			return result, errors.Join(upErr, t.Save(ctx))
		}
		options.KeepCompletedTasks = true
		_, _ = fmt.Fprintf(out.Log(), "Returning to the previous image: %v\n", upErr)
	}
}

// Prune deletes the held objects that are confirmed, and stops holding those to keep. It applies nothing.
func (p *Project) Prune(ctx context.Context, c Cluster, confirmed, keep []apitypes.UID) (Result, error) {
	client, out := c.client(c.API, p.Name)
	outcome, err := client.Prune(ctx, p.file, p.options(), confirmed, keep)
	return p.result(c, outcome, out.warnings), p.relative(err)
}

func (p *Project) options() compose.UpOptions {
	return compose.UpOptions{
		Domains:       p.source.Domains,
		Skip:          p.source.Skip,
		Node:          p.source.Node,
		DockerVolumes: data.IgnoreVolumes,
		Wait:          true,
		RemoveOrphans: true,
		IgnoreOrphans: true,

		Observation:            safeguard.CommitObservation,
		KeepAutoscaledReplicas: true,
		HoldOrphans:            true,
		Source:                 &compose.Source{Unset: p.unset},
	}
}

func (p *Project) result(c Cluster, outcome compose.Result, warnings []report.Warning) Result {
	result := Result{Namespace: c.namespaceOf(p.Name), Held: outcome.Held, RolledBack: outcome.RolledBack}
	for _, warning := range slices.Concat(p.warnings, warnings) {
		warning.Message = project.RelativeTo(p.source.Root, warning.Message)
		result.Warnings = append(result.Warnings, warning)
	}
	return result
}
