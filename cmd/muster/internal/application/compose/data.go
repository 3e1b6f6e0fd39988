package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/dirimage"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// translateWithMounts is the first translation. It decides how each relative path is mounted, and changes nothing.
func (d *deployment) translateWithMounts(ctx context.Context) error {
	d.data.OpenVolume = volumeOpener{Update: d.Update, client: d.client}.open
	previous := data.Place{Node: d.remembered.Node, Directory: d.remembered.InPlace}
	place, err := d.data.ChooseMounts(d.client.imageStore(ctx, d.Before), previous, d.Node)
	if err != nil {
		return err
	}
	d.remembered.InPlace = place.Directory
	if place.Directory != "" {
		d.Node = place.Node
		d.remembered.Node = place.Node
	}
	if err := d.translate(); err != nil {
		return errors.Join(err, d.rejectionsOnAnyNode(ctx))
	}
	if err := d.data.DropOutdatedCopies(ctx); err != nil {
		return err
	}
	if err := d.data.PlanUploads(ctx); err != nil {
		return err
	}
	return errors.Join(d.data.CheckInPlace(ctx), d.standbys.Check(ctx), d.checkRenewal())
}

// describeMounts adds to the output of a dry run.
func (d *deployment) describeMounts(out *report.Changes) {
	d.data.DescribeMounts(out)
	_, claims := d.renewal()
	for _, claim := range claims {
		out.Add("replace", "%s, and move its data to the trash", watched.KeyOf(claim))
	}
	for _, claim := range d.standbys.Changed {
		out.Add("apply", "the standby settings of %s", watched.Key{Kind: update.ClaimKind, Name: claim})
	}
}

// completeMounts follows the reading of the images, whose VOLUMEs can add mount points.
func (d *deployment) completeMounts(ctx context.Context) error {
	if err := d.data.PlanUploads(ctx); err != nil {
		return err
	}
	if err := d.data.UploadDirectories(ctx); err != nil {
		return err
	}
	return d.data.CreateDirectories()
}

// finishMounts follows the start of the services, whose first pods bind the volumes.
func (d *deployment) finishMounts(ctx context.Context) error {
	d.client.collectImages(ctx, d.View.Now(), false, txn.JSON(d.data.MountOptions().Images))
	return d.standbys.Apply(ctx)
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

func (c *Client) registryAdvice() string {
	return fmt.Sprintf("an administrator must allow %s to create pods in namespace %s", cmp.Or(c.Advice.Uploader, "you"), c.Namespace)
}

// collectImages removes the images of directories that neither the text planned nor a pod, workload or revision names.
func (c *Client) collectImages(ctx context.Context, s watched.Snapshot, immediately bool, planned string) {
	references := sync.OnceValue(func() string {
		var text strings.Builder
		for _, o := range s.Objects() {
			text.WriteString(prune.References(o))
		}
		if !immediately {
			text.WriteString(c.revisionImages(s))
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
