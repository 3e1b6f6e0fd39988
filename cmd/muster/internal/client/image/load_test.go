package image

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

// pack makes a docker archive of one file.
func pack(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	program := filepath.Join(dir, "program")
	if err := os.WriteFile(program, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	spec := Spec{
		Name: "app:v1", Files: []string{program + ":/bin/app"}, Links: []string{"/bin/sh=app"}, Dirs: []string{"/tmp"},
		Entrypoint: []string{"/bin/app"}, Platform: v1.Platform{OS: "linux", Architecture: "amd64"},
	}
	first, second := filepath.Join(dir, "1.tar"), filepath.Join(dir, "2.tar")
	for _, path := range []string{first, second} {
		if err := Pack(spec, path); err != nil {
			t.Fatal(err)
		}
	}
	a, _ := os.ReadFile(first)
	b, _ := os.ReadFile(second)
	if string(a) != string(b) {
		t.Error("the same files make another image")
	}
	return first
}

// writeOCIArchive makes an OCI archive as `docker buildx -o type=oci` does.
func writeOCIArchive(t *testing.T, add func(layout.Path) error) string {
	t.Helper()
	dir := t.TempDir()
	path, err := layout.Write(dir, empty.Index)
	if err != nil {
		t.Fatal(err)
	}
	if err := add(path); err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(filepath.Join(t.TempDir(), "oci.tar"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	archive := tar.NewWriter(f)
	if err := archive.AddFS(os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	return f.Name()
}

func named(reference string) layout.Option {
	return layout.WithAnnotations(map[string]string{"io.containerd.image.name": reference})
}

// An image for several platforms keeps its index, of which the archive may lack a part.
func TestLoadIndex(t *testing.T) {
	index, err := random.Index(1000, 1, 2)
	if err != nil {
		t.Fatal(err)
	}
	manifest, err := index.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	path := writeOCIArchive(t, func(l layout.Path) error { return l.AppendIndex(index, named("registry.example/multi:1")) })
	partly := writeOCIArchive(t, func(l layout.Path) error {
		return errors.Join(l.AppendIndex(index, named("registry.example/multi:1")), l.RemoveBlob(manifest.Manifests[1].Digest))
	})
	images, archive, err := OpenArchive(partly, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	if len(images) != 1 || len(images[0].Variants) != 1 {
		t.Errorf("an archive of one platform's part: %+v", images)
	}
	s, up := target(t, "server1")
	if err := Load(t.Context(), []string{path}, []Target{up}, io.Discard, nil); err != nil {
		t.Fatal(err)
	}
	ref, err := name.ParseReference(s.Listener.Addr().String() + "/registry.example/multi:1")
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := remote.Index(ref, remote.WithTransport(s.Client().Transport))
	if err != nil {
		t.Fatal(err)
	}
	image, err := loaded.Image(manifest.Manifests[0].Digest)
	if err != nil {
		t.Fatal(err)
	}
	if err := validate.Image(image); err != nil {
		t.Error(err)
	}
}

// A layer may be larger than the memory.
func TestPackTakesNoMemory(t *testing.T) {
	const size = 64 << 20
	program := filepath.Join(t.TempDir(), "program")
	if err := os.WriteFile(program, nil, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(program, size); err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	spec := Spec{Name: "app:v1", Files: []string{program + ":/app"}, Platform: v1.Platform{OS: "linux", Architecture: "amd64"}}
	if err := Pack(spec, filepath.Join(t.TempDir(), "image.tar")); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > size/2 {
		t.Errorf("packing %d bytes allocated %d", size, used)
	}
}

func target(t *testing.T, name string) (*httptest.Server, Target) {
	t.Helper()
	s := httptest.NewTLSServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(s.Close)
	return s, Target{Name: name, Client: s.Client(), URL: s.URL}
}

func TestLoad(t *testing.T) {
	oci, err := random.Image(1000, 2)
	if err != nil {
		t.Fatal(err)
	}
	for repository, path := range map[string]string{
		"docker.io/library/app:v1":   pack(t),
		"registry.example/team/x:v2": writeOCIArchive(t, func(l layout.Path) error { return l.AppendImage(oci, named("registry.example/team/x:v2")) }),
	} {
		s, up := target(t, "server1")
		gone, down := target(t, "server2")
		gone.Close()
		var out strings.Builder
		for range 2 { // the second time there is nothing to send
			if err := Load(t.Context(), []string{path}, []Target{up, down}, &out, nil); err != nil {
				t.Fatal(err)
			}
		}
		if !strings.Contains(out.String(), repository+" is on 1 of 2 servers") || !strings.Contains(out.String(), "upload to server2 failed") {
			t.Errorf("said %s", out.String())
		}
		ref, err := name.ParseReference(s.Listener.Addr().String() + "/" + repository)
		if err != nil {
			t.Fatal(err)
		}
		image, err := remote.Image(ref, remote.WithTransport(s.Client().Transport))
		if err != nil {
			t.Fatal(err)
		}
		if err := validate.Image(image); err != nil {
			t.Error(err)
		}
	}
}

func TestLoadRefuses(t *testing.T) {
	gone, down := target(t, "server1")
	gone.Close()
	junk := filepath.Join(t.TempDir(), "junk.tar")
	if err := os.WriteFile(junk, []byte("no archive"), 0o644); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/none.tar": "no such file",
		junk:        "not an OCI or Docker archive",
		pack(t):     "no server accepted the image",
	} {
		if err := Load(t.Context(), []string{path}, []Target{down}, io.Discard, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
}

// Archives are often sent compressed. The temporary file has no name, so even kill -9 leaves nothing.
func TestOpenCompressed(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	content, err := os.ReadFile(pack(t))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "app.tar.gz")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	zip := gzip.NewWriter(file)
	_, err = zip.Write(content)
	if err := errors.Join(err, zip.Close(), file.Close()); err != nil {
		t.Fatal(err)
	}
	images, archive, err := OpenArchive(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(images) != 1 {
		t.Fatalf("%d images", len(images))
	}
	if err := validate.Image(images[0].Variants[0]); err != nil {
		t.Error(err)
	}
	defer archive.Close()
	if left, err := os.ReadDir(os.TempDir()); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}
