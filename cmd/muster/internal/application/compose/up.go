package compose

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/builder"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/images"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/sdk"
)

// File is a loaded project.
type File struct {
	*types.Project
	Translate func(translate.Options) (*translate.Plan, error)
}

// UpOptions are the arguments and flags of `muster compose up`.
type UpOptions struct {
	Services, Domains, Skip []string
	Node                    string
	// DockerVolumes is data.ImportVolumes, data.IgnoreVolumes, or "" if the user has not decided.
	DockerVolumes string
	// Directories is data.CopyDirectories, data.InPlaceDirectories, or "" for the project's last choice.
	Directories string
	// RenewAnonymous replaces the anonymous volumes of the named services, or of all.
	RenewAnonymous bool
	// IgnoreLocalChanges keeps the data of a PVC although the relative path that it was copied from has changed.
	IgnoreLocalChanges bool
	// Command is the user's command line, for advice.
	Command string
	Builder builder.Tool
	// Wait waits until the services work, and not only until they have started. WaitTimeout limits both, unless it is 0.
	Wait        bool
	WaitTimeout time.Duration
	// Attach, if set, keeps the command running with its services.
	Attach *AttachOptions
	// IgnoreOrphans omits the warnings about services that have left the file.
	IgnoreOrphans bool

	Build, NoBuild, QuietBuild, Pull              bool
	ForceRecreate, NoRecreate, AlwaysRecreateDeps bool
	NoDeps, NoStart, RemoveOrphans, DryRun        bool

	// The remaining options have no flags.

	// Observation, unless it is 0, enables checked rollouts, and is how long all pods must run by default.
	Observation time.Duration
	// KeepAutoscaledReplicas leaves the replicas of a service to its autoscaler.
	KeepAutoscaledReplicas bool
	// HoldOrphans makes RemoveOrphans hold what needs a confirmation, and remove the rest after the update has succeeded.
	HoldOrphans bool
	// Pins has references with digests for tags, which are then not resolved.
	Pins map[string]string
	// OutrunTags are the pinned tags whose tasks do not run, because a task has already run with a newer image.
	OutrunTags []string
	// KeepCompletedTasks does not repeat a task that has succeeded and is unchanged.
	KeepCompletedTasks bool
	// OnlyImages is true if the files are those of the last deployment, so that a task with the same images is unchanged.
	OnlyImages bool
	// At most one of Source and Paste is set.
	Source *Source
	Paste  *Paste
	// BaseRevision, unless it is 0, is the revision whose input the user has edited for a Paste.
	BaseRevision int

	// forRun is true if the command is `run`, which skips the bystanders without remembering that.
	forRun     bool
	bystanders []string
	// replans is the revision of a plan whose names another project has taken, or 0.
	replans int
}

// Result describes a run of `up`, also after an error.
type Result struct {
	// Exists is true if the project had services or volumes.
	Exists bool
	// Orphans are the services that have left the file, and keep running.
	Orphans []string
	// Held is deleted only after a confirmation. It requires HoldOrphans.
	Held []inventory.Item
	// RolledBack is true if a checked rollout was rolled back or has halted.
	RolledBack bool
}

// Up creates or updates a project. It is safe to interrupt at any point, and to run again.
func (c *Client) Up(ctx context.Context, file File, options UpOptions) (result Result, err error) {
	var d *deployment
	for plans := 1; ; plans++ {
		var lost error
		err = c.Watch(ctx, watched.AllKinds, func(ctx context.Context, v *watched.View) error {
			d = c.newDeployment(v, file, options)
			err := d.runUntilReplaced(ctx)
			if err == nil && d.holdsOrphans() {
				d.holdClaims(v.Now())
			}
			result = d.result()
			lost = d.checkNamesAreFree(v.Now(), d.plannedKeys()...)
			return err
		})
		if err == nil || lost == nil || ctx.Err() != nil || plans == maxPlans {
			break
		}
		c.Report.Warn(report.Warning{Kind: report.Replanned, Message: lost.Error() + ", so the deployment starts again with other names"})
		if d.claim != nil {
			options.replans = d.claim.Number
		}
	}
	if err != nil && ctx.Err() != nil {
		return result, errors.New("interrupted: the services that have started keep running; repeat the command to continue")
	}
	if err != nil || d.Attach == nil || d.DryRun || d.NoStart {
		return result, err
	}
	return result, d.attachment().follow(ctx)
}

func (d *deployment) result() Result {
	result := Result{Exists: d.exists(), Held: d.held, RolledBack: d.rolledBack()}
	for _, u := range d.keptOrphans {
		result.Orphans = append(result.Orphans, u.Name())
	}
	return result
}

