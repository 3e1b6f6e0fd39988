//go:build root

package containerd_test

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
)

// The eviction of a pod that has filled the disk frees its volumes only after its containers have exited.
func TestContainerExitsOnAFullDisk(t *testing.T) {
	d := startDaemon(t)
	r := d.runtime(t)
	importBusybox(t, r)
	sandbox(t, r, "p")
	id := run(t, r, "p", runtime.ContainerConfig{Command: []string{"ignore-term"}}).ID
	records := filepath.Join(d.dir, "muster", "pods", "p", "containers")
	started, err := os.ReadFile(filepath.Join(records, id+".json"))
	must(t, err)
	must(t, unix.Mount("tmpfs", records, "tmpfs", 0, "nr_blocks=1"))
	must(t, os.WriteFile(filepath.Join(records, id+".json"), started, 0o600))

	if err := r.Stop(t.Context(), "p", id, 0); err != nil {
		t.Errorf("stop on a full disk: %v", err)
	}
	pod, err := r.Pod(t.Context(), "p")
	must(t, unix.Unmount(records, 0))
	must(t, err)
	for _, c := range []runtime.Container{pod.Containers[0], state(t, r, "p", id)} {
		if c.State != runtime.Exited || c.ExitCode != 137 || c.Lost {
			t.Errorf("the container is %+v", c)
		}
	}
	must(t, r.RemoveSandbox(t.Context(), "p"))
}
