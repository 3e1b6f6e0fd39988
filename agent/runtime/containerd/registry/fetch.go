package registry

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/containerd/v2/pkg/reference"
	"github.com/containerd/errdefs"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/transport/minrate"
)

// maxMetadata bounds manifests, indexes and image configurations, which are read into memory.
const maxMetadata = 8 << 20

// resolver wraps a Resolver with limits on size, time and parallel downloads.
type resolver struct {
	remotes.Resolver
	*pull
}

// Resolve implements remotes.Resolver. It must be called before the other methods.
func (r resolver) Resolve(ctx context.Context, ref string) (string, ocispec.Descriptor, error) {
	spec, err := reference.Parse(ref)
	if err != nil {
		return "", ocispec.Descriptor{}, err
	}
	r.repository = strings.TrimPrefix(spec.Locator, spec.Hostname()+"/")
	r.route = &route{image: ref, logger: r.Logger, down: map[string]error{}}
	if r.route.endpoints, err = r.endpoints(ctx, spec.Hostname()); err != nil {
		return "", ocispec.Descriptor{}, err
	}
	name, desc, err := r.Resolver.Resolve(ctx, ref)
	if err != nil {
		err = r.cause(err)
	}
	return name, desc, err
}

// cause completes containerd's error. A rate limit of the image's own registry replaces the error, which is
// usually a mirror's "not found".
func (p *pull) cause(err error) error {
	if limited := p.route.rateLimit(); limited != nil {
		return limited
	}
	return p.failed.addTo(err)
}

// Fetcher implements remotes.Resolver.
func (r resolver) Fetcher(ctx context.Context, ref string) (remotes.Fetcher, error) {
	next, err := r.Resolver.Fetcher(ctx, ref)
	if err != nil {
		return nil, err
	}
	return fetcher{next, r.pull}, nil
}

type fetcher struct {
	next remotes.Fetcher
	*pull
}

// Fetch implements remotes.Fetcher. A layer may come from a URL in the manifest, fetched by a client without
// a timeout, so the time is bounded here too.
func (f fetcher) Fetch(ctx context.Context, desc ocispec.Descriptor) (io.ReadCloser, error) {
	isManifest := images.IsManifestType(desc.MediaType)
	if isManifest || images.IsIndexType(desc.MediaType) || images.IsConfigType(desc.MediaType) {
		if err := checkMetadata(desc); err != nil {
			return nil, err
		}
	}
	if err := f.downloads.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	release := sync.OnceFunc(func() { f.downloads.Release(1) })
	ctx, cancel := context.WithCancelCause(ctx)
	content, err := f.next.Fetch(ctx, desc)
	if err != nil {
		cancel(nil)
		release()
		return nil, err
	}
	guarded := seekable{minrate.Guard(ctx, cancel, content, "the registry", 2*serverTimeoutFactor*f.Wait, minBytes), content, f.pull, release}
	if isManifest {
		return checkManifest(guarded)
	}
	return guarded, nil
}

func checkMetadata(desc ocispec.Descriptor) error {
	if desc.Size <= maxMetadata {
		return nil
	}
	return fmt.Errorf("%s %s has %d bytes, which exceeds the limit of %d: %w",
		desc.MediaType, desc.Digest, desc.Size, maxMetadata, errdefs.ErrInvalidArgument)
}

// checkManifest checks the size of a manifest's configuration, which containerd reads into memory whatever
// its media type is.
func checkManifest(from io.ReadCloser) (io.ReadCloser, error) {
	defer from.Close()
	content, err := io.ReadAll(io.LimitReader(from, maxMetadata+1))
	if err != nil {
		return nil, err
	}
	var manifest struct{ Config ocispec.Descriptor }
	if err := bounded.UnmarshalJSON(content, &manifest); err != nil {
		return nil, fmt.Errorf("read manifest: %w", err)
	}
	if err := checkMetadata(manifest.Config); err != nil {
		return nil, err
	}
	return inMemory{bytes.NewReader(content)}, nil
}

type inMemory struct{ *bytes.Reader }

// Close implements io.Closer.
func (inMemory) Close() error { return nil }

// seekable lets containerd resume an interrupted download.
type seekable struct {
	io.ReadCloser
	content io.Reader
	pull    *pull
	// release lets another download begin.
	release func()
}

// Close implements io.Closer.
func (s seekable) Close() error {
	defer s.release()
	return s.ReadCloser.Close()
}

// Read implements io.Reader. The first call sends the request.
func (s seekable) Read(p []byte) (int, error) {
	n, err := s.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = s.pull.cause(err)
	}
	return n, err
}

// Seek implements io.Seeker.
func (s seekable) Seek(offset int64, whence int) (int64, error) {
	if seeker, ok := s.content.(io.Seeker); ok {
		return seeker.Seek(offset, whence)
	}
	return 0, errors.ErrUnsupported
}
