//go:build root

package snapshot_test

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/internal/linux/btrfs"
	"github.com/musterhq/muster/internal/linux/cgroup"
	"github.com/musterhq/muster/internal/testing/poll"
)

func run(t testing.TB, command ...string) string {
	t.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", command, err, out)
	}
	return string(out)
}

// mountDisk returns the root of a new file system on a sparse image.
func mountDisk(t testing.TB, kind, size string) string {
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	run(t, "truncate", "-s", size, image)
	run(t, "mkfs."+kind, "-q", image)
	run(t, "mount", "-o", "loop", image, dir)
	t.Cleanup(func() { run(t, "umount", dir) })
	return dir
}

// start runs the pod's script in a new cgroup of each hierarchy that has a freezer, and returns the freezers.
func (r *rig) start(script string, args ...string) (freezers []cgroup.Freezer) {
	all, err := cgroup.Hierarchies()
	r.must(err)
	name := "/snapshot-" + rand.Text()
	for _, h := range all {
		if h.Unified || h.Has("freezer") {
			r.must(os.Mkdir(filepath.Join(h.Path, name), 0o755))
			f, err := h.Freezer(name)
			r.must(err)
			freezers = append(freezers, f)
			script = "echo $$ >" + filepath.Join(h.Path, name, "cgroup.procs") + "; " + script
		}
	}
	pod := exec.Command("sh", append([]string{"-c", script, "pod"}, args...)...)
	r.must(pod.Start())
	r.Cleanup(func() {
		for _, f := range freezers {
			r.must(f.Thaw())
		}
		r.must(cgroup.Kill(name))
		_ = pod.Wait()
		r.must(cgroup.Remove(name))
	})
	own, err := cgroup.FreezerOf(name)
	r.must(err)
	r.pod = &own
	return freezers
}

// startWriter starts a pod that appends a byte to volume a and then to volume b, forever.
func (r *rig) startWriter() []cgroup.Freezer {
	r.write("a", "")
	r.write("b", "")
	freezers := r.start(`while :; do printf x >>"$1/file"; printf x >>"$2/file"; done`, r.local.Path("a"), r.local.Path("b"))
	r.awaitWrite()
	return freezers
}

func (r *rig) awaitWrite() {
	r.Helper()
	before := r.read(r.local.Path("b"))
	r.await("the pod writes", func() bool { return r.read(r.local.Path("b")) != before })
}

func (r *rig) await(what string, done func() bool) {
	r.Helper()
	poll.True(r.TB, what, done)
}

func TestFileSystems(t *testing.T) {
	for kind, method := range map[string]snapshot.Method{"ext4": snapshot.Copy, "xfs": snapshot.Reflink, "btrfs": snapshot.Subvolume} {
		t.Run(kind, func(t *testing.T) {
			disk := mountDisk(t, kind, "320M")
			for name, test := range map[string]func(*rig){"snapshots": testSnapshotsAndClones, "instant": testOneInstant, "changes": testChanges} {
				t.Run(name, func(t *testing.T) {
					r := newRig(t, filepath.Join(disk, name))
					test(r)
					if got := r.Method(); got != method {
						t.Errorf("the method is %v, want %v", got, method)
					}
				})
			}
		})
	}
}

func testOneInstant(r *rig) {
	for _, f := range r.startWriter() {
		r.pod = &f
		begin := time.Now()
		trees, release := r.capture("a", "b")
		if a, b := len(r.read(trees[0].Dir)), len(r.read(trees[1].Dir)); a != b && a != b+1 {
			r.Errorf("with %s, the volumes have %d and %d writes", f.File, a, b)
		}
		if !r.AwaitResume(r.Context(), "pod", begin) || r.AwaitResume(r.Context(), "pod", time.Now()) {
			r.Error("probes do not learn of the pause")
		}
		release()
		r.awaitWrite()
	}
}

