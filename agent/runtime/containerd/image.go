package containerd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/pkg/archive/compression"
	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/distribution/reference"
	"k8s.io/utils/lru"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd/registry"
)

// imageStore implements runtime.Images.
type imageStore struct {
	connection
	leaser *leaser
	// layers lets one pull at a time download or unpack a layer. The others then find it present.
	layers locks
	// rateLimits has the registries' responses with status 429.
	rateLimits registry.RateLimits
	// parsed caches a *parsedImage by its imageVersion.
	parsed *lru.Cache
}

// Image implements runtime.Images.
func (s *imageStore) Image(ctx context.Context, ref string) (runtime.Image, error) {
	name, err := normalise(ref)
	if err != nil {
		return runtime.Image{}, err
	}
	ctx = s.context(ctx)
	img, err := s.client.GetImage(ctx, name)
	if errdefs.IsNotFound(err) {
		return runtime.Image{}, fmt.Errorf("image %s: %w", name, runtime.ErrNotFound)
	}
	if err != nil {
		return runtime.Image{}, fmt.Errorf("look up image %s: %w", name, err)
	}
	return s.describe(ctx, img)
}

// normalise gives a reference its full name, as Kubernetes does.
func normalise(ref string) (string, error) {
	named, err := reference.ParseDockerRef(ref)
	if err != nil {
		return "", fmt.Errorf("couldn't parse image name %q: %w", ref, err)
	}
	return named.String(), nil
}

func (s *imageStore) describe(ctx context.Context, img client.Image) (runtime.Image, error) {
	parsed, err := s.parse(ctx, img)
	if errdefs.IsNotFound(err) {
		// An image without its content counts as absent.
		return runtime.Image{}, fmt.Errorf("image %s: %w", img.Name(), runtime.ErrNotFound)
	}
	if err != nil {
		return runtime.Image{}, err
	}
	unpacked, err := parsed.image.IsUnpacked(ctx, s.cfg.Snapshotter)
	if err != nil && !errdefs.IsNotFound(err) {
		return runtime.Image{}, fmt.Errorf("inspect image %s: %w", img.Name(), err)
	}
	if !unpacked {
		err := s.unpack(ctx, img)
		if errdefs.IsNotFound(err) {
			// A pull skips the layers that its snapshotter already has, so another snapshotter may lack them.
			return runtime.Image{}, fmt.Errorf("a layer of image %s: %w", img.Name(), runtime.ErrNotFound)
		}
		if err != nil {
			return runtime.Image{}, fmt.Errorf("unpack image %s: %w", img.Name(), err)
		}
	}
	return parsed.details, nil
}

func readImage(ctx context.Context, img client.Image) (*parsedImage, error) {
	config, err := img.Config(ctx)
	if err != nil {
		return nil, fmt.Errorf("inspect image %s: %w", img.Name(), err)
	}
	spec, err := img.Spec(ctx)
	if err != nil {
		return nil, fmt.Errorf("inspect image %s: %w", img.Name(), err)
	}
	// The OCI format has no HEALTHCHECK, so Spec omits it.
	blob, err := content.ReadBlob(ctx, img.ContentStore(), config)
	if err != nil {
		return nil, fmt.Errorf("inspect image %s: %w", img.Name(), err)
	}
	size, err := img.Size(ctx)
	if err != nil {
		return nil, fmt.Errorf("measure image %s: %w", img.Name(), err)
	}
	named, err := reference.ParseNormalizedNamed(img.Name())
	if err != nil {
		return nil, err
	}
	foreign := ""
	if spec.Architecture != "" && !platforms.Default().Match(spec.Platform) {
		foreign = platforms.Format(spec.Platform)
	}
	return &parsedImage{image: img, config: spec.Config, details: runtime.Image{
		Foreign: foreign, Ref: img.Name(), ID: config.Digest.String(),
		RepoDigest: named.Name() + "@" + img.Target().Digest.String(),
		Size:       size, User: spec.Config.User,
		Volumes: slices.Sorted(maps.Keys(spec.Config.Volumes)), Healthcheck: imageHealthcheck(blob),
		Port: lowestTCPPort(spec.Config.ExposedPorts),
	}}, nil
}

// unpack unpacks an imported image. Images with the same base layer take turns.
func (s *imageStore) unpack(ctx context.Context, img client.Image) error {
	layers, err := img.RootFS(ctx)
	if err != nil {
		return err
	}
	if len(layers) > 0 {
		if err := s.layers.Lock(ctx, layers[0].String()); err != nil {
			return err
		}
		defer s.layers.Unlock(layers[0].String())
	}
	return s.leaser.leased(ctx, func(ctx context.Context) error { return img.Unpack(ctx, s.cfg.Snapshotter) })
}

