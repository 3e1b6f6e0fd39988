package image

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rootFS has Debian's /bin, a home directory, and a manifest.json that is not an image's.
func rootFS(t *testing.T) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, h := range []*tar.Header{
		{Typeflag: tar.TypeDir, Name: "./usr/", Mode: 0o755},
		{Typeflag: tar.TypeDir, Name: "./usr/bin/", Mode: 0o755},
		{Typeflag: tar.TypeSymlink, Name: "./bin", Linkname: "usr/bin"},
		{Typeflag: tar.TypeDir, Name: "./home/", Mode: 0o700, Uid: 1000},
		{Typeflag: tar.TypeReg, Name: "./manifest.json"},
	} {
		must(t, w.WriteHeader(h))
	}
	must(t, w.Close())
	return out.Bytes()
}

func baseImage(t *testing.T, architecture string, layer v1.Layer) v1.Image {
	t.Helper()
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: architecture, RootFS: v1.RootFS{Type: "layers"}, Config: v1.Config{
		Entrypoint: []string{"/old"}, Cmd: []string{"old"}, Env: []string{"A=base", "B=base"}, User: "1000", WorkingDir: "/" + architecture,
	}})
	must(t, err)
	image, err = mutate.AppendLayers(image, layer)
	must(t, err)
	return image
}

// bases returns the contents of files that can be given as a base.
func bases(t *testing.T) map[string][]byte {
	t.Helper()
	root := rootFS(t)
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(root)), nil })
	must(t, err)
	first, err := name.NewTag("base:1")
	must(t, err)
	own, foreign := baseImage(t, "amd64", layer), baseImage(t, "arm64", layer)
	docker := func(images map[name.Reference]v1.Image) []byte {
		var out bytes.Buffer
		must(t, tarball.MultiRefWrite(images, &out))
		return out.Bytes()
	}
	oci := func(add mutate.Appendable) []byte {
		dir := t.TempDir()
		_, err := layout.Write(dir, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: add}))
		var out bytes.Buffer
		w := tar.NewWriter(&out)
		must(t, errors.Join(err, w.AddFS(os.DirFS(dir)), w.Close()))
		return out.Bytes()
	}
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, err = w.Write(docker(map[name.Reference]v1.Image{first: own}))
	must(t, errors.Join(err, w.Close()))
	return map[string][]byte{
		"root file system":    root,
		"two names":           docker(map[name.Reference]v1.Image{first: own, first.Tag("2"): own}),
		"no name":             docker(map[name.Reference]v1.Image{first.Digest("sha256:" + strings.Repeat("0", 64)): own}),
		"gzip":                compressed.Bytes(),
		"uncompressed layers": oci(baseImage(t, "amd64", static.NewLayer(root, types.OCIUncompressedLayer))),
		"two platforms":       oci(mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: foreign}, mutate.IndexAddendum{Add: own})),
		"two images":          docker(map[name.Reference]v1.Image{first: own, first.Tag("2"): foreign}),
		"junk":                bytes.Repeat([]byte("junk"), 1000),
	}
}

func TestBase(t *testing.T) {
	rejected := map[string]string{"two images": "save exactly one image", "junk": "not a tar archive"}
	for kind, content := range bases(t) {
		t.Run(kind, func(t *testing.T) {
			dir := t.TempDir()
			base, file, output := filepath.Join(dir, "base"), filepath.Join(dir, "file"), filepath.Join(dir, "app.tar")
			must(t, errors.Join(os.WriteFile(base, content, 0o600), os.WriteFile(file, nil, 0o600)))
			err := Pack(Spec{
				Name: "app:1", Base: base, Files: []string{file + ":/bin/app", file + ":/home/file"},
				Entrypoint: []string{"/bin/app"}, Env: []string{"A=new"}, Platform: v1.Platform{OS: "linux", Architecture: "amd64"},
			}, output)
			if want := rejected[kind]; want != "" {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want %q", err, want)
				}
				return
			}
			must(t, err)
			image, err := tarball.ImageFromPath(output, nil)
			must(t, err)
			must(t, validate.Image(image))
			config, err := image.ConfigFile()
			must(t, err)
			want := v1.Config{Entrypoint: []string{"/bin/app"}, Env: []string{"B=base", "A=new"}, User: "1000", WorkingDir: "/amd64"}
			if kind == "root file system" {
				want = v1.Config{Entrypoint: []string{"/bin/app"}, Env: []string{"A=new"}}
			}
			if !reflect.DeepEqual(config.Config, want) {
				t.Errorf("configuration %+v, want %+v", config.Config, want)
			}
			const files = "usr 755 0, usr/bin 755 0, usr/bin/app 600 0, home 700 1000, home/file 600 0, bin 0 0, manifest.json 0 0"
			if got := listFiles(t, image); got != files {
				t.Errorf("files %s\nwant  %s", got, files)
			}
		})
	}
}

// listFiles lists names, modes and owners, beginning with the top layer.
func listFiles(t *testing.T, image v1.Image) string {
	t.Helper()
	content := mutate.Extract(image)
	defer content.Close()
	var out []string
	for files := tar.NewReader(content); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return strings.Join(out, ", ")
		}
		must(t, err)
		out = append(out, fmt.Sprintf("%s %o %d", h.Name, h.Mode, h.Uid))
	}
}
