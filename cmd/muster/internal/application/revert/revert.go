// Package revert rolls an application back: it deploys the content of an earlier revision as a new revision.
package revert

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/sdk"
)

// timeout limits a rollback of manifests, apart from the steps of its rollouts.
const timeout = 10 * time.Minute

// Plan is a rollback that a user can review.
type Plan struct {
	// From is the newest revision, and To is the revision to deploy again.
	From     int                  `json:"from"`
	To       int                  `json:"to"`
	Changes  []application.Change `json:"changes"`
	Warnings []string             `json:"warnings,omitempty"`
	// Redeploys is for the field of that name in a restore of the data.
	Redeploys []string `json:"redeploys,omitempty"`

	api     *sdk.Client
	id      application.ID
	content revision.Content
	// isCurrent is false if an older client has deployed after From.
	isCurrent     bool
	isDeployed    bool
	otherWarnings []string
}

// IsDeployed reports whether the application already runs what the rollback would deploy.
func (p *Plan) IsDeployed() bool { return p.isDeployed }

// WarningsWithData returns the warnings that still apply if the data is restored too.
func (p *Plan) WarningsWithData() []string { return p.otherWarnings }

// Prepare plans the rollback to a revision. With the number 0, that is the last revision before the present state that
// has succeeded.
func Prepare(ctx context.Context, api *sdk.Client, id application.ID, number int) (*Plan, error) {
	state, err := revision.Observe(ctx, api, id)
	if err != nil {
		return nil, err
	}
	target, err := choose(state, number)
	if err != nil {
		return nil, fmt.Errorf("application %s %w", id.Name, err)
	}
	store, err := revision.Open(ctx, api, id)
	if err != nil {
		return nil, err
	}
	p := &Plan{From: state.Record.Number(), To: target.Number, api: api, id: id, isCurrent: state.IsCurrent}
	p.content, err = store.Content(p.To)
	if err != nil {
		return nil, err
	}
	current, err := store.Content(p.From)
	if err != nil { // The newest revision may be too large to be kept.
		current = revision.Content{Omitted: p.content.Omitted}
	}
	if p.content.Omitted != current.Omitted || len(p.content.Objects) == 0 {
		return nil, fmt.Errorf("revision %d differs in objects that revisions do not keep, such as roles and objects outside namespace %s: apply its manifests again",
			p.To, id.Namespace)
	}
	pinMovedTags(&p.content, *target, *state.Record.Newest())
	p.Changes = revision.Changes(current, p.content)
	if id.Kind == application.Compose {
		p.Changes = slices.DeleteFunc(p.Changes, isVolumeChange)
	}
	p.otherWarnings = warnings(state, *target, p.content)
	p.Warnings = slices.Concat(dataWarnings(id, *target, current, p.content), p.otherWarnings)
	p.Redeploys = redeploys(current, p.content)
	isSettled := p.To == p.From || state.Record.Newest().Outcome == application.Succeeded
	p.isDeployed = len(p.Changes) == 0 && len(state.Drift) == 0 && p.isCurrent && isSettled
	return p, nil
}

// isVolumeChange reports whether a change is that of a PVC, which the rollback of a Compose project leaves as it is.
func isVolumeChange(c application.Change) bool {
	return strings.HasPrefix(c.Subject, "persistentvolumeclaim/")
}

// pinMovedTags gives a revision the digests with which it has run, for the tags that a later deployment has pulled. Such a tag
// would otherwise select the later image. Other tags stay, because no registry may have their images.
func pinMovedTags(content *revision.Content, target, newest application.Revision) {
	field := func(image string) []byte { return fmt.Appendf(nil, `"image":%q`, image) }
	for tag, digest := range target.Digests {
		wasPulled := slices.ContainsFunc(newest.Images, func(image string) bool { return strings.HasPrefix(image, tag+"@") })
		if !wasPulled {
			continue
		}
		for i, object := range content.Objects {
			content.Objects[i] = bytes.ReplaceAll(object, field(tag), field(tag+"@"+digest))
		}
	}
}

