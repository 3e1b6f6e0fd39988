// Package image reads and builds container image archives, and loads, lists and removes images in the cluster's
// built-in registry. It implements `muster image`.
package image

import (
	"fmt"
	"io"
	"math"
	"os"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Image is an image of an archive, with one of its names.
type Image struct {
	// Tag is nil for an image without a name, which is skipped unless it is the only one.
	Tag *name.Tag
	// Variants has one image for each platform that the archive includes.
	Variants []v1.Image
	// Index lists the platforms of a multi-platform image. It is nil for any other image.
	Index *Index
}

// Index is a multi-platform image index in its original encoding.
type Index struct {
	MediaType types.MediaType
	Content   []byte
}

// OpenArchive reads an archive, which may be compressed with gzip or zstd; "-" is standard input. The
// images read their layers from the archive until it is closed. Unless onRead is nil, it is called
// from any goroutine with the size of each read that may take long, and its error ends the read.
func OpenArchive(path string, onRead func(bytes int) error) ([]Image, io.Closer, error) {
	input, err := openInput(path)
	if err != nil {
		return nil, nil, fmt.Errorf("open image archive: %w", err)
	}
	return openArchive(input, path, onRead)
}

// openArchive is OpenArchive for an open file, which it closes.
func openArchive(input *os.File, path string, onRead func(bytes int) error) ([]Image, io.Closer, error) {
	if onRead == nil {
		onRead = func(int) error { return nil }
	}
	file, err := openSeekable(input, onRead)
	if err != nil {
		return nil, nil, fmt.Errorf("open image archive: %w", err)
	}
	images, err := readArchive(io.NewSectionReader(file, 0, math.MaxInt64), onRead)
	if err != nil {
		_ = file.Close()
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return images, file, nil
}

func readArchive(file *io.SectionReader, onRead func(int) error) ([]Image, error) {
	open := func() (io.ReadCloser, error) {
		return observedReader{io.NewSectionReader(file, 0, file.Size()), onRead}, nil
	}
	// A recent `docker save` writes both formats. Its docker manifest has the names.
	if manifest, err := tarball.LoadManifest(open); err == nil && len(manifest) > 0 {
		return dockerImages(open, manifest)
	}
	images, err := ociImages(file)
	if err != nil {
		return nil, fmt.Errorf("not an OCI or Docker archive: %w", err)
	}
	return images, nil
}

func dockerImages(open tarball.Opener, manifest tarball.Manifest) ([]Image, error) {
	if len(manifest) == 1 && len(manifest[0].RepoTags) == 0 {
		image, err := tarball.Image(open, nil)
		return []Image{{Variants: []v1.Image{image}}}, err
	}
	var out []Image
	for _, entry := range manifest {
		var image v1.Image
		for _, repoTag := range entry.RepoTags {
			tag, err := parseTag(repoTag)
			if err != nil {
				return nil, err
			}
			if image == nil { // The tags share the image, so that its digests are computed once.
				if image, err = tarball.Image(open, tag); err != nil {
					return nil, fmt.Errorf("read image %s: %w", repoTag, err)
				}
			}
			out = append(out, Image{Tag: tag, Variants: []v1.Image{image}})
		}
	}
	return out, nil
}

// parseTag parses an image name. As in other container tools, the default registry is Docker Hub.
func parseTag(text string) (*name.Tag, error) {
	tag, err := name.NewTag(text)
	if err != nil {
		return nil, fmt.Errorf("image name %q: %w", text, err)
	}
	return &tag, nil
}
