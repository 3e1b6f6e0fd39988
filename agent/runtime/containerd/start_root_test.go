//go:build root

package containerd_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/musterhq/muster/agent/runtime"
)

// Another client moves and removes a tag whose image the runtime has cached.
func TestImageCacheFollowsContainerd(t *testing.T) {
	d := startDaemon(t)
	r, other := d.runtime(t), d.runtime(t)
	importBusybox(t, r)
	const tag = "docker.io/library/busybox:latest"
	changed, err := mutate.Config(busyboxImage(t), v1.Config{Cmd: script("echo changed")})
	must(t, err)
	var archive bytes.Buffer
	must(t, tarball.Write(name.MustParseReference(tag), changed, &archive))
	_, err = other.ImportImages(t.Context(), &archive)
	must(t, err)

	sandbox(t, r, "p")
	if got := output(t, r, "p", runtime.ContainerConfig{}); got != "changed\n" {
		t.Errorf("the container printed %q", got)
	}
	must(t, r.RemoveSandbox(t.Context(), "p"))
	must(t, other.RemoveImage(t.Context(), tag))
	if _, err := r.Image(t.Context(), tag); !errors.Is(err, runtime.ErrNotFound) {
		t.Errorf("a removed image: %v", err)
	}
}

func TestStaleSnapshotIsReplaced(t *testing.T) {
	d := startDaemon(t)
	r := d.runtime(t)
	importBusybox(t, r)
	sandbox(t, r, "p")
	cfg := runtime.ContainerConfig{Command: script("echo started")}
	id := run(t, r, "p", cfg).ID
	must(t, r.Remove(t.Context(), "p", id))

	c, err := client.New(d.socket(), client.WithDefaultNamespace("muster"))
	must(t, err)
	defer c.Close()
	_, err = c.SnapshotService("overlayfs").Prepare(t.Context(), id, "", snapshots.WithLabels(map[string]string{"containerd.io/gc.root": "test"}))
	must(t, err)

	if got := output(t, r, "p", cfg); got != "started\n" {
		t.Errorf("the container printed %q", got)
	}
	if left := d.stored(t).leases; left != 0 {
		t.Errorf("%d leases are left", left)
	}
	must(t, r.RemoveSandbox(t.Context(), "p"))
}

func TestPodFollowsContainersThatItsRuntimeDidNotCreateOrRemove(t *testing.T) {
	d := startDaemon(t)
	first, second := d.runtime(t), d.runtime(t)
	importBusybox(t, first)
	sandbox(t, first, "p")
	id := run(t, first, "p", runtime.ContainerConfig{Command: script("true")}).ID
	for _, want := range []int{1, 0} {
		pod, err := second.Pod(t.Context(), "p")
		if err != nil || len(pod.Containers) != want || len(second.Find(id)) != want {
			t.Errorf("want %d containers, got %v and the error %v", want, pod.Containers, err)
		}
		must(t, first.Remove(t.Context(), "p", id))
	}
	must(t, first.RemoveSandbox(t.Context(), "p"))
}
