// Package data gives a project's volumes their first data, and decides how relative paths are mounted. See DESIGN.md.
package data

import (
	"context"
	"maps"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data/filesync"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/dirimage"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/text/bytesize"
)

// Options are the flags of `up` that concern data.
type Options struct {
	DockerVolumes, Directories          string
	IgnoreLocalChanges, DryRun, NoStart bool
	// Command is the user's command line, for advice.
	Command string
	// Committed is true if the files come from a commit. A difference from a volume is then reported, and stops nothing.
	Committed bool
}

// Planner plans and copies the data of one update.
type Planner struct {
	*update.Update
	Options
	// RegistryAdvice says how to get the permission to push images.
	RegistryAdvice string
	// Recreates reports whether a unit gets new pods even if its template is unchanged.
	Recreates func(*unit.Unit) bool
	// Translate plans the update again, with the present MountOptions.
	Translate func() error
	// FindNode returns a node that can run a unit's pod.
	FindNode func(context.Context, *unit.Unit) (string, error)
	// OpenVolume gives access to the files of a PVC.
	OpenVolume filesync.Opener

	place  Place
	mounts mountState
	// fills has the data for the volumes that have none yet, by PVC.
	fills map[string]*fill
	// digests has the new values of digestAnnotation, by PVC.
	digests map[string]string
	// changed has the relative paths whose PVCs have data, with their local changes.
	changed []*filesync.Directory
}

// mountState has the decisions about the client's files.
type mountState struct {
	options translate.MountOptions
	store   *dirimage.Store
	// uploads are the images that the registry lacks.
	uploads []upload
	// outdated are the PVCs that an image replaces.
	outdated []string
	// entersPlace is true if this command switches the project to mounts in place.
	entersPlace bool
}

// ChooseMounts precedes the first translation, and returns the project's next place. A directory that has only ever had a
// PVC keeps that PVC at first. chosenNode may be empty.
func (p *Planner) ChooseMounts(store *dirimage.Store, previous Place, chosenNode string) (Place, error) {
	p.place = previous
	p.mounts.store = store
	p.mounts.options = translate.MountOptions{Uploads: true, Images: map[string]string{}}
	names := p.Names(p.Before)
	var uploaded []string
	for _, name := range store.Names() {
		uploaded = append(uploaded, names.Claim(name))
	}
	for _, claim := range p.Claims(p.Before) {
		if update.HasData(claim) && !slices.Contains(uploaded, claim.Name) {
			p.mounts.options.Copied = append(p.mounts.options.Copied, claim.Name)
		}
	}
	err := p.choosePlace(chosenNode)
	return p.place, err
}

// MountOptions returns the decisions for the next translation.
func (p *Planner) MountOptions() translate.MountOptions { return p.mounts.options }

// GetsCopy reports whether the update copies data into a PVC.
func (p *Planner) GetsCopy(claim string) bool { return p.fills[claim] != nil }

// IsOutdated reports whether an image replaces a PVC in this update.
func (p *Planner) IsOutdated(claim string) bool { return slices.Contains(p.mounts.outdated, claim) }

// DescribeMounts adds the uploads and the new directories to the output of a dry run.
func (p *Planner) DescribeMounts(out *report.Changes) {
	for _, u := range p.mounts.uploads {
		out.Add("upload", "%s (%s)", p.shortPath(u.Path), bytesize.Format(u.tree.Bytes))
	}
	for _, path := range p.missingDirectories() {
		out.Add("create", "the directory %s", path)
	}
}

// DescribeCopies adds the copies to the output of a dry run.
func (p *Planner) DescribeCopies(out *report.Changes) {
	for _, claim := range slices.Sorted(maps.Keys(p.fills)) {
		out.Add("copy", "%s into %s", p.fills[claim], watched.Key{Kind: update.ClaimKind, Name: claim})
	}
	for _, dir := range p.changed {
		dir.Describe(out)
	}
}