// choose returns errors that follow the application's name.
func choose(state revision.State, number int) (*application.Revision, error) {
	record := state.Record
	switch {
	case record.Newest() == nil:
		return nil, errors.New("has no revisions that you may read: its next deployment creates the first")
	case number != 0 && record.Revision(number) == nil:
		return nil, fmt.Errorf("has no revision %d: it keeps the last %d, and the newest is %d", number, application.MaxRevisions, record.Number())
	case number != 0:
		return record.Revision(number), nil
	case !state.IsCurrent:
		return record.Newest(), nil
	case len(record.Revisions) == 1:
		return nil, fmt.Errorf("has no revision before %d", record.Number())
	case record.Previous() == nil:
		return nil, fmt.Errorf("has no revision before %d that has succeeded: choose a revision with --to-revision", record.Number())
	}
	return record.Previous(), nil
}

// String describes the rollback for a confirmation.
func (p *Plan) String() string {
	from := fmt.Sprintf("revision %d", p.From)
	if !p.isCurrent {
		from = "an older client's deployment"
	}
	lines := []string{fmt.Sprintf("Roll back application %s in namespace %s from %s to revision %d:", p.id.Name, p.id.Namespace, from, p.To)}
	for _, change := range p.Changes {
		lines = append(lines, "  "+change.String())
	}
	if len(p.Changes) == 0 {
		lines = append(lines, fmt.Sprintf("  The objects of revision %d are applied again.", p.To))
	}
	if len(p.Warnings) > 0 {
		lines = append(lines, "", "Warnings:")
	}
	for _, warning := range p.Warnings {
		lines = append(lines, "  "+warning)
	}
	for i, line := range lines {
		lines[i] = printable.Escape(line)
	}
	return strings.Join(lines, "\n") + "\n"
}

// Executors deploy a rollback.
type Executors struct {
	// Compose returns the client for a Compose project.
	Compose func(application.ID) *compose.Client
	// Client is the kind of client that rolls back.
	Client application.Client
	// Out receives the progress of manifests.
	Out io.Writer
	// DryRun only checks the rollback.
	DryRun bool
	// SkipCapture is that of revision.Request.
	SkipCapture bool
}

// Run deploys the revision, and waits until it works. It fails with revision.ErrConflict if the application has changed
// since Prepare.
func (p *Plan) Run(ctx context.Context, e Executors) error {
	ctx = p.content.Confine(ctx)
	request := revision.Request{Client: application.Owner{Client: e.Client}, Base: p.From, Restores: p.To, SkipCapture: e.SkipCapture}
	if p.id.Kind == application.Manifests {
		return p.applyManifests(ctx, request, e)
	}
	client := e.Compose(p.id)
	if err := client.ResolveName(ctx); err != nil {
		return err
	}
	return client.RollBack(ctx, request, p.content, e.DryRun)
}

func (p *Plan) applyManifests(ctx context.Context, request revision.Request, e Executors) error {
	tracked := &inventory.Inventory{Client: p.api, Namespace: p.id.Namespace, Name: p.id.Name}
	cfg := apply.Config{Client: p.api, Inventory: tracked, Request: request, DryRun: e.DryRun, Timeout: timeout, Out: e.Out, Err: e.Out}
	if e.DryRun {
		cfg.Out = io.Discard
	}
	declared, err := apply.RollBack(ctx, cfg, p.content)
	if err != nil || e.DryRun {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	result, err := tracked.Prune(ctx, inventory.Options{Declared: declared})
	for _, item := range result.Deleted {
		_, _ = fmt.Fprintf(e.Out, "%s pruned\n", item.Ref)
	}
	for _, item := range slices.Concat(result.Held, result.Deferred) {
		_, _ = fmt.Fprintf(e.Out, "%s is not in the revision, but is kept, because %s\n", item.Ref, item.Detail)
	}
	return err
}
