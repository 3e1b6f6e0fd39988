//go:build root

package containerd_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestSandboxAsDefaultHandler(t *testing.T) {
	d := startDaemon(t)
	r := d.runtime(t)
	must(t, r.CheckDefaultHandler(t.Context()))
	const config = "[plugins.cri.containerd.default_runtime]\nruntime_type = 'io.containerd.runsc.v1'"
	must(t, os.WriteFile(d.dir+"/config.toml", []byte(config), 0o600))
	if err := r.CheckDefaultHandler(t.Context()); !strings.Contains(fmt.Sprint(err), "change the default runtime in "+d.dir) {
		t.Errorf("got %v", err)
	}
}

func TestHandlerInstalledLater(t *testing.T) {
	d := startDaemon(t)
	r := d.runtime(t)
	importBusybox(t, r)
	_, err := r.EnsureSandbox(t.Context(), runtime.SandboxConfig{PodUID: "p", Handler: "wrapped"})
	if !strings.Contains(fmt.Sprint(err), d.dir+"/config.toml defines no runtime wrapped") {
		t.Errorf("before the installation: %v", err)
	}
	binary, calls := filepath.Join(d.dir, "it's runc"), filepath.Join(d.dir, "calls")
	must(t, os.WriteFile(binary, fmt.Appendf(nil, "#!/bin/sh\necho \" $* \" >>%s\nexec runc \"$@\"\n", calls), 0o700))
	config, err := os.ReadFile(d.dir + "/config.toml")
	must(t, err)
	must(t, os.WriteFile(d.dir+"/config.toml", fmt.Appendf(config, "[plugins.'io.containerd.grpc.v1.cri'.containerd.runtimes.wrapped.options]\nBinaryName = %q\n", binary), 0o600))
	if got := r.Handlers(t.Context()); !slices.Contains(got, runtime.Handler{Name: "wrapped", RecursiveReadOnly: true}) {
		t.Errorf("handlers: %+v", got)
	}
	ensure(t, r, runtime.SandboxConfig{PodUID: "p", Handler: "wrapped"})
	must(t, os.WriteFile(d.dir+"/config.toml", config, 0o600)) // The pod keeps its handler, also in the next agent.
	r = d.runtime(t)
	for attempt, stdin := range []bool{false, true} {
		c := run(t, r, "p", runtime.ContainerConfig{Attempt: attempt, Command: script("[ $0 = false ] && sleep 100; cat"), Args: []string{fmt.Sprint(stdin)}, Stdin: stdin, StdinOnce: stdin})
		_, _, err = r.Exec(t.Context(), "p", c.ID, []string{"exit", "0"}, poll.Limit)
		must(t, err)
		must(t, r.Resize(t.Context(), "p", c.ID, runtime.Resources{MemoryBytes: 64 << 20}, "resized"))
		if spec, err := r.Spec(t.Context(), c.ID); err != nil || *spec.Linux.Resources.Memory.Limit != 64<<20 || state(t, r, "p", c.ID).Requirements != "resized" {
			t.Errorf("the resize was not recorded: %v", err)
		} else if spec.Version != "1.1.0" {
			t.Errorf("the spec has version %s, which Debian 12's crun may reject", spec.Version)
		}
		if stdin {
			var out bytes.Buffer
			if err := r.Attach(t.Context(), "p", c.ID, runtime.Streams{Stdin: strings.NewReader("hello\n"), Stdout: &out}); err != nil || out.String() != "hello\n" {
				t.Errorf("attach: %q, %v", &out, err)
			}
		}
		must(t, r.Stop(t.Context(), "p", c.ID, 0))
		log, _ := os.ReadFile(calls)
		for _, verb := range []string{"create", "start", "exec", "update", "delete"} {
			if !slices.ContainsFunc(strings.Split(string(log), "\n"), func(l string) bool { return strings.Contains(l, " "+verb+" ") && strings.Contains(l, c.ID) }) {
				t.Errorf("stdin %v: the handler was not called for %s", stdin, verb)
			}
		}
	}
}

func TestNewDefaultHandlerAppliesOnlyToNewPods(t *testing.T) {
	d := startDaemon(t)
	r := d.runtime(t)
	importBusybox(t, r)
	sandbox(t, r, "old")
	run(t, r, "old", runtime.ContainerConfig{Command: []string{"serve"}})
	binary := d.dir + "/other"
	must(t, os.WriteFile(binary, []byte("#!/bin/sh\nexec runc \"$@\"\n"), 0o700))
	const config = "[plugins.cri.containerd]\ndefault_runtime_name = 'other'\nruntimes.other.options.BinaryName = %q"
	must(t, os.WriteFile(d.dir+"/config.toml", fmt.Appendf(nil, config, binary), 0o600))
	for uid, want := range map[string]string{"old": "", "new": binary} {
		sandbox(t, r, uid)
		c := run(t, r, uid, runtime.ContainerConfig{Command: []string{"serve"}})
		_, _, err := r.Exec(t.Context(), uid, c.ID, []string{"exit", "0"}, poll.Limit)
		must(t, err)
		got, err := os.ReadFile(filepath.Join(d.dir, "state/io.containerd.runtime.v2.task/muster", c.ID, "runtime"))
		if err != nil || string(got) != want {
			t.Errorf("pod %s has the runtime %q, %v; want %q", uid, got, err, want)
		}
		must(t, r.RemoveSandbox(t.Context(), uid))
	}
}

