package image

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

// ListedImage is a tagged image in the built-in registry.
type ListedImage struct {
	Name   string `json:"name"`
	Digest string `json:"digest"`
	// Size is the stored size of the layers in bytes, or 0 for a multi-platform image.
	Size int64 `json:"size"`
}

// Registry is a client for one server's built-in registry. All servers have the same tags.
type Registry struct {
	host    string
	options []remote.Option
}

// NewRegistry returns a client for the registry at host:port.
func NewRegistry(ctx context.Context, host string, transport http.RoundTripper) Registry {
	return Registry{host: host, options: []remote.Option{remote.WithContext(ctx), remote.WithTransport(transport), remote.WithUserAgent("muster")}}
}

// List returns all tags, sorted by name.
func (r Registry) List(ctx context.Context) ([]ListedImage, error) {
	registry, err := name.NewRegistry(r.host)
	if err != nil {
		return nil, err
	}
	repositories, err := remote.Catalog(ctx, registry, r.options...)
	if err != nil {
		return nil, fmt.Errorf("list images: %w", err)
	}
	images := []ListedImage{}
	for _, path := range repositories {
		repository := registry.Repo(path)
		tags, err := remote.List(repository, r.options...)
		if err != nil {
			return nil, fmt.Errorf("list tags of %s: %w", path, err)
		}
		slices.Sort(tags)
		for _, tag := range tags {
			image, err := r.describe(repository.Tag(tag))
			if isNotFound(err) {
				continue // removed meanwhile
			}
			if err != nil {
				return nil, fmt.Errorf("read %s:%s: %w", path, tag, err)
			}
			image.Name = path + ":" + tag
			images = append(images, image)
		}
	}
	return images, nil
}

func (r Registry) describe(tag name.Tag) (ListedImage, error) {
	found, err := remote.Get(tag, r.options...)
	if err != nil {
		return ListedImage{}, err
	}
	out := ListedImage{Digest: found.Digest.String()}
	if !found.MediaType.IsImage() {
		return out, nil
	}
	manifest, err := v1.ParseManifest(strings.NewReader(string(found.Manifest)))
	if err != nil {
		return ListedImage{}, err
	}
	for _, layer := range manifest.Layers {
		out.Size += layer.Size
	}
	return out, nil
}

// Remove removes a tag. Names are expanded as in Docker: busybox means docker.io/library/busybox:latest.
func (r Registry) Remove(image string) error {
	named, err := name.NewTag(image)
	if err != nil {
		return fmt.Errorf("image %q: %w", image, err)
	}
	registry := named.RegistryStr()
	if registry == name.DefaultRegistry {
		registry = "docker.io"
	}
	full := registry + "/" + named.RepositoryStr()
	tag, err := name.NewTag(r.host + "/" + full + ":" + named.TagStr())
	if err != nil {
		return fmt.Errorf("image %q: %w", image, err)
	}
	err = remote.Delete(tag, r.options...)
	if isNotFound(err) {
		return fmt.Errorf("the built-in registry has no image %s:%s (`muster image list` lists the images)", full, named.TagStr())
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", image, err)
	}
	return nil
}

func isNotFound(err error) bool {
	var failure *transport.Error
	return errors.As(err, &failure) && failure.StatusCode == http.StatusNotFound
}
