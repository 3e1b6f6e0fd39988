package registry

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/containerd/v2/pkg/labels"
	"github.com/containerd/errdefs"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/musterhq/muster/internal/model/buildimage"
)

// GuardPrivate returns a handler that runs before containerd fetches each part of an image. containerd skips whatever the
// node already has, so any registry could deliver another namespace's private image by claiming its digest. The handler
// downloads such content anyway, as proof that the registry has it.
func GuardPrivate(store content.InfoProvider, resolver remotes.Resolver, image string) images.HandlerFunc {
	return func(ctx context.Context, desc ocispec.Descriptor) ([]ocispec.Descriptor, error) {
		info, err := store.Info(ctx, desc.Digest)
		if errdefs.IsNotFound(err) {
			return nil, nil
		}
		if err != nil || !isForeign(info, image) {
			return nil, err
		}
		if err := download(ctx, resolver, image, desc); err != nil {
			return nil, fmt.Errorf("fetch %s: %w", desc.Digest, err)
		}
		return nil, nil
	}
}

// isForeign reports whether the node has pulled content only for the private images of other namespaces. containerd labels
// content with its repositories, by registry. Content from an archive has no such label.
func isForeign(info content.Info, image string) (foreign bool) {
	own, _ := buildimage.Owner(image)
	for key, repositories := range info.Labels {
		host, isSource := strings.CutPrefix(key, labels.LabelDistributionSource+".")
		if !isSource {
			continue
		}
		for repository := range strings.SplitSeq(repositories, ",") {
			owner, private := buildimage.Owner(host + "/" + repository)
			if !private || owner == own {
				return false
			}
			foreign = true
		}
	}
	return foreign
}

// download verifies that an image's registry, or the descriptor itself, has the content.
func download(ctx context.Context, resolver remotes.Resolver, image string, desc ocispec.Descriptor) error {
	if len(desc.Data) > 0 && desc.Digest.Algorithm().FromBytes(desc.Data) == desc.Digest {
		return nil
	}
	fetcher, err := resolver.Fetcher(ctx, image)
	if err != nil {
		return err
	}
	body, err := fetcher.Fetch(ctx, desc)
	if err != nil {
		return err
	}
	defer body.Close()
	got, err := desc.Digest.Algorithm().FromReader(io.LimitReader(body, desc.Size))
	if err == nil && got != desc.Digest {
		return fmt.Errorf("the registry has sent content with the digest %s", got)
	}
	return err
}
