package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/dirimage"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	"github.com/musterhq/muster/internal/text/bytesize"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// upload is a read-only directory whose image the registry lacks.
type upload struct {
	translate.Directory
	tree *dirimage.Tree
}

func (c *Client) imageStore(ctx context.Context, s watched.Snapshot) *dirimage.Store {
	connect := func() (dirimage.Registry, error) {
		if c.Registry != nil {
			return c.Registry, nil
		}
		targets, err := image.UserTargets(ctx, clusterv1.NewClusterServiceClient(c.API.Conn()), c.Access)
		return image.Servers(targets), err
	}
	return &dirimage.Store{
		API:       c.API,
		Namespace: c.Namespace,
		Project:   translate.Name(c.Project),
		Secrets:   watched.All[*corev1.Secret](s),
		Connect:   sync.OnceValues(connect),
	}
}

// isLarge reports whether a PVC has the name of a read-only directory that exceeds a Secret.
func (d *deployment) isLarge(claim string) bool {
	return slices.ContainsFunc(d.plan.Mounts.Large, func(dir translate.Directory) bool { return dir.Name == claim })
}

// dropOutdatedCopies gives an image to each read-only directory that has changed since it was copied to a PVC, or
// whose service is recreated. Until then, the services keep their pods.
func (d *deployment) dropOutdatedCopies(ctx context.Context) error {
	for _, v := range d.volumes() {
		if !d.isLarge(v.Claim) {
			continue
		}
		f := d.newFill(v)
		err := f.measure(ctx) // planDirectories reports the error.
		claim := claimIn(d.before, v.Claim)
		isRecreated := slices.ContainsFunc(d.units, func(u *unit) bool { return u.hasAny(v.Services) && d.recreates(u) })
		switch {
		case err != nil:
		case isRecreated || f.differsFrom(claim):
			d.mounts.outdated = append(d.mounts.outdated, v.Claim)
		case claim.Annotations[digestAnnotation] == "" && d.Source == nil:
			d.Report.Warnf("%s has no file that is newer than its copy in volume %s, which stays mounted until the directory changes: "+
				"to send the present files now, add --force-recreate", d.shortPath(v.Upload), v.Claim)
		}
	}
	if len(d.mounts.outdated) == 0 {
		return nil
	}
	d.mounts.options.Copied = slices.DeleteFunc(d.mounts.options.Copied, func(name string) bool {
		return slices.Contains(d.mounts.outdated, name)
	})
	return d.translate()
}

// selectedSpecs returns the JSON of the specs that this command applies.
func (d *deployment) selectedSpecs() string {
	var specs strings.Builder
	for _, u := range d.units {
		specs.WriteString(prune.References(u.workload))
	}
	for _, m := range d.objects {
		specs.WriteString(toJSON(m.fields.Object["spec"]))
	}
	return specs.String()
}

// planUploads reads the directories that the selected services mount with a placeholder.
func (d *deployment) planUploads(ctx context.Context) error {
	specs := d.selectedSpecs()
	seen := map[string]bool{}
	for _, u := range d.mounts.uploads {
		seen[u.Placeholder] = true
	}
	for _, dir := range d.plan.Mounts.Large {
		if seen[dir.Placeholder] || !strings.Contains(specs, dir.Placeholder) {
			continue
		}
		seen[dir.Placeholder] = true
		if err := d.planUpload(ctx, dir); err != nil {
			return err
		}
	}
	if len(seen) == 0 {
		return nil
	}
	return d.translate()
}

func (d *deployment) planUpload(ctx context.Context, dir translate.Directory) error {
	short := d.shortPath(dir.Path)
	tree, err := dirimage.Read(ctx, dir.Path, dir.MountPoints)
	if err != nil {
		return d.unreadable(&fill{name: short}, nil, err)
	}
	if d.Source != nil {
		tree.Touch(d.began)
	}
	reference, err := d.mounts.store.Find(ctx, dir.Name, tree)
	switch {
	case errors.Is(err, image.ErrDenied):
		return d.copyInstead(dir, err)
	case err != nil:
		return fmt.Errorf("look up the image of %s: %w", short, err)
	case reference != "":
		d.mounts.options.Images[dir.Placeholder] = reference
	default:
		d.mounts.uploads = append(d.mounts.uploads, upload{dir, tree})
		d.warnOfTree(short, tree)
	}
	return nil
}

// copyInstead gives a directory a PVC, because the user may not push. That must not take a service back to older
// files, and is impossible once the copies have been planned.
func (d *deployment) copyInstead(dir translate.Directory, denial error) error {
	err := fmt.Errorf("%s cannot follow your changes, because %w: %s", d.shortPath(dir.Path), denial, d.registryAdvice())
	if d.fills != nil || slices.Contains(d.mounts.store.Names(), dir.Name) {
		return err
	}
	d.Report.Warnf("%v; until then, volume %s has a copy", err, dir.Name)
	d.mounts.options.Copied = append(d.mounts.options.Copied, dir.Name)
	return nil
}

func (c *Client) registryAdvice() string {
	return fmt.Sprintf("an administrator must bind %s to a ClusterRole with nonResourceURLs [/v2/%s/%s/*] and "+
		"verbs [get, head, post, put, delete]", cmp.Or(c.Advice.Uploader, "you"), buildRegistry, c.Namespace)
}

func (d *deployment) warnOfTree(short string, tree *dirimage.Tree) {
	if len(tree.Outside) > 0 {
		d.Report.Warnf("%s has symlinks that leave the directory, such as %q: as in Docker, they resolve inside the container", short, tree.Outside[0])
	}
	if len(tree.Omitted) > 0 {
		d.Report.Warnf("%s has sockets, pipes or devices, such as %q, which are omitted", short, tree.Omitted[0])
	}
	if tree.Bytes > gibibyte {
		d.Report.Warnf("each change of %s stores another %s on every server and on the service's nodes: to avoid that, "+
			"mount an absolute path of a node, or use --directories in-place", short, bytesize.Format(tree.Bytes))
	}
}

// uploadDirectories pushes the planned images, and translates the project with their references.
func (d *deployment) uploadDirectories(ctx context.Context) error {
	if len(d.mounts.uploads) == 0 {
		return nil
	}
	if err := d.createNamespace(ctx); err != nil {
		return err
	}
	for _, u := range d.mounts.uploads {
		short := d.shortPath(u.Path)
		d.Report.Progress(short, "uploading "+bytesize.Format(u.tree.Bytes))
		reference, err := d.mounts.store.Upload(ctx, u.Name, short, u.tree, d.Report.Log())
		if err != nil {
			return fmt.Errorf("upload %s: %w", short, err)
		}
		d.mounts.options.Images[u.Placeholder] = reference
	}
	d.mounts.uploads = nil
	return d.translate()
}

// collectImages removes the images of directories that neither the text planned nor a pod, workload or revision names.
func (c *Client) collectImages(ctx context.Context, s watched.Snapshot, immediately bool, planned string) {
	references := sync.OnceValue(func() string {
		var text strings.Builder
		for _, o := range s {
			text.WriteString(prune.References(o))
		}
		return text.String() + planned
	})
	isUsed := func(reference string) bool { return strings.Contains(references(), reference) }
	err := c.imageStore(ctx, s).Collect(ctx, isUsed, immediately)
	if errors.Is(err, image.ErrDenied) {
		err = fmt.Errorf("%w: %s", err, c.registryAdvice())
	}
	if err != nil {
		c.Report.Warnf("old images of read-only directories were not removed: %v", err)
	}
}
