package dirimage

import (
	"archive/tar"
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/go-digest"

	"github.com/musterhq/muster/cmd/muster/internal/client/image"
)

// maxLayerBytes is well below the registry's limit. A larger file is alone in its layer.
const maxLayerBytes = 8 << 30

// pack returns the tree's image, which suits every architecture. Its layers are not compressed, so the same files and
// salt give the same bytes in every version, and the layers need no temporary file.
func (t *Tree) pack(ctx context.Context, repository, salt string) (image.Untagged, error) {
	packed := image.Untagged{Repository: repository}
	add := func(kind types.MediaType, write func(io.Writer) error) (v1.Descriptor, error) {
		blob, err := newBlob(write)
		packed.Blobs = append(packed.Blobs, blob)
		return v1.Descriptor{MediaType: kind, Digest: blob.Digest, Size: blob.Size}, err
	}
	config := v1.ConfigFile{OS: "linux", RootFS: v1.RootFS{Type: "layers"}}
	manifest := v1.Manifest{SchemaVersion: 2, MediaType: types.OCIManifestSchema1}
	for _, entries := range t.layers() {
		layer, err := add(types.OCIUncompressedLayer, func(to io.Writer) error { return writeLayer(ctx, to, entries, salt) })
		if err != nil {
			return packed, err
		}
		manifest.Layers = append(manifest.Layers, layer)
		config.RootFS.DiffIDs = append(config.RootFS.DiffIDs, layer.Digest)
	}
	var err error
	manifest.Config, err = add(types.OCIConfigJSON, func(to io.Writer) error { return json.NewEncoder(to).Encode(config) })
	if err != nil {
		return packed, err
	}
	packed.Manifest, err = json.Marshal(manifest)
	packed.Digest = digest.FromBytes(packed.Manifest).String()
	return packed, err
}

// layers divides the files. Each layer repeats the earlier directories, which would otherwise lose their modes.
func (t *Tree) layers() (layers [][]entry) {
	var current []entry
	var size int64
	for _, e := range t.entries {
		if size > 0 && size+e.header.Size > maxLayerBytes {
			layers = append(layers, current)
			current = slices.DeleteFunc(slices.Clone(current), func(e entry) bool { return e.header.Typeflag != tar.TypeDir })
			size = 0
		}
		current = append(current, e)
		size += e.header.Size
	}
	return append(layers, current)
}

func writeLayer(ctx context.Context, to io.Writer, entries []entry, salt string) error {
	buffered := bufio.NewWriterSize(to, 256<<10)
	archive := tar.NewWriter(buffered)
	if err := archive.WriteHeader(&tar.Header{Name: "salt-" + salt, Typeflag: tar.TypeReg}); err != nil {
		return err
	}
	for _, e := range entries {
		if err := archive.WriteHeader(&e.header); err != nil {
			return err
		}
		checksum, err := e.copyTo(ctx, archive)
		if err != nil {
			return err
		}
		if checksum != e.checksum {
			return fmt.Errorf("%s has changed while it was read: repeat the command", e.source)
		}
	}
	if err := archive.Close(); err != nil {
		return err
	}
	return buffered.Flush()
}

// newBlob calls write once for the digest, and again whenever the blob is opened.
func newBlob(write func(io.Writer) error) (image.Blob, error) {
	stream := func() io.ReadCloser {
		from, to := io.Pipe()
		go func() { _ = to.CloseWithError(write(to)) }() // Closing the reader ends it.
		return from
	}
	sum, size, err := v1.SHA256(stream())
	return image.Blob{Digest: sum, Size: size, Open: func() (io.ReadCloser, error) { return stream(), nil }}, err
}
