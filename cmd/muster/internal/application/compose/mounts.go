package compose

import (
	"context"
	"errors"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/dirimage"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/text/bytesize"
)

// mountState has the decisions of one `up` about the client's files.
type mountState struct {
	options translate.MountOptions
	store   *dirimage.Store
	// uploads are the images that the registry lacks.
	uploads []upload
	// outdated are the PVCs that an image replaces.
	outdated []string
	// standbys are the PVCs whose standby settings change.
	standbys []string
	// entersPlace is true if this command switches the project to mounts in place.
	entersPlace bool
}

// chooseMounts precedes the first translation. A directory that has only ever had a PVC keeps that PVC at first.
func (d *deployment) chooseMounts(ctx context.Context) error {
	d.mounts.store = d.imageStore(ctx, d.before)
	d.mounts.options = translate.MountOptions{Uploads: true, Images: map[string]string{}}
	uploaded := d.mounts.store.Names()
	for _, claim := range d.claims(d.before) {
		if hasData(claim) && !slices.Contains(uploaded, claim.Name) {
			d.mounts.options.Copied = append(d.mounts.options.Copied, claim.Name)
		}
	}
	return d.choosePlace()
}

// translateWithMounts is the first translation. It decides how each relative path is mounted, and changes nothing.
func (d *deployment) translateWithMounts(ctx context.Context) error {
	if err := d.chooseMounts(ctx); err != nil {
		return err
	}
	if err := d.translate(); err != nil {
		return err
	}
	if err := d.dropOutdatedCopies(ctx); err != nil {
		return err
	}
	if err := d.planUploads(ctx); err != nil {
		return err
	}
	return errors.Join(d.checkInPlace(ctx), d.checkStandbys(ctx), d.checkRenewal())
}

// describeMounts adds to the output of a dry run.
func (d *deployment) describeMounts(out *report.Changes) {
	for _, u := range d.mounts.uploads {
		out.Add("upload", "%s (%s)", d.shortPath(u.Path), bytesize.Format(u.tree.Bytes))
	}
	for _, path := range d.missingDirectories() {
		out.Add("create", "the directory %s", path)
	}
	_, claims := d.renewal()
	for _, claim := range claims {
		out.Add("replace", "%s, and move its data to the trash", watched.KeyOf(claim))
	}
	for _, claim := range d.mounts.standbys {
		out.Add("apply", "the standby settings of %s", watched.Key{Kind: claimKind, Name: claim})
	}
}

// completeMounts follows the reading of the images, whose VOLUMEs can add mount points.
func (d *deployment) completeMounts(ctx context.Context) error {
	if err := d.planUploads(ctx); err != nil {
		return err
	}
	if err := d.uploadDirectories(ctx); err != nil {
		return err
	}
	return d.createDirectories()
}

// finishMounts follows the start of the services, whose first pods bind the volumes.
func (d *deployment) finishMounts(ctx context.Context) error {
	d.collectImages(ctx, d.view.Now(), false, toJSON(d.mounts.options.Images))
	return d.applyStandbys(ctx)
}
