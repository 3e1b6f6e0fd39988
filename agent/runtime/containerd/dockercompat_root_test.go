//go:build root

package containerd_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestDockerOptionsApplyToExec(t *testing.T) {
	r := startDaemon(t).runtime(t)
	importBusybox(t, r)
	sandbox(t, r, "docker")
	check := &runtime.Healthcheck{Command: []string{strings.Repeat("x", 8<<10)}, Interval: time.Second}
	c := run(t, r, "docker", runtime.ContainerConfig{
		Command: []string{"serve"}, Healthcheck: check, User: &runtime.User{Name: "web", GroupNames: []string{"7"}, NonRoot: true},
		// Not nofile, which runc 1.1 sets in a race with the Go runtime (https://github.com/opencontainers/runc/issues/4195).
		Ulimits: map[string]dockercompat.Ulimit{"core": {Soft: 100 * 512, Hard: 200 * 512}, "memlock": {Soft: -1, Hard: -1}},
	})
	if got := state(t, r, "docker", c.ID).Healthcheck; !reflect.DeepEqual(got, check) {
		t.Errorf("the runtime returns the health check %.20v", got)
	}
	script := "echo $(id -u) $(id -G) $HOME $(ulimit -Sc) $(ulimit -Hc)" // in blocks of 512 bytes
	out, _, err := r.Exec(t.Context(), "docker", c.ID, []string{"sh", "-c", script}, time.Minute)
	if want := "1000 1001 7 2000 / 100 200\n"; string(out) != want {
		t.Errorf("got %q, %v, want %q", out, err, want)
	}
	_, _, err = r.Exec(t.Context(), "docker", c.ID, []string{"missing"}, time.Minute)
	if _, ok := errors.AsType[*runtime.CommandError](err); !ok {
		t.Errorf("a missing program: %v", err)
	}
	if err := r.RemoveSandbox(t.Context(), "docker"); err != nil {
		t.Error(err)
	}
}

// Docker's default timeout is longer than the 10 seconds that the runtime allows for killing a command.
func TestLongTimeLimitIsATimeout(t *testing.T) {
	r := startDaemon(t).runtime(t)
	importBusybox(t, r)
	sandbox(t, r, "slow")
	c := run(t, r, "slow", runtime.ContainerConfig{Command: []string{"serve"}})
	if _, _, err := r.Exec(t.Context(), "slow", c.ID, []string{"sleep", "100"}, 10*time.Second); !errors.Is(err, runtime.ErrTimeout) {
		t.Errorf("got %v", err)
	}
	if err := r.RemoveSandbox(t.Context(), "slow"); err != nil {
		t.Error(err)
	}
}

func TestDeviceRules(t *testing.T) {
	r := startDaemon(t).runtime(t)
	importBusybox(t, r)
	ensure(t, r, runtime.SandboxConfig{PodUID: "rules"})
	rule, err := dockercompat.ParseDeviceRule("c 10:* rm")
	must(t, err)
	const probe = `busybox mknod /dev/fuse c 10 229; true </dev/fuse && echo read; (true >/dev/fuse) 2>/dev/null && echo write`
	cfg := runtime.ContainerConfig{DeviceRules: []dockercompat.DeviceRule{rule}, Command: script(probe)}
	if got := output(t, r, "rules", cfg); got != "read\n" {
		t.Errorf("got %q", got)
	}
}

func TestKeptFilesOutliveTheirFirstInstance(t *testing.T) {
	r := startDaemon(t).runtime(t)
	importBusybox(t, r)
	ensure(t, r, runtime.SandboxConfig{PodUID: "kept"})
	for attempt, want := range []string{"x\n", "x\nx\n", "x\nx\nx\n", "x\n"} {
		cfg := runtime.ContainerConfig{Attempt: attempt, KeepFiles: attempt < 3, Command: script("echo x >>/runs; busybox cat /runs")}
		if got := output(t, r, "kept", cfg); got != want {
			t.Errorf("attempt %d printed %q, want %q", attempt, got, want)
		}
		pod, err := r.Pod(t.Context(), "kept")
		must(t, err)
		for _, c := range pod.Containers {
			if c.Attempt < attempt {
				must(t, r.Remove(t.Context(), "kept", c.ID))
			}
		}
	}
}
