package data

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/conflict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data/filesync"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
)

// syncer returns the Syncer of this command.
func (p *Planner) syncer() *filesync.Syncer {
	s := &filesync.Syncer{Scope: &p.Scope, Report: p.Report, Open: p.OpenVolume, Unattended: p.Local == nil}
	if p.Local != nil {
		s.Policy = p.Local.Conflicts
	}
	s.Policy.Command = cmp.Or(p.Command, s.Policy.Command)
	if p.IgnoreLocalChanges {
		s.Policy.Choice = conflict.KeepService
	}
	s.Digest = func(ctx context.Context, path string) string {
		summary, err := summarizePath(ctx, path, p.Local == nil)
		if err != nil {
			return ""
		}
		return summary.digest
	}
	return s
}

func (p *Planner) source(f *fill) filesync.Source {
	source := filesync.Source{Path: f.path, Name: f.name}
	if p.Committed {
		source.Origin = "git"
	} else if p.Local == nil {
		source.Origin = "dashboard"
	}
	return source
}

// planChanges prepares the copy of the files that have changed since the last copy into a PVC, and reports whether there are any.
func (p *Planner) planChanges(ctx context.Context, s *filesync.Syncer, f *fill, claim *corev1.PersistentVolumeClaim) (bool, error) {
	dir, err := s.Compare(ctx, p.source(f), claim, p.Before)
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	if err != nil {
		return false, p.unreadable(f, claim, err)
	}
	if err := dir.Unreadable(); err != nil {
		if p.needsAllFiles() {
			return false, p.unreadable(f, claim, err)
		}
		p.Report.Warnf("%s has unreadable files, whose changes are not copied into volume %s: %v", f, claim.Name, err)
	}
	dir.Starting = p.startsOn(claim)
	if dir.IsEmpty() && !dir.HasChanged() && dir.Starting && p.Local != nil && !p.IgnoreLocalChanges {
		p.warnOfKeptData(claim)
	}
	p.changed = append(p.changed, dir)
	return dir.HasChanged(), dir.Check(ctx, p.DryRun)
}

// copyChanges follows planChanges.
func (p *Planner) copyChanges(ctx context.Context) error {
	for _, dir := range p.changed {
		if err := dir.Apply(ctx); err != nil {
			return err
		}
	}
	p.changed = nil
	return nil
}

// Sync copies the local changes into the volumes that have data. A project of a Git source gets them only if a flag
// decides conflicts, which the source cannot do.
func (p *Planner) Sync(ctx context.Context, volumes []translate.Volume, fromGit bool) error {
	s := p.syncer()
	p.DryRun = fromGit && s.Policy.Choice == conflict.Undecided
	var errs []error
	for _, v := range volumes {
		claim := update.ClaimIn(p.Before, v.Claim)
		if !p.follows(v) || !update.HasData(claim) {
			continue
		}
		f := p.newFill(v)
		hasChanged, err := p.planChanges(ctx, s, f, claim)
		if hasChanged && p.DryRun {
			p.Report.Warnf("your edits of %s do not reach the services, because a Git source deploys the project: commit the files", f)
		}
		errs = append(errs, err)
	}
	if err := txn.Unchanged(errs...); err != nil || p.DryRun {
		return err
	}
	return p.copyChanges(ctx)
}

// follows reports whether a PVC gets the changes of its local path. A large read-only directory gets an image instead.
func (p *Planner) follows(v translate.Volume) bool {
	return v.Upload != "" && !p.IsLarge(v.Claim)
}
