package dirimage

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestImage(t *testing.T) {
	dir := t.TempDir()
	script := filepath.Join(dir, "run")
	built := time.Unix(1700000000, 0)
	must(0, errors.Join(os.WriteFile(script, []byte("one"), 0o700), os.Chtimes(script, built, built),
		os.Symlink("../etc", filepath.Join(dir, "link")), os.Chmod(dir, 0o755)))
	points := map[string]bool{"new/file": true, "link/below": false, "run": true}
	tree := must(Read(t.Context(), dir, points))
	packed := must(tree.pack(t.Context(), "files", "a"))

	var got []string
	archive := tar.NewReader(must(packed.Blobs[0].Open()))
	for h, err := archive.Next(); err == nil; h, err = archive.Next() {
		got = append(got, fmt.Sprintf("%s %v %s%s", h.Name, h.FileInfo().Mode(), h.Linkname, must(io.ReadAll(archive))))
		if h.Name == "content/run" && (!h.ModTime.Equal(built) || h.Uid != os.Geteuid()) {
			t.Errorf("the script has %+v", h)
		}
	}
	want := []string{"salt-a ---------- ", "content drwxr-xr-x ", "content/link Lrwxrwxrwx ../etc", "content/run -rwx------ one",
		"content/new drwxr-xr-x ", "content/new/file -rwxr-xr-x "}
	if !slices.Equal(got, want) || !slices.Equal(tree.Outside, []string{"link"}) {
		t.Errorf("got %q, outside %q", got, tree.Outside)
	}
	if must(tree.pack(t.Context(), "files", "b")).Digest == packed.Digest {
		t.Error("the digest does not depend on the salt")
	}

	must(0, errors.Join(os.WriteFile(script, []byte("two"), 0o700), os.Chtimes(script, built, built)))
	if must(Read(t.Context(), dir, points)).Digest == tree.Digest {
		t.Error("a change that keeps size and time is missed")
	}
	if _, err := tree.pack(t.Context(), "files", "a"); err == nil {
		t.Error("a file that changed after it was read is packed")
	}
}

func TestLayersRepeatDirectories(t *testing.T) {
	dir := entry{header: tar.Header{Typeflag: tar.TypeDir}}
	file := entry{header: tar.Header{Typeflag: tar.TypeReg, Size: maxLayerBytes / 2}}
	layers := (&Tree{entries: []entry{dir, file, file, file}}).layers()
	if len(layers) != 2 || len(layers[0]) != 3 || len(layers[1]) != 2 || layers[1][0].header.Typeflag != tar.TypeDir {
		t.Errorf("got %+v", layers)
	}
}

type removals struct {
	Registry
	names []string
}

func (r *removals) Remove(_ context.Context, repository, _ string, _ []string) error {
	r.names = append(r.names, filepath.Base(repository))
	return nil
}

func TestCollect(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		registry := &removals{}
		s := &Store{API: sdktest.New(t).Client(t), Namespace: "shop", Project: "shop"}
		s.Connect = func() (Registry, error) { return registry, nil }
		record := func(repository string, size int64) string {
			packed := image.Untagged{Repository: "muster.internal/" + repository, Digest: fmt.Sprintf("sha256:%064d", 0)}
			r := s.newReceipt("dist", "", &Tree{Bytes: size}, packed)
			must(sdk.Create(t.Context(), s.API, r.Secret))
			time.Sleep(time.Second)
			return r.get(keyReference)
		}
		record("shop/files/huge", 2*maxUnusedBytes)
		record("shop/files/small", 1)
		record("other/files/foreign", 1)
		used := record("shop/files/used", 2*maxUnusedBytes)
		collectAfter := func(delay time.Duration, immediately bool, receipts int, want ...string) {
			t.Helper()
			s.Secrets = must(sdk.List[*corev1.Secret](t.Context(), s.API, sdk.ListOptions{})).Items
			for _, secret := range s.Secrets {
				secret.CreationTimestamp.Time = secret.CreationTimestamp.Add(-delay)
				if since, err := time.Parse(time.RFC3339, secret.Annotations[annotationUnused]); err == nil {
					secret.Annotations[annotationUnused] = since.Add(-delay).Format(time.RFC3339)
				}
			}
			must(0, s.Collect(t.Context(), func(reference string) bool { return reference == used }, immediately))
			if !slices.Equal(registry.names, want) {
				t.Errorf("removed %q, want %q", registry.names, want)
			}
			if left := must(sdk.List[*corev1.Secret](t.Context(), s.API, sdk.ListOptions{})).Items; len(left) != receipts {
				t.Errorf("%d receipts remain, want %d", len(left), receipts)
			}
		}
		collectAfter(0, false, 3)
		collectAfter(maxUnusedAge+time.Second, false, 1)
		record("shop/files/left", 1)
		record("other/files/foreign", 1)
		collectAfter(0, true, 1, "left")
	})
}