func (d *deployment) run(ctx context.Context) error {
	if err := d.checkRevision(ctx); err != nil {
		return txn.Unchanged(err)
	}
	if err := d.prepare(ctx); err != nil {
		return txn.Unchanged(err)
	}
	if err := d.previewImages(ctx); err != nil {
		return txn.Unchanged(err)
	}
	d.warner.print()
	d.holdOrphans(ctx)
	d.warnOfOrphans()
	d.warnOfPaste()
	reportSkipped(d.Report, d.file, d.UpOptions)
	if err := d.checkAttach(); err != nil {
		return err
	}
	if err := d.checkOtherProjects(); err != nil { // The other errors would only follow from it.
		return txn.Unchanged(err)
	}
	if err := d.checkMove(ctx); err != nil {
		return txn.Unchanged(err)
	}
	if err := d.checkFinishedNeighbours(); err != nil {
		return txn.Unchanged(err)
	}
	d.warnOfPrefixes()
	volumeErr := d.client.allConflicts(d.data.PlanVolumes(ctx), func() error { return markKeptFiles(ctx, d) })
	results, dryRunErr := d.dryRun(ctx)
	if err := txn.Unchanged(d.checkOwners(), d.checkRenames(), d.checkPaste(), d.checkPorts(ctx), dryRunErr, volumeErr); err != nil {
		return err
	}
	if d.DryRun {
		d.warnOfAbandonedVolumes()
		return d.printDiff(results)
	}
	if err := d.images.Provide(ctx); err != nil {
		return err
	}
	if err := d.readImages(ctx); err != nil {
		return txn.Unchanged(err)
	}
	d.holdOrphans(ctx) // The images have changed the plan.
	if err := d.checkReplacements(ctx, results); err != nil {
		return txn.Unchanged(err)
	}
	if err := markKeptFiles(ctx, d); err != nil {
		return txn.Unchanged(err)
	}
	d.warnOfAbandonedVolumes()
	if err := d.claimRevision(ctx); err != nil {
		return txn.Unchanged(err)
	}
	err := d.apply(ctx)
	d.warner.save(ctx, err == nil && !d.NoStart && !d.forRun)
	return d.finishRevision(ctx, err)
}

// apply performs the steps of a claimed revision, and observes the services.
func (d *deployment) apply(ctx context.Context) error {
	if err := d.renewVolumes(ctx); err != nil {
		return err
	}
	handovers := d.handovers.Find()
	if err := d.applyObjectsOnce(ctx); err != nil {
		return err
	}
	d.updateInput(ctx)
	if err := d.handovers.Request(ctx, handovers); err != nil {
		return err
	}
	if err := d.data.FillVolumes(ctx); err != nil {
		return err
	}
	if err := d.handovers.Provision(ctx, handovers); err != nil {
		return err
	}
	if d.NoStart {
		return d.createUnits(ctx)
	}
	updated, startErr := d.startUnits(ctx)
	d.client.reportReplacedFiles(ctx, d.Before, d.View.Now())
	if startErr == nil {
		startErr = d.control.RemoveAll(ctx, d.View, d.lateOrphans, d.client.Grace)
	}
	pruneErr := prune.Delete(ctx, d.API, d.outdated(d.View.Now(), updated))
	mountErr := d.finishMounts(ctx)
	if err := errors.Join(startErr, pruneErr, mountErr); err != nil {
		return err
	}
	return d.announcer.Announce(ctx)
}

// forgetImages removes the images of the services that have left the file from the record.
func (d *deployment) forgetImages() {
	names := map[string]bool{}
	for _, s := range d.file.AllServices() {
		names[builder.ImageName(d.file.Project, s)] = true
	}
	maps.DeleteFunc(d.remembered.Images, func(name string, _ images.Pinned) bool { return !names[name] })
	maps.DeleteFunc(d.remembered.Checked, func(service, _ string) bool { return !d.file.Declares(service) })
	d.remembered.Volumes = slices.DeleteFunc(d.remembered.Volumes, func(v translate.ImageVolumes) bool {
		return !d.file.Declares(v.Service)
	})
}

// objectSteps returns the writes that precede the workloads.
func (d *deployment) objectSteps() ([]txn.Step, error) {
	if d.rollback == nil {
		d.forgetImages()
	}
	record, err := txn.NewManifest(d.client.recordManifest(d.remembered))
	if err != nil {
		return nil, err
	}
	steps := []txn.Step{record.Step()}
	for _, m := range d.Objects {
		if m.Key().Kind == update.ClaimKind {
			d.data.CompleteClaim(m)
		}
		steps = append(steps, m.Step())
	}
	return append(steps, d.data.ReleaseExternal()...), nil
}

func (d *deployment) applyObjects(ctx context.Context) error {
	d.announcer.WarnOfWiderPorts()
	if err := d.joinNetworks(ctx); err != nil {
		return err
	}
	if err := d.control.RemoveAll(ctx, d.View, d.orphans, d.client.Grace); err != nil {
		return err
	}
	var replaced []sdk.Object
	for _, m := range d.Objects {
		if o := d.objectToReplace(m); o != nil {
			replaced = append(replaced, o)
		}
	}
	if err := prune.Delete(ctx, d.API, replaced); err != nil {
		return err
	}
	return d.commitObjects(ctx)
}