func TestQoSCgroups(t *testing.T) {
	d := startDaemon(t)
	r := d.runtime(t)
	importBusybox(t, r)
	const parent = "/muster-qos"
	weight := func(path string) (n int) {
		text, err := os.ReadFile("/sys/fs/cgroup/cpu" + parent + path + "/cpu.shares")
		if err != nil {
			text, err = os.ReadFile("/sys/fs/cgroup" + parent + path + "/cpu.weight")
		}
		must(t, err)
		_, err = fmt.Sscan(string(text), &n)
		must(t, err)
		return n
	}
	started := map[string]runtime.Container{}
	for uid, level := range map[string]string{"old": "", "g": "/kubepods", "a": "/kubepods/burstable", "b": "/kubepods/burstable", "e": "/kubepods/besteffort"} {
		ensure(t, r, runtime.SandboxConfig{PodUID: uid, CgroupParent: parent + level, Resources: runtime.Resources{CPUShares: 512}})
		started[uid] = run(t, r, uid, runtime.ContainerConfig{Command: []string{"sleep", "100"}})
	}
	check := func(when string, burstable int) {
		t.Helper()
		least, all := weight("/kubepods/besteffort"), weight("/kubepods")
		if got := weight("/kubepods/burstable"); got != burstable || least > 2 || all != burstable+least+weight("/kubepods/podg") {
			t.Errorf("%s: burstable %d, want %d; besteffort %d; kubepods %d", when, got, burstable, least, all)
		}
	}
	check("at first", 2*weight("/kubepods/burstable/poda"))
	must(t, r.ResizeSandbox(t.Context(), "a", runtime.Resources{CPUShares: 2048}))
	check("after a resize", weight("/kubepods/burstable/poda")+weight("/kubepods/burstable/podb"))
	must(t, r.Stop(t.Context(), "b", started["b"].ID, 0))
	check("after a pod has finished", weight("/kubepods/burstable/poda"))

	// A sandbox of an older version keeps its cgroup when it is recreated.
	must(t, syscall.Unmount(filepath.Join(d.dir, "muster/pods/old/ns/net"), syscall.MNT_DETACH))
	if s := ensure(t, r, runtime.SandboxConfig{PodUID: "old", CgroupParent: parent + "/kubepods"}); s.CgroupPath != parent+"/podold" {
		t.Errorf("the sandbox moved to %s", s.CgroupPath)
	}
	for uid := range started {
		if _, containers, err := r.Usage(t.Context(), uid); err != nil || (uid != "b" && containers[started[uid].ID].Processes == 0) {
			t.Errorf("usage of %s: %v, %v", uid, containers, err)
		}
		must(t, r.RemoveSandbox(t.Context(), uid))
	}
	must(t, containerd.RemoveCgroups(parent))
	for _, pattern := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/*"} {
		if left, _ := filepath.Glob(pattern + parent); len(left) > 0 {
			t.Errorf("cgroups are left: %v", left)
		}
	}
}

func TestDefaultParentFollowsOldPods(t *testing.T) {
	r := startDaemon(t).runtime(t)
	importBusybox(t, r)
	check := func(when, configured, want string) {
		t.Helper()
		if got := containerd.ParentCgroup(configured); got != want {
			t.Errorf("%s: the parent for %s is %s, want %s", when, configured, got, want)
		}
	}
	check("on a new node", "/kubepods", "/kubepods")
	for uid, parent := range map[string]string{"old": "/muster", "new": "/kubepods/burstable"} {
		ensure(t, r, runtime.SandboxConfig{PodUID: uid, CgroupParent: parent})
		run(t, r, uid, runtime.ContainerConfig{Command: []string{"sleep", "100"}})
	}
	check("with an old pod", "/kubepods", "/muster")
	check("with an old pod", "/custom", "/custom")
	must(t, r.RemoveSandbox(t.Context(), "old"))
	check("after the old pod", "/kubepods", "/kubepods")
	must(t, r.RemoveSandbox(t.Context(), "new"))
	must(t, containerd.RemoveCgroups("/kubepods"))
	for _, pattern := range []string{"/sys/fs/cgroup/muster", "/sys/fs/cgroup/*/muster", "/sys/fs/cgroup/kubepods", "/sys/fs/cgroup/*/kubepods"} {
		if left, _ := filepath.Glob(pattern); len(left) > 0 {
			t.Errorf("cgroups are left: %v", left)
		}
	}
}
