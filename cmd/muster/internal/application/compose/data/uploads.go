package data

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/dirimage"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
	"github.com/musterhq/muster/internal/text/bytesize"
)

// upload is a read-only directory whose image the registry lacks.
type upload struct {
	translate.Directory
	tree *dirimage.Tree
}

// IsLarge reports whether a PVC has the name of a read-only directory that exceeds a Secret.
func (p *Planner) IsLarge(claim string) bool {
	return slices.ContainsFunc(p.Plan.Mounts.Large, func(dir translate.Directory) bool { return dir.Claim == claim })
}

// DropOutdatedCopies gives an image to each read-only directory that has changed since it was copied to a PVC, or
// whose service is recreated. Until then, the services keep their pods.
func (p *Planner) DropOutdatedCopies(ctx context.Context) error {
	for _, v := range p.Volumes() {
		if !p.IsLarge(v.Claim) {
			continue
		}
		f := p.newFill(v)
		err := f.measure(ctx) // planDirectories reports the error.
		claim := update.ClaimIn(p.Before, v.Claim)
		isRecreated := slices.ContainsFunc(p.Units, func(u *unit.Unit) bool { return u.HasAny(v.Services) && p.Recreates(u) })
		switch {
		case err != nil:
		case isRecreated || f.differsFrom(claim):
			p.mounts.outdated = append(p.mounts.outdated, v.Claim)
		case claim.Annotations[digestAnnotation] == "" && !p.Committed:
			p.Report.Warnf("%s has no file that is newer than its copy in volume %s, which stays mounted until the directory changes: "+
				"to send the present files now, add --force-recreate", p.shortPath(v.Upload), v.Claim)
		}
	}
	if len(p.mounts.outdated) == 0 {
		return nil
	}
	p.mounts.options.Copied = slices.DeleteFunc(p.mounts.options.Copied, func(name string) bool {
		return slices.Contains(p.mounts.outdated, name)
	})
	return p.Translate()
}

// PlanUploads reads the directories that the selected services mount with a placeholder.
func (p *Planner) PlanUploads(ctx context.Context) error {
	specs := p.SelectedSpecs()
	seen := map[string]bool{}
	for _, u := range p.mounts.uploads {
		seen[u.Placeholder] = true
	}
	for _, dir := range p.Plan.Mounts.Large {
		if seen[dir.Placeholder] || !strings.Contains(specs, dir.Placeholder) {
			continue
		}
		seen[dir.Placeholder] = true
		if err := p.planUpload(ctx, dir); err != nil {
			return err
		}
	}
	if len(seen) == 0 {
		return nil
	}
	return p.Translate()
}

func (p *Planner) planUpload(ctx context.Context, dir translate.Directory) error {
	short := p.shortPath(dir.Path)
	tree, err := dirimage.Read(ctx, dir.Path, dir.MountPoints)
	if err != nil {
		return p.unreadable(&fill{name: short}, nil, err)
	}
	for _, key := range tree.Keys {
		p.Report.Warnf("%s", recoverykey.Omitted(key))
	}
	if p.Committed {
		tree.Touch(p.Began)
	}
	reference, err := p.mounts.store.Find(ctx, dir.Name, tree)
	switch {
	case errors.Is(err, image.ErrDenied):
		return p.copyInstead(dir, err)
	case err != nil:
		return fmt.Errorf("look up the image of %s: %w", short, err)
	case reference != "":
		p.mounts.options.Images[dir.Placeholder] = reference
	default:
		p.mounts.uploads = append(p.mounts.uploads, upload{dir, tree})
		p.warnOfTree(short, tree)
	}
	return nil
}

// copyInstead gives a directory a PVC, because the user may not push. That must not take a service back to older
// files, and is impossible once the copies have been planned.
func (p *Planner) copyInstead(dir translate.Directory, denial error) error {
	err := fmt.Errorf("%s cannot follow your changes, because %w: %s", p.shortPath(dir.Path), denial, p.RegistryAdvice)
	if p.fills != nil || slices.Contains(p.mounts.store.Names(), dir.Name) {
		return err
	}
	p.Report.Warnf("%v; until then, volume %s has a copy", err, dir.Claim)
	p.mounts.options.Copied = append(p.mounts.options.Copied, dir.Claim)
	return nil
}

func (p *Planner) warnOfTree(short string, tree *dirimage.Tree) {
	if len(tree.Outside) > 0 {
		p.Report.Warnf("%s has symlinks that leave the directory, such as %q: as in Docker, they resolve inside the container", short, tree.Outside[0])
	}
	if len(tree.Omitted) > 0 {
		p.Report.Warnf("%s has sockets, pipes or devices, such as %q, which are omitted", short, tree.Omitted[0])
	}
	if tree.Bytes > gibibyte {
		p.Report.Warnf("each change of %s stores another %s on every server and on the service's nodes: to avoid that, "+
			"mount an absolute path of a node, or use --directories in-place", short, bytesize.Format(tree.Bytes))
	}
}

// UploadDirectories pushes the planned images, and translates the project with their references.
func (p *Planner) UploadDirectories(ctx context.Context) error {
	if len(p.mounts.uploads) == 0 {
		return nil
	}
	if err := p.CreateNamespace(ctx); err != nil {
		return err
	}
	for _, u := range p.mounts.uploads {
		short := p.shortPath(u.Path)
		p.Report.Progress(short, "uploading "+bytesize.Format(u.tree.Bytes))
		reference, err := p.mounts.store.Upload(ctx, u.Name, short, u.tree, p.Report.Log())
		if err != nil {
			return fmt.Errorf("upload %s: %w", short, err)
		}
		p.mounts.options.Images[u.Placeholder] = reference
	}
	p.mounts.uploads = nil
	return p.Translate()
}
