package containerd

import (
	"context"

	"github.com/containerd/containerd/v2/client"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/musterhq/muster/agent/runtime"
)

// maxParsedImages bounds the cache of parsed images.
const maxParsedImages = 64

// parsedImage has what a container needs from an image's manifest and configuration, which take about twenty
// calls to read. It is shared and must not be changed.
type parsedImage struct {
	// image remembers the digests of its layers.
	image   client.Image
	config  ocispec.ImageConfig
	details runtime.Image
}

// imageVersion identifies one version of containerd's record of an image. Each pull or import creates a new version.
type imageVersion struct {
	name, digest string
	updated      int64
}

// parse reads an image, or finds it in the cache. The caller has just looked up img in containerd, so the cache
// never hides that a tag was moved or removed.
func (s *imageStore) parse(ctx context.Context, img client.Image) (*parsedImage, error) {
	key := imageVersion{img.Name(), img.Target().Digest.String(), img.Metadata().UpdatedAt.UnixNano()}
	if parsed, ok := s.parsed.Get(key); ok {
		return parsed.(*parsedImage), nil
	}
	parsed, err := readImage(ctx, img)
	if err == nil {
		s.parsed.Add(key, parsed)
	}
	return parsed, err
}