// exactImage finds the image that the caller has checked, even if its tag has moved since. An image
// that was imported, or pulled by an earlier version, has only its tag.
func (s *imageStore) exactImage(ctx context.Context, want runtime.Image) (client.Image, error) {
	img, err := s.client.GetImage(ctx, want.Ref)
	if errdefs.IsNotFound(err) || (err == nil && img.Target().Digest.String() != want.Digest()) {
		return s.client.GetImage(ctx, want.RepoDigest)
	}
	return img, err
}

// AddDigestName implements runtime.Images.
func (s *imageStore) AddDigestName(ctx context.Context, pulled runtime.Image) error {
	ctx = s.context(ctx)
	img, err := s.exactImage(ctx, pulled)
	if err == nil {
		_, err = s.client.ImageService().Create(ctx, images.Image{Name: pulled.RepoDigest, Target: img.Target()})
	}
	if err != nil && !errdefs.IsAlreadyExists(err) {
		return fmt.Errorf("store image %s as %s: %w", pulled.Ref, pulled.RepoDigest, err)
	}
	return nil
}

// LoadedDigest implements runtime.Images.
func (s *imageStore) LoadedDigest(ctx context.Context, ref string) string {
	named, _ := reference.ParseDockerRef(ref)
	tag, ok := named.(reference.NamedTagged)
	if !ok {
		return ""
	}
	return registry.LoadedDigest(ctx, s.mirrors(), tag)
}

// Pull implements runtime.Images.
func (s *imageStore) Pull(ctx context.Context, ref string, auth *runtime.RegistryAuth) (runtime.Image, error) {
	path := s.configPath(ctx)
	settings, unreadable := registry.ReadSettings(path)
	if unreadable != nil {
		s.cfg.Logger.Warn("containerd's registry settings cannot be read; pulling without them", "path", path, "error", unreadable)
	}
	img, err := s.pull(ctx, ref, auth, registry.Config{
		Mirrors: s.mirrors(), Offline: s.cfg.Offline, CertsDir: s.cfg.RegistryConfig, Settings: settings,
		MirrorCredentials: s.cfg.MirrorCredentials, Limits: &s.rateLimits, Logger: s.cfg.Logger,
	})
	if err != nil && unreadable != nil {
		err = fmt.Errorf("%w; containerd's registry settings were ignored: %w", err, unreadable)
	}
	return img, err
}

// PullLoaded implements runtime.Images.
func (s *imageStore) PullLoaded(ctx context.Context, ref string) (runtime.Image, error) {
	own := slices.DeleteFunc(slices.Clone(s.mirrors()), func(m Mirror) bool { return !m.Own() })
	if len(own) == 0 {
		return runtime.Image{}, fmt.Errorf("image %s: %w", ref, runtime.ErrNotFound)
	}
	return s.pull(ctx, ref, nil, registry.Config{Mirrors: own, Offline: true})
}

func (s *imageStore) mirrors() []Mirror {
	if s.cfg.Mirrors == nil {
		return nil
	}
	return s.cfg.Mirrors()
}

func (s *imageStore) pull(ctx context.Context, ref string, auth *runtime.RegistryAuth, from registry.Config) (runtime.Image, error) {
	name, err := normalise(ref)
	if err != nil {
		return runtime.Image{}, err
	}
	ctx = s.context(ctx)
	var img client.Image
	err = s.leaser.leased(ctx, func(ctx context.Context) (err error) {
		resolver := registry.NewResolver(ctx, from, auth)
		img, err = s.client.Pull(ctx, name,
			client.WithResolver(resolver),
			client.WithImageHandler(registry.GuardPrivate(s.client.ContentStore(), resolver, name)),
			client.WithPullUnpack,
			client.WithUnpackOpts([]client.UnpackOpt{client.WithUnpackDuplicationSuppressor(&s.layers)}),
			client.WithPullSnapshotter(s.cfg.Snapshotter),
		)
		return err
	})
	if err != nil {
		return runtime.Image{}, fmt.Errorf("failed to pull and unpack image %q: %w", name, registry.Explain(err, name, s.cfg.RegistryConfig))
	}
	return s.describe(ctx, img)
}

// ImportImages implements runtime.Images.
func (s *imageStore) ImportImages(ctx context.Context, archive io.Reader) ([]runtime.Image, error) {
	ctx = s.context(ctx)
	plain, err := compression.DecompressStream(archive)
	if err != nil {
		return nil, fmt.Errorf("import images: %w", err)
	}
	defer plain.Close()
	var imported []images.Image
	err = s.leaser.leased(ctx, func(ctx context.Context) (err error) {
		imported, err = s.client.Import(ctx, plain, client.WithImageRefTranslator(func(ref string) string {
			if name, err := normalise(ref); err == nil {
				return name
			}
			return ref
		}))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("import images: %w", err)
	}
	var out []runtime.Image
	for _, i := range imported {
		if img, unusable := s.describe(ctx, client.NewImage(s.client, i)); unusable != nil {
			err = errors.Join(err, unusable)
		} else {
			out = append(out, img)
		}
	}
	return out, err
}