func testChanges(r *rig) {
	r.write("a", "one")
	f, err := os.OpenFile(filepath.Join(r.local.Path("a"), "file"), os.O_RDWR, 0)
	r.must(err)
	defer f.Close()
	mapped, err := unix.Mmap(int(f.Fd()), 0, 3, unix.PROT_WRITE, unix.MAP_SHARED)
	r.must(err)
	defer func() { r.must(unix.Munmap(mapped)) }()
	var last unix.Stat_t
	for _, content := range []string{"two", "six"} {
		copy(mapped, content)
		var tree snapshot.Tree
		var stats [2]unix.Stat_t
		capture := func(i int) {
			trees, release := r.capture("a")
			defer release()
			tree = trees[0]
			r.expect(tree.Dir, content)
			r.must(unix.Stat(filepath.Join(tree.Dir, "file"), &stats[i]))
		}
		r.await("the idle volume counts as unchanged", func() bool { capture(0); return r.Unchanged(r.Context(), tree) })
		capture(1)
		if stats[0].Ino != stats[1].Ino || stats[0].Ctim != stats[1].Ctim || stats[0].Ctim == last.Ctim {
			r.Errorf("the ctime was %v before the change, and then %v and %v", last.Ctim, stats[0].Ctim, stats[1].Ctim)
		}
		last = stats[1]
		copy(mapped, "new")
		if r.Unchanged(r.Context(), tree) {
			r.Error("a write through mmap went unnoticed")
		}
	}
}

func TestANestedSubvolumeIsAnError(t *testing.T) {
	r := newRig(t, mountDisk(t, "btrfs", "128M"))
	r.write("a", "x")
	r.must(btrfs.Create(filepath.Join(r.local.Path("a"), "inner")))
	if _, err := r.create("s", "a"); err == nil || !strings.Contains(err.Error(), `"inner"`) {
		t.Errorf("got %v", err)
	}
	r.expectNoCopies()
	r.must(r.local.Delete("a"))
}

func TestAFullDiskIsFreedAgain(t *testing.T) {
	r := newRig(t, mountDisk(t, "ext4", "16M"))
	r.startWriter() // A volume without a pod would need no copy.
	r.write("a", strings.Repeat("x", 8<<20))
	if _, _, err := r.Capture(t.Context(), []string{"a"}); !errors.Is(err, snapshot.ErrNoSpace) {
		t.Errorf("got %v", err)
	}
	r.expectNoCopies()
}

func TestABusyPodIsResumed(t *testing.T) {
	r := newRig(t, t.TempDir(), func(c *snapshot.Config) { c.PauseLimit = 50 * time.Millisecond })
	r.startWriter()
	// The work of the pause blocks, whatever its context says.
	if err := r.Paused(t.Context(), *r.pod, func(context.Context) error { r.awaitWrite(); return nil }); err == nil {
		t.Error("a pause succeeded although the pod ran")
	}
	pod := r.pod
	// With the rig's short Settle, a writer that waits for a CPU would look idle, and need no pause.
	r = newRig(t, filepath.Dir(r.local.Dir), func(c *snapshot.Config) { c.Settle, c.PauseLimit = time.Hour, time.Nanosecond })
	r.pod = pod
	if _, _, err := r.Capture(t.Context(), []string{"a"}); !errors.Is(err, snapshot.ErrTooBusy) {
		t.Errorf("got %v", err)
	}
	r.awaitWrite()
}

// TestAKilledAgentLeavesNoPodFrozen runs itself as the agent.
func TestAKilledAgentLeavesNoPodFrozen(t *testing.T) {
	if args := strings.Split(os.Getenv("KILLED_AGENT"), "\n"); len(args) == 4 {
		limit, _ := strconv.Atoi(args[3])
		r := newRig(t, args[0], func(c *snapshot.Config) { c.PauseLimit = time.Duration(limit) * time.Millisecond })
		r.must(r.Paused(t.Context(), cgroup.Freezer{File: args[1], Thawed: args[2]}, func(context.Context) error {
			return syscall.Kill(os.Getpid(), syscall.SIGKILL)
		}))
	}
	dir := t.TempDir()
	r := newRig(t, dir)
	r.startWriter()
	kill := func(limit string) {
		agent := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		agent.Env = append(os.Environ(), "KILLED_AGENT="+strings.Join([]string{dir, r.pod.File, r.pod.Thawed, limit}, "\n"))
		if err := agent.Run(); err == nil || !strings.Contains(err.Error(), "killed") {
			t.Fatalf("the agent ended with %v", err)
		}
	}
	kill("999")
	r.awaitWrite() // the companion

	r.must(r.pod.Freeze()) // as if the companion had died, too
	r.await("the pod is frozen", func() bool { frozen, _ := r.pod.Frozen(); return frozen })
	newRig(t, dir).awaitWrite()
}
