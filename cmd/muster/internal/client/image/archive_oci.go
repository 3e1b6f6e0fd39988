package image

import (
	"archive/tar"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Annotations that name the images in an OCI archive. containerd's holds a full name; the OCI one may hold only
// a tag.
const (
	containerdName = "io.containerd.image.name"
	ociName        = "org.opencontainers.image.ref.name"
)

// maxDocument is the size limit in bytes of an index, a manifest or a configuration.
const maxDocument = 8 << 20

// ociArchive is a tar archive of an OCI image layout. It is read in place, because layers may not fit in memory
// or in the temporary directory.
type ociArchive struct {
	file  *io.SectionReader
	parts map[string]part
}

// part is the position of a file in the archive.
type part struct{ offset, size int64 }

func ociImages(file *io.SectionReader) ([]Image, error) {
	a := &ociArchive{file: file, parts: make(map[string]part)}
	if err := a.list(); err != nil {
		return nil, err
	}
	return a.images()
}

func (a *ociArchive) list() error {
	for archive := tar.NewReader(a.file); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if header.Typeflag != tar.TypeReg {
			continue
		}
		offset, err := a.file.Seek(0, io.SeekCurrent) // just after the header
		if err != nil {
			return err
		}
		a.parts[path.Clean(header.Name)] = part{offset, header.Size}
	}
}

func (a *ociArchive) open(name string) (*io.SectionReader, error) {
	p, ok := a.parts[name]
	if !ok {
		return nil, fmt.Errorf("%s: %w", name, os.ErrNotExist)
	}
	return io.NewSectionReader(a.file, p.offset, p.size), nil
}

func (a *ociArchive) document(name string) ([]byte, error) {
	content, err := a.open(name)
	if err != nil {
		return nil, err
	}
	if content.Size() > maxDocument {
		return nil, fmt.Errorf("%s has %d bytes, which exceeds the limit of %d", name, content.Size(), maxDocument)
	}
	return io.ReadAll(content)
}

func blobPath(h v1.Hash) string { return path.Join("blobs", h.Algorithm, h.Hex) }

func (a *ociArchive) images() ([]Image, error) {
	content, err := a.document("index.json")
	if err != nil {
		return nil, err
	}
	index, err := v1.ParseIndexManifest(bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	var out []Image
	for _, descriptor := range index.Manifests {
		text := cmp.Or(descriptor.Annotations[containerdName], descriptor.Annotations[ociName])
		var image Image
		if text != "" {
			if image.Tag, err = parseTag(text); err != nil {
				return nil, err
			}
		} else if len(index.Manifests) > 1 {
			continue
		}
		switch {
		case descriptor.MediaType.IsImage():
			image.Variants = make([]v1.Image, 1)
			image.Variants[0], err = a.image(descriptor)
		case descriptor.MediaType.IsIndex():
			image.Index, image.Variants, err = a.variants(descriptor)
		default:
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read image %s: %w", text, err)
		}
		out = append(out, image)
	}
	return out, nil
}

// variants reads an index. An archive may contain only the image for the platform on which it was saved.
func (a *ociArchive) variants(of v1.Descriptor) (*Index, []v1.Image, error) {
	content, err := a.document(blobPath(of.Digest))
	if err != nil {
		return nil, nil, err
	}
	index, err := v1.ParseIndexManifest(bytes.NewReader(content))
	if err != nil {
		return nil, nil, err
	}
	var variants []v1.Image
	for _, descriptor := range index.Manifests {
		image, err := a.image(descriptor)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		variants = append(variants, image)
	}
	if len(variants) == 0 {
		return nil, nil, errors.New("the archive contains none of the images in its index: " +
			"save the image again, for this machine's architecture")
	}
	return &Index{of.MediaType, content}, variants, nil
}

func (a *ociArchive) image(descriptor v1.Descriptor) (v1.Image, error) {
	content, err := a.document(blobPath(descriptor.Digest))
	if err != nil {
		return nil, err
	}
	manifest, err := v1.ParseManifest(bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	for _, part := range append(manifest.Layers, manifest.Config) {
		if _, ok := a.parts[blobPath(part.Digest)]; !ok && len(part.URLs) == 0 {
			return nil, fmt.Errorf("%s: %w", blobPath(part.Digest), os.ErrNotExist)
		}
	}
	return partial.CompressedToImage(&ociImage{a, descriptor.MediaType, content, manifest})
}

// ociImage implements partial.CompressedImageCore.
type ociImage struct {
	archive   *ociArchive
	mediaType types.MediaType
	content   []byte
	manifest  *v1.Manifest
}

func (i *ociImage) MediaType() (types.MediaType, error) { return i.mediaType, nil }
func (i *ociImage) RawManifest() ([]byte, error)        { return i.content, nil }
func (i *ociImage) RawConfigFile() ([]byte, error) {
	return i.archive.document(blobPath(i.manifest.Config.Digest))
}

func (i *ociImage) LayerByDigest(h v1.Hash) (partial.CompressedLayer, error) {
	for _, descriptor := range append(i.manifest.Layers, i.manifest.Config) {
		if descriptor.Digest == h {
			return &ociLayer{i.archive, descriptor}, nil
		}
	}
	return nil, fmt.Errorf("layer %s: %w", h, os.ErrNotExist)
}

// ociLayer implements partial.CompressedLayer.
type ociLayer struct {
	archive    *ociArchive
	descriptor v1.Descriptor
}

func (l *ociLayer) Digest() (v1.Hash, error)            { return l.descriptor.Digest, nil }
func (l *ociLayer) Size() (int64, error)                { return l.descriptor.Size, nil }
func (l *ociLayer) MediaType() (types.MediaType, error) { return l.descriptor.MediaType, nil }
func (l *ociLayer) Compressed() (io.ReadCloser, error) {
	content, err := l.archive.open(blobPath(l.descriptor.Digest))
	if err != nil {
		return nil, err
	}
	return io.NopCloser(content), nil
}
