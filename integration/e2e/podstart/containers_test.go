//go:build long

package podstart_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/contrib/seccomp"
	"github.com/containerd/containerd/v2/pkg/cio"
	"github.com/containerd/containerd/v2/pkg/oci"

	"github.com/musterhq/muster/integration/framework/harness"
)

// containers starts containers as `ctr run --detach --null-io --seccomp` does: without a network, volumes or a log.
type containers struct{ client *client.Client }

func newContainers(b *testing.B, c *harness.Cluster) containers {
	daemon, err := client.New(filepath.Join(c.Dir, "node1", "containerd", "containerd.sock"), client.WithDefaultNamespace("alone"))
	harness.Must(b, err)
	b.Cleanup(func() { daemon.Close() })
	archive, err := os.Open(filepath.Join(harness.Root(), "build", "images", "whoami.tar"))
	harness.Must(b, err)
	defer archive.Close()
	_, err = daemon.Import(b.Context(), archive)
	harness.Must(b, err)
	img, err := daemon.GetImage(b.Context(), image)
	harness.Must(b, err)
	harness.Must(b, img.Unpack(b.Context(), ""))
	return containers{client: daemon}
}

func (c containers) start(b *testing.B, n int) {
	ctx := b.Context()
	concurrently(b, n, func(name string) error {
		img, err := c.client.GetImage(ctx, image)
		if err != nil {
			return err
		}
		spec := []oci.SpecOpts{oci.WithImageConfig(img)}
		if *withSeccomp {
			spec = append(spec, seccomp.WithDefaultProfile())
		}
		container, err := c.client.NewContainer(ctx, name, client.WithNewSnapshot(name, img), client.WithNewSpec(spec...))
		if err != nil {
			return err
		}
		task, err := container.NewTask(ctx, cio.NullIO)
		if err != nil {
			return err
		}
		return task.Start(ctx)
	})
}

func (c containers) remove(b *testing.B, n int) {
	ctx := b.Context()
	concurrently(b, n, func(name string) error {
		container, err := c.client.LoadContainer(ctx, name)
		if err != nil {
			return err
		}
		task, err := container.Task(ctx, nil)
		if err != nil {
			return err
		}
		if _, err := task.Delete(ctx, client.WithProcessKill); err != nil {
			return err
		}
		return container.Delete(ctx, client.WithSnapshotCleanup)
	})
}
