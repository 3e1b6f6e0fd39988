// Package filesync copies the local changes of a directory into its PVC, file by file. The package threeway has the rule.
// See ../DESIGN.md.
package filesync

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/conflict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data/threeway"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/scope"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
)

// Opener calls do with access to a PVC. entries are the paths in the PVC that do uses. If do fails, the Opener may
// call it again with another container.
type Opener func(ctx context.Context, claim string, entries []string, do func(*Volume) error) error

// Syncer has what the directories of one command share.
type Syncer struct {
	*scope.Scope
	Report *report.Output
	Open   Opener
	Policy conflict.Policy
	// Unattended skips what it cannot copy, with a warning.
	Unattended bool
	// Digest returns the value of DigestAnnotation for a local path, or "" if that is unreadable.
	Digest func(ctx context.Context, path string) string
}

// Directory is a local directory or file, compared with the last copy into its PVC.
type Directory struct {
	*Syncer
	// Starting is true if the services start on the PVC, and are not just updated. A changed database is then an error.
	Starting bool

	claim string
	local *tree
	base  threeway.List
	// isStored is true if base is the stored list. digest is the PVC's DigestAnnotation.
	isStored bool
	digest   string
	diff     threeway.Difference
	// choices has the user's answers, by question.
	choices map[string]conflict.Choice
}

func (s *Syncer) warnOfKeys(local *tree) {
	for _, key := range local.keys {
		s.Report.Warnf("%s", recoverykey.Omitted(key))
	}
}

// First describes the files that are about to fill a PVC. Apply records them afterwards.
func (s *Syncer) First(ctx context.Context, source Source, claim, digest string) (*Directory, error) {
	local, err := scan(ctx, source)
	if err != nil {
		return nil, err
	}
	if source.Origin != "" { // The import of a user's directory has its own warning.
		s.warnOfKeys(local)
	}
	d := &Directory{Syncer: s, claim: claim, local: local, digest: digest}
	return d, local.readListed(ctx, d.base)
}

// Compare finds the local changes since the last copy into a PVC. It does not read the volume.
func (s *Syncer) Compare(ctx context.Context, source Source, claim *corev1.PersistentVolumeClaim, objects watched.Snapshot) (*Directory, error) {
	local, err := scan(ctx, source)
	if err != nil {
		return nil, err
	}
	s.warnOfKeys(local)
	d := &Directory{Syncer: s, claim: claim.Name, local: local, digest: claim.Annotations[DigestAnnotation], choices: map[string]conflict.Choice{}}
	isCurrent, err := d.findBase(ctx, claim, objects)
	if err != nil {
		return nil, err
	}
	if err := local.readListed(ctx, d.base); err != nil || isCurrent {
		return d, err
	}
	for _, c := range threeway.Compare(d.base, local.List).Changes {
		local.read(c.Path)
	}
	d.diff = threeway.Compare(d.base, local.List)
	return d, ctx.Err()
}

// findBase sets the base, unless the PVC's digest shows that the present files have been copied.
func (d *Directory) findBase(ctx context.Context, claim *corev1.PersistentVolumeClaim, objects watched.Snapshot) (isCurrent bool, _ error) {
	list, digestOfList, err := stored(objects, claim)
	hasList := len(list.Entries) > 0
	switch {
	case err != nil:
		return false, err
	case hasList && digestOfList == d.digest:
		d.base = list
		d.isStored = true
	case d.digest == NoFiles:
		d.base = threeway.List{Entries: map[string]threeway.Entry{threeway.Root: d.local.Entries[threeway.Root]}}
	case d.digest != "" && d.digest == d.Digest(ctx, d.local.Path):
		return true, nil
	case hasList:
		d.base = list
	default:
		d.base = d.lostBase(claim)
	}
	return false, nil
}

// lostBase assumes that the files that are older than the PVC are unchanged, unless that leaves a changed digest unexplained.
func (d *Directory) lostBase(claim *corev1.PersistentVolumeClaim) threeway.List {
	created := claim.CreationTimestamp.UnixNano()
	isNewer := func(e threeway.Entry) bool { return e.Modified > created }
	if d.digest != "" && d.local.problem == nil && !slices.ContainsFunc(slices.Collect(maps.Values(d.local.Entries)), isNewer) {
		return threeway.Lost(0)
	}
	return threeway.Lost(created)
}

