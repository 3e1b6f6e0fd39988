package containerd

import (
	"context"
	"fmt"
	"strconv"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/leases"
	"github.com/containerd/errdefs"
	"github.com/distribution/reference"

	"github.com/musterhq/muster/agent/runtime"
)

// Images implements runtime.Images. It reads only manifests, and unpacks nothing.
func (s *imageStore) Images(ctx context.Context) ([]runtime.Image, error) {
	ctx = s.context(ctx)
	list, err := s.client.ImageService().List(ctx)
	if err != nil {
		return nil, fmt.Errorf("list images: %w", err)
	}
	out := make([]runtime.Image, 0, len(list))
	for _, i := range list {
		repository := i.Name
		if named, err := reference.ParseNormalizedNamed(i.Name); err == nil {
			repository = named.Name()
		}
		size, _ := client.NewImage(s.client, i).Size(ctx) // An incomplete image is listed too, so that it can be removed.
		out = append(out, runtime.Image{Ref: i.Name, RepoDigest: repository + "@" + i.Target.Digest.String(), Size: size})
	}
	return out, nil
}

// RemoveImage implements runtime.Images. It returns when containerd has removed
// the content that nothing refers to any more.
func (s *imageStore) RemoveImage(ctx context.Context, ref string) error {
	err := s.client.ImageService().Delete(s.context(ctx), ref, images.SynchronousDelete())
	if err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("remove image %s: %w", ref, err)
	}
	return nil
}

// ImageDisk implements runtime.Images. It measures the snapshotter's filesystem, where images take the most
// space, or the content store's if the snapshotter does not report a directory.
func (s *imageStore) ImageDisk(ctx context.Context) (runtime.Disk, error) {
	for _, filter := range []string{"type==io.containerd.snapshotter.v1,id==" + strconv.Quote(s.cfg.Snapshotter), "type==io.containerd.content.v1"} {
		plugins, err := s.client.IntrospectionService().Plugins(s.context(ctx), filter)
		if err != nil {
			return runtime.Disk{}, fmt.Errorf("query containerd for snapshotter %s: %w", s.cfg.Snapshotter, err)
		}
		for _, p := range plugins.Plugins {
			if root := p.Exports["root"]; root != "" {
				return runtime.DiskOf(root)
			}
		}
	}
	return runtime.Disk{}, fmt.Errorf("containerd does not report the root directory of snapshotter %s", s.cfg.Snapshotter)
}

// ImageDetails lists the names of the complete images, with all their fields. It unpacks nothing.
func (s *imageStore) ImageDetails(ctx context.Context) ([]runtime.Image, error) {
	ctx = s.context(ctx)
	list, err := s.client.ImageService().List(ctx)
	if err != nil {
		return nil, fmt.Errorf("list images: %w", err)
	}
	var out []runtime.Image
	for _, i := range list {
		if parsed, err := readImage(ctx, client.NewImage(s.client, i)); err == nil {
			out = append(out, parsed.details)
		}
	}
	return out, ctx.Err()
}

// purge removes all images, and what only pulls and removed containers referred to.
func (s *imageStore) purge(ctx context.Context) error {
	list, err := s.client.ImageService().List(ctx)
	if err != nil {
		return fmt.Errorf("list images: %w", err)
	}
	for _, image := range list {
		if err := s.client.ImageService().Delete(ctx, image.Name); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("remove image %s: %w", image.Name, err)
		}
	}
	if err := s.removeViews(ctx); err != nil {
		return err
	}
	held, err := s.client.LeasesService().List(ctx)
	if err != nil {
		return fmt.Errorf("list leases: %w", err)
	}
	// containerd collects garbage synchronously only on the deletion of an image or a lease.
	last, err := s.client.LeasesService().Create(ctx, leases.WithRandomID())
	if err != nil {
		return fmt.Errorf("garbage-collect image content: %w", err)
	}
	for _, lease := range append(held, last) {
		if err := s.client.LeasesService().Delete(ctx, lease, leases.SynchronousDelete); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("garbage-collect image content: %w", err)
		}
	}
	return nil
}
