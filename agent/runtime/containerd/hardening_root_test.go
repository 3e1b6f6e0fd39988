//go:build root

package containerd_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestHardenedHost(t *testing.T) {
	d := startDaemon(t)
	state := filepath.Join(d.dir, "muster")
	volume, withOptions, subPath := state+"/volume", state+"/options", state+"/subpath"
	bind := func(source, target string) {
		must(t, os.MkdirAll(source, 0o755))
		must(t, os.MkdirAll(target, 0o755))
		must(t, unix.Mount(source, target, "", unix.MS_BIND, ""))
		t.Cleanup(func() { _ = unix.Unmount(target, unix.MNT_DETACH) })
		must(t, unix.Mount("", target, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_NOEXEC|unix.MS_NOSUID, ""))
	}
	bind(state, state)
	bind(volume, withOptions)
	bind(volume, subPath)
	must(t, os.WriteFile(volume+"/ok", []byte("#!/bin/sh\n"), 0o755))
	r := d.runtime(t)
	importBusybox(t, r)
	const limit = 4096
	must(t, unix.Prlimit(d.cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 1024, Max: limit}, nil))
	sandbox(t, r, "p")
	c := run(t, r, "p", runtime.ContainerConfig{Command: script("read x; ulimit -Sn"), Stdin: true, StdinOnce: true, Mounts: []runtime.Mount{
		{Host: volume, Container: "/rw"},
		{Host: volume, Container: "/ro", ReadOnly: true},
		{Host: subPath, SubPathOf: volume, Container: "/sub"},
		{Host: withOptions, Container: "/options"},
	}})
	out, _, err := r.Exec(t.Context(), "p", c.ID, script("for d in rw ro sub options; do /$d/ok 2>&- && echo $d; done; ulimit -Sn"), poll.Limit)
	if want := fmt.Sprintf("rw\nro\nsub\n%d\n", limit); err != nil || string(out) != want {
		t.Errorf("exec: got %q, %v, want %q", out, err, want)
	}
	out, _, err = r.Exec(t.Context(), "p", c.ID, script("grep -cE ' /(rw|ro|sub|options) .*nosuid' /proc/mounts"), poll.Limit)
	if err != nil || string(out) != "4\n" {
		t.Errorf("mounts with nosuid: got %q, %v, want 4", out, err)
	}
	links, _ := filepath.Glob(state + "/pods/p/*/*.console/runtime")
	if target, err := os.Readlink(strings.Join(links, "")); err != nil || filepath.Base(target) != "runc" {
		t.Errorf("the container still depends on %s: %v", target, err)
	}
	var attached bytes.Buffer
	err = r.Attach(t.Context(), "p", c.ID, runtime.Streams{Stdin: strings.NewReader("\n"), Stdout: &attached})
	if err != nil || attached.String() != fmt.Sprintln(limit) {
		t.Errorf("attach: got %q, %v", &attached, err)
	}
	must(t, r.RemoveSandbox(t.Context(), "p"))
}
