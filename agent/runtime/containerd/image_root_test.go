//go:build root

package containerd_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/compression"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/musterhq/muster/agent/runtime"
)

// forPlatform is an image whose configuration names another architecture.
func forPlatform(t *testing.T, image v1.Image, architecture string) v1.Image {
	t.Helper()
	config, err := image.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	config = config.DeepCopy()
	config.Architecture = architecture
	if image, err = mutate.ConfigFile(image, config); err != nil {
		t.Fatal(err)
	}
	return image
}

// withZstd compresses the layers of an image by zstd.
func withZstd(t *testing.T, image v1.Image) v1.Image {
	t.Helper()
	layers, err := image.Layers()
	if err != nil {
		t.Fatal(err)
	}
	out := mutate.MediaType(empty.Image, types.OCIManifestSchema1)
	for _, layer := range layers {
		again, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return layer.Uncompressed() },
			tarball.WithCompression(compression.ZStd), tarball.WithMediaType(types.OCILayerZStd))
		if err != nil {
			t.Fatal(err)
		}
		if out, err = mutate.AppendLayers(out, again); err != nil {
			t.Fatal(err)
		}
	}
	return forPlatform(t, out, "amd64")
}

func index(images map[string]v1.Image) v1.ImageIndex {
	out := v1.ImageIndex(empty.Index)
	for architecture, image := range images {
		out = mutate.AppendManifests(out, mutate.IndexAddendum{
			Add: image, Platform: &v1.Platform{OS: "linux", Architecture: architecture},
		})
	}
	return out
}

// Images come in more forms than the one that `docker build` makes.
func TestFormsOfImages(t *testing.T) {
	own := busyboxImage(t)
	foreign := forPlatform(t, own, "arm64")
	m := mirror(t, "docker.io/library/plain:1")
	push := func(image string, content remote.Taggable) {
		t.Helper()
		ref, err := name.ParseReference(strings.TrimPrefix(m.URL, "http://") + "/docker.io/library/" + image)
		if err != nil {
			t.Fatal(err)
		}
		switch content := content.(type) {
		case v1.Image:
			err = remote.Write(ref, content)
		case v1.ImageIndex:
			err = remote.WriteIndex(ref, content)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	push("list:1", index(map[string]v1.Image{"amd64": own, "arm64": foreign}))
	push("elsewhere:1", index(map[string]v1.Image{"arm64": foreign}))
	push("foreign:1", foreign)
	push("zstd:1", withZstd(t, own))
	d := startDaemon(t)
	r := d.runtime(t, m)
	for _, ref := range []string{"plain:1", "list:1", "zstd:1"} {
		if img, err := r.Pull(t.Context(), ref, nil); err != nil || img.Foreign != "" {
			t.Errorf("%s: %+v, %v", ref, img, err)
		}
	}
	if img, err := r.Pull(t.Context(), "foreign:1", nil); err != nil || img.Foreign != "linux/arm64" {
		t.Errorf("for another platform: %+v, %v", img, err)
	}
	if _, err := r.Pull(t.Context(), "elsewhere:1", nil); err == nil || !strings.Contains(err.Error(), "this node is linux/amd64") {
		t.Errorf("for other platforms only: %v", err)
	}
	// Somebody removes an image by hand.
	if err := r.RemoveImage(t.Context(), "docker.io/library/plain:1"); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Image(t.Context(), "plain:1"); !errors.Is(err, runtime.ErrNotFound) {
		t.Errorf("removed: %v", err)
	}
	if _, err := r.Pull(t.Context(), "plain:1", nil); err != nil {
		t.Errorf("pulled again: %v", err)
	}
}
