//go:build root

package containerd_test

import (
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/testing/poll"
)

// directory is one that a test may mount in: whatever is left there goes with it.
func directory(t *testing.T, elem ...string) string {
	t.Helper()
	dir := filepath.Join(elem...)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := safedir.Remove(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// TestVolumesOfAContainer has one sandbox for all that a container may have mounted.
func TestVolumesOfAContainer(t *testing.T) {
	d := startDaemon(t)
	r := d.runtime(t)
	importBusybox(t, r)
	img, err := r.Image(t.Context(), "busybox")
	if err != nil || !reflect.DeepEqual(img.Volumes, []string{"/etc"}) {
		t.Fatalf("the image's volumes are %v, %v", img.Volumes, err)
	}
	sandbox(t, r, "volumes")
	dir := t.TempDir()
	parent, child, memory := directory(t, dir, "parent"), directory(t, dir, "child"), directory(t, dir, "memory")
	if err := os.WriteFile(filepath.Join(child, "mark"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", directory(t, parent, "below"), "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	own, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		t.Fatal(err)
	}
	shared := []runtime.Mount{{Host: memory, Container: "/dev/shm", Memory: true}}
	for i, step := range []struct {
		what, script, want string
		cfg                runtime.ContainerConfig
	}{
		{"a child that is listed first", "cat /data/below/mark && echo there", "there",
			runtime.ContainerConfig{Mounts: []runtime.Mount{{Host: child, Container: "/data/below"}, {Host: parent, Container: "/data"}}}},
		{"memory", "echo shared >/dev/shm/x; busybox grep -c 'shm.*noexec.*size=65536k' /proc/mounts", "1", runtime.ContainerConfig{Mounts: shared}},
		{"the same memory", "cat /dev/shm/x", "shared", runtime.ContainerConfig{Mounts: shared}},
		{"renewed memory", "busybox ls /dev/shm; busybox grep -c 'shm.*size=1024k' /proc/mounts", "1", runtime.ContainerConfig{Mounts: []runtime.Mount{
			{Host: memory, Container: "/dev/shm", Memory: true, Renew: true, SharedWith: []string{"main"}, Options: "size=1m"},
		}}},
		{"a tmpfs", "touch /etc/x; busybox stat -c %a:%u /etc; busybox grep -c ' /etc tmpfs rw,nosuid,nodev,noexec' /proc/mounts", "750:7\n1",
			runtime.ContainerConfig{Mounts: []runtime.Mount{{Container: "/etc", Options: "mode=750,uid=7"}}}},
		{"a read-only tmpfs with mounts below", "touch /t/x /t/a/b/x 2>/dev/null; busybox find /t -type f | busybox sort", "/t/a/b/x\n/t/mark",
			runtime.ContainerConfig{Mounts: []runtime.Mount{
				{Container: "/t", ReadOnly: true, Options: "ro"}, {Container: "/t/a/b"}, {Host: filepath.Join(child, "mark"), Container: "/t/mark"},
			}}},
		{"what is mounted below a read-only volume", "touch /data/below/x 2>/dev/null || echo refused", "refused",
			runtime.ContainerConfig{Mounts: []runtime.Mount{{Host: parent, Container: "/data", ReadOnly: true, RecursiveReadOnly: runtime.ReadOnlyAlways}}}},
		{"the same where nobody asks for it", "touch /data/below/x && echo written", "written",
			runtime.ContainerConfig{Mounts: []runtime.Mount{{Host: parent, Container: "/data", ReadOnly: true}}}},
		{"a link that differs from process to process", "busybox grep -c containerd.test /agent", "1",
			runtime.ContainerConfig{Mounts: []runtime.Mount{{Host: "/proc/self/cmdline", Container: "/agent"}}}},
		{"a directory that was removed", "busybox ls -d /data", "/data",
			runtime.ContainerConfig{Mounts: []runtime.Mount{{Host: filepath.Join(parent, "gone"), Container: "/data"}}}},
		{"the machine's devices", "busybox grep -c ' /dev/mqueue ' /proc/mounts", strconv.Itoa(strings.Count(string(own), " /dev/mqueue ")),
			runtime.ContainerConfig{Mounts: []runtime.Mount{{Host: "/dev", Container: "/dev"}}}},
	} {
		step.cfg.Attempt, step.cfg.Command = i, []string{"sh", "-c", step.script}
		if got := strings.TrimSpace(output(t, r, "volumes", step.cfg)); got != step.want {
			t.Errorf("%s: got %q, want %q", step.what, got, step.want)
		}
	}
	if err := r.RemoveSandbox(t.Context(), "volumes"); err != nil {
		t.Error(err)
	}
}

func TestMountPropagation(t *testing.T) {
	d := startDaemon(t)
	r := d.runtime(t)
	importBusybox(t, r)
	sandbox(t, r, "propagation")
	host := directory(t, t.TempDir(), "host")
	if err := unix.Mount("tmpfs", host, "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"up", "down"} {
		if err := os.Mkdir(filepath.Join(host, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	start := func(attempt int, propagation, script string) runtime.Container {
		return run(t, r, "propagation", runtime.ContainerConfig{Attempt: attempt, Privileged: true, Command: []string{"sh", "-c", script},
			Mounts: []runtime.Mount{{Host: host, Container: "/host", Propagation: propagation}}})
	}
	img, err := r.Image(t.Context(), "busybox")
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("", host, "", unix.MS_PRIVATE, ""); err != nil {
		t.Fatal(err)
	}
	for propagation, want := range map[string]string{"rshared": "it is not a shared mount", "rslave": "it is not a shared or slave mount"} {
		_, err := r.CreateAndStart(t.Context(), "propagation", runtime.ContainerConfig{Name: "main", Image: img, Command: []string{"serve"}, LogPath: filepath.Join(t.TempDir(), "log"),
			Mounts: []runtime.Mount{{Host: host, Container: "/host", Propagation: propagation}}})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s of a private mount: %v, want %q", propagation, err, want)
		}
	}
	if err := unix.Mount("", host, "", unix.MS_SHARED, ""); err != nil {
		t.Fatal(err)
	}
	waits := "while ! [ -e /host/down/x ]; do sleep 0.1; done; exit 3"
	both := start(1, "rshared", "busybox mount -t tmpfs none /host/up && echo x >/host/up/x; "+waits)
	toContainer := start(2, "rslave", waits)
	none := start(3, "", waits)
	poll.True(t, "the host sees the container's mount", func() bool {
		_, err := os.Stat(filepath.Join(host, "up/x"))
		return err == nil
	})
	if err := unix.Mount("tmpfs", filepath.Join(host, "down"), "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(host, "down/x"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, c := range []runtime.Container{both, toContainer} {
		poll.True(t, "the containers see the host's mount", func() bool { return state(t, r, "propagation", c.ID).ExitCode == 3 })
	}
	if s := state(t, r, "propagation", none.ID); s.State != runtime.Running {
		t.Errorf("a container without propagation sees the host's mounts: %+v", s)
	}
	seen := output(t, r, "propagation", runtime.ContainerConfig{Attempt: 4, Privileged: true, Command: []string{"busybox", "ls", "/sys/fs"},
		Mounts: []runtime.Mount{{Host: host, Container: "/sys/fs", Propagation: "rshared"}}})
	if got := strings.Join(strings.Fields(seen), " "); got != "down up" {
		t.Errorf("the container's own mounts are on the host, too: %s", got)
	}
	if err := r.RemoveSandbox(t.Context(), "propagation"); err != nil {
		t.Error(err)
	}
}
