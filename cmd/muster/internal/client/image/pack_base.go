package image

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/pkg/archive/compression"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// base is what an image is built on. Its layers can be read until it is closed.
type base struct {
	layers   []v1.Layer
	config   v1.Config
	platform v1.Platform
	dirs     directories
	close    func() error
}

// openBase reads an image archive or the archive of a root file system; "" is an empty base.
func openBase(file string, platform v1.Platform) (base, error) {
	b := base{platform: platform, close: func() error { return nil }}
	if file == "" {
		return b, nil
	}
	isImage, dirs, err := scanArchive(file)
	if err != nil {
		return b, err
	}
	if !isImage {
		layer, err := tarball.LayerFromFile(file)
		b.layers, b.dirs = []v1.Layer{layer}, dirs
		return b, err
	}
	images, archive, err := OpenArchive(file, nil)
	if err != nil {
		return b, err
	}
	image, err := selectImage(images, platform)
	if err == nil {
		err = b.inherit(image)
	}
	if err != nil {
		return b, errors.Join(err, archive.Close())
	}
	b.close = archive.Close
	return b, nil
}

// scanArchive reports whether a file is an image archive, and lists its directories in case it is not.
func scanArchive(file string) (isImage bool, dirs directories, err error) {
	f, err := os.Open(file)
	if err != nil {
		return false, nil, err
	}
	defer f.Close()
	content, err := compression.DecompressStream(f)
	if err != nil {
		return false, nil, err
	}
	defer content.Close()
	dirs, err = readDirectories(content, func(name string, content io.Reader) {
		var manifest tarball.Manifest // A root file system may have an unrelated manifest.json.
		isImage = isImage || name == "oci-layout" ||
			(name == "manifest.json" && json.NewDecoder(io.LimitReader(content, maxManifest)).Decode(&manifest) == nil && len(manifest) > 0 && manifest[0].Config != "")
	})
	if err != nil {
		return false, nil, fmt.Errorf("not a tar archive (uncompressed, gzip or zstd): %w", err)
	}
	return isImage, dirs, nil
}

// maxManifest bounds what is read of a file named manifest.json, in bytes.
const maxManifest = 8 << 20

// selectImage returns the only image of an archive, or its variant for a platform.
func selectImage(images []Image, platform v1.Platform) (v1.Image, error) {
	var chosen v1.Image
	ids := map[v1.Hash]bool{} // One image may have several names.
	for _, image := range images {
		for _, variant := range image.Variants {
			config, err := variant.ConfigFile()
			if err != nil {
				return nil, err
			}
			if len(image.Variants) > 1 && (config.OS != platform.OS || config.Architecture != platform.Architecture) {
				continue
			}
			id, err := variant.ConfigName()
			if err != nil {
				return nil, err
			}
			chosen, ids[id] = variant, true
			break
		}
	}
	if len(ids) != 1 {
		return nil, fmt.Errorf("the archive has %d images for %s; save exactly one image as the base", len(ids), platform)
	}
	return chosen, nil
}

func (b *base) inherit(image v1.Image) error {
	config, err := image.ConfigFile()
	if err != nil {
		return err
	}
	b.config = config.Config
	if config.Architecture != "" {
		b.platform = v1.Platform{OS: config.OS, Architecture: config.Architecture, Variant: config.Variant}
	}
	if b.layers, err = image.Layers(); err != nil {
		return err
	}
	for i, layer := range b.layers {
		// In a docker archive, either all layers are compressed or none is.
		if kind, _ := layer.MediaType(); kind == types.OCIUncompressedLayer || kind == types.DockerUncompressedLayer {
			if b.layers[i], err = tarball.LayerFromOpener(layer.Uncompressed); err != nil {
				return err
			}
		}
	}
	files := mutate.Extract(image)
	defer files.Close()
	if b.dirs, err = readDirectories(files, func(string, io.Reader) {}); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, files) // Extract reports an error after the end of its archive.
	return err
}

// extend adds the spec's layer and settings. As in a Dockerfile, a new entrypoint drops the base's
// default arguments.
func (b base) extend(s Spec) (v1.Image, error) {
	top, err := s.layer(b.dirs)
	if err != nil {
		return nil, err
	}
	image, err := mutate.AppendLayers(empty.Image, append(b.layers, top)...)
	if err != nil {
		return nil, err
	}
	file, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	file = file.DeepCopy()
	file.OS, file.Architecture, file.Variant = b.platform.OS, b.platform.Architecture, b.platform.Variant
	config := b.config
	if len(s.Entrypoint) > 0 {
		config.Entrypoint, config.Cmd = s.Entrypoint, nil
	}
	if len(s.Command) > 0 {
		config.Cmd = s.Command
	}
	config.User = cmp.Or(s.User, config.User)
	for _, variable := range s.Env {
		key, _, _ := strings.Cut(variable, "=")
		config.Env = append(slices.DeleteFunc(config.Env, func(old string) bool { return strings.HasPrefix(old, key+"=") }), variable)
	}
	file.Config = config
	return mutate.ConfigFile(image, file)
}