// IsEmpty reports whether the local directory has no entries.
func (d *Directory) IsEmpty() bool { return len(d.local.Entries) == 1 }

// HasChanged reports whether there are local changes.
func (d *Directory) HasChanged() bool { return len(d.diff.Changes) > 0 || len(d.diff.Databases) > 0 }

// Unreadable returns why some local files cannot be compared, or nil.
func (d *Directory) Unreadable() error { return d.local.problem }

// Describe adds the changes to the output of a dry run.
func (d *Directory) Describe(out *report.Changes) {
	copied, deleted := d.names(d.diff.Changes)
	if len(copied) > 0 {
		out.Add("copy", "%s into volume %s, unless the service has changed the same files", conflict.Names(copied), d.claim)
	}
	if len(deleted) > 0 {
		out.Add("delete", "%s in volume %s, unless the service has changed the same files", conflict.Names(deleted), d.claim)
	}
}

// names returns the files and symlinks among the changes.
func (d *Directory) names(changes []threeway.Change) (copied, deleted []string) {
	for _, c := range changes {
		switch {
		case c.Local.Kind == threeway.Directory, c.IsDeletion() && (c.Base.Kind == threeway.Directory || c.Base.Kind == threeway.Missing):
		case c.IsDeletion():
			deleted = append(deleted, d.local.display(c.Path))
		default:
			copied = append(copied, d.local.display(c.Path))
		}
	}
	return copied, deleted
}

// Check has the user decide all conflicts, and changes nothing. A dry run does not read the volume, which can need a pod.
func (d *Directory) Check(ctx context.Context, dryRun bool) error {
	if err := d.checkDatabases(); err != nil {
		return err
	}
	if dryRun || d.Unattended {
		return nil
	}
	return d.inVolume(ctx, func(transfer, decision) error { return nil })
}

// Apply copies the changes, and records the new base. It compares again, because the service may have written since Check.
func (d *Directory) Apply(ctx context.Context) error {
	var pending []threeway.Change
	err := d.inVolume(ctx, func(t transfer, decided decision) error {
		pending = decided.pending
		return d.perform(ctx, t, decided)
	})
	if err != nil && d.Unattended && ctx.Err() == nil {
		d.notCopied("%v", err)
		return nil
	}
	if err != nil {
		return err
	}
	if d.Policy.Choice != conflict.KeepService {
		pending = slices.Concat(pending, slices.Concat(slices.Collect(maps.Values(d.diff.Databases))...))
	}
	d.warnOfForeignFiles()
	return d.record(ctx, pending)
}

// inVolume compares the changes with the volume, if there are any, and calls do with the decision.
func (d *Directory) inVolume(ctx context.Context, do func(transfer, decision) error) error {
	if len(d.diff.Changes) == 0 {
		return nil
	}
	var entries []string
	for _, c := range d.diff.Changes {
		entries = append(entries, c.Path)
	}
	var rejection error
	err := d.Open(ctx, d.claim, entries, func(v *Volume) error {
		found, err := v.stat(ctx, d.diff.Changes)
		if err != nil {
			return err
		}
		t := transfer{Volume: v, local: d.local, remote: found}
		var decided decision
		decided, rejection = d.decide(t)
		if rejection == nil {
			err = do(t, decided)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("copy the changes of %s into volume %s: %w", d.local.Name, d.claim, err)
	}
	return rejection
}

func (d *Directory) record(ctx context.Context, pending []threeway.Change) error {
	next := threeway.Next(d.base, d.local.List, d.diff, pending)
	hasProgress := d.HasChanged() && len(pending) == 0
	isSame := next.Origin == d.base.Origin && maps.Equal(next.Limit(threeway.MaxEntries).Entries, d.base.Entries)
	if !hasProgress && d.isStored && isSame {
		return nil
	}
	if hasProgress {
		d.digest = cmp.Or(d.Digest(ctx, d.local.Path), d.digest)
	}
	if err := store(ctx, d.Scope, d.claim, next, d.digest); err != nil {
		return fmt.Errorf("record the files of %s: %w", d.local.Name, err)
	}
	return nil
}
