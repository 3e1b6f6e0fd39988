package image_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/runtime/fake"
	"github.com/musterhq/muster/internal/version"
)

func TestBuiltinIsMadeOnceByEachAgent(t *testing.T) {
	store, made := fake.New(), 0
	var failure error
	agent := func() *image.Puller {
		return image.NewPuller(t.Context(), &image.Builtin{Importer: store, Write: func(w io.Writer) error {
			made++
			_, err := io.WriteString(w, version.Image)
			return errors.Join(err, failure)
		}}, records(t, ""))
	}
	ensure := func(p *image.Puller, policy corev1.PullPolicy) error {
		_, err := p.Ensure(t.Context(), "uid", &corev1.Container{Image: version.Image, ImagePullPolicy: policy}, nil, func(_, _, _ string) {})
		return err
	}
	for i, first := range []corev1.PullPolicy{corev1.PullIfNotPresent, corev1.PullNever, corev1.PullAlways} {
		p := agent()
		if err := errors.Join(ensure(p, first), ensure(p, corev1.PullAlways), ensure(p, corev1.PullIfNotPresent)); err != nil || made != i+1 {
			t.Fatalf("%s: made %d times by %d agents: %v", first, made, i+1, err)
		}
	}
	p := agent()
	if err := errors.Join(ensure(p, corev1.PullNever), store.RemoveImage(t.Context(), version.Image), ensure(p, corev1.PullNever)); err != nil || made != 5 || store.Pulls() != 0 {
		t.Errorf("after it was collected: made %d times, %d pulls, %v", made, store.Pulls(), err)
	}
	failure = errors.New("no room")
	if err := ensure(agent(), corev1.PullIfNotPresent); err == nil || !strings.Contains(err.Error(), "no room") {
		t.Errorf("an older agent's image is taken: %v", err)
	}
}

func TestArchiveHasTheBinaryAndTheRoots(t *testing.T) {
	var archive bytes.Buffer
	if err := image.WriteArchive(&archive, os.Args[0], []byte("roots")); err != nil && strings.Contains(err.Error(), "CGO_ENABLED=0") {
		t.Skip("the test binary is not static: run with CGO_ENABLED=0")
	} else if err != nil {
		t.Fatal(err)
	}
	img, err := tarball.Image(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil }, nil)
	if err != nil {
		t.Fatal(err)
	}
	content := mutate.Extract(img)
	defer content.Close()
	got, modes := map[string][]byte{}, map[string]int64{}
	for files := tar.NewReader(content); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil || header.Mode&0o004 == 0 {
			t.Fatalf("%+v, %v", header, err)
		}
		got[header.Name], _ = io.ReadAll(files)
		modes[strings.TrimSuffix(header.Name, "/")] = header.Mode
	}
	if modes["tmp"] != 0o1777 {
		t.Errorf("/tmp has the mode %o, want 1777", modes["tmp"])
	}
	if own, err := os.ReadFile(os.Args[0]); err != nil || !bytes.Equal(got["muster"], own) || string(got["etc/ssl/certs/ca-certificates.crt"]) != "roots" {
		t.Errorf("%d files, %v", len(got), err)
	}
}
