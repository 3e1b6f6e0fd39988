package uninstall

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/lock"
	"github.com/musterhq/muster/services/apiserver"
)

// Process is a process that uses a member's directory.
type Process struct {
	Pid int
	// Service is the process's systemd unit; empty if it was started manually.
	Service string
}

func (p Process) isManual() bool { return p.Service == "" }

// exitTimeout is how long a process may take to exit after SIGTERM.
const exitTimeout = 30 * time.Second

// terminateProcesses sends SIGTERM to the manually started processes, and waits until they exit.
func (m Machine) terminateProcesses(ctx context.Context) error {
	signaled := map[int]bool{} // A second signal would interrupt a process that is still cleaning up.
	for deadline := time.Now().Add(exitTimeout); ; {
		processes, err := running(ctx, m.Members) // waits a second for each running process
		if err != nil {
			return err
		}
		processes = slices.DeleteFunc(processes, func(p Process) bool { return !p.isManual() })
		if len(processes) == 0 {
			return nil
		}
		if time.Now().After(deadline) || processes[0].Pid == 0 {
			return fmt.Errorf("process %d on %s did not exit: stop it, and run this command again", processes[0].Pid, m.DataDir)
		}
		for _, p := range processes {
			if !signaled[p.Pid] {
				signaled[p.Pid] = true
				_ = unix.Kill(p.Pid, unix.SIGTERM) // it may have exited
			}
		}
	}
}

// locked returns the path that the member's process locks.
func (m Member) locked() string {
	if m.Kind == Server {
		return apiserver.LockPath(m.Dir)
	}
	return m.Dir
}

// running finds the processes of the members.
func running(ctx context.Context, members []Member) ([]Process, error) {
	var out []Process
	for _, m := range members {
		release, err := lock.Take(m.locked())
		var held *lock.HeldError
		switch {
		case err == nil:
			release()
		case errors.As(err, &held):
			out = append(out, Process{Pid: held.Pid, Service: serviceOf(ctx, held.Pid)})
		case !errors.Is(err, fs.ErrNotExist):
			return nil, err
		}
	}
	return out, nil
}

// serviceOf returns the systemd service whose main process is pid, or "".
func serviceOf(ctx context.Context, pid int) string {
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--property=Id,MainPID", "*.service").Output()
	if err != nil || pid == 0 {
		return ""
	}
	for unit := range strings.SplitSeq(string(out), "\n\n") {
		values := map[string]string{}
		for line := range strings.Lines(unit) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			values[key] = value
		}
		if values["MainPID"] == strconv.Itoa(pid) {
			return values["Id"]
		}
	}
	return ""
}

// services lists the units that run the members, and the package's units. An enabled unit would start from
// scratch at the next boot.
func (m Machine) services() []string {
	seen := map[string]bool{}
	var out []string
	add := func(name string) {
		if name != "" && !seen[name] {
			seen[name] = true
			out = append(out, name)
		}
	}
	for _, p := range m.Running {
		add(p.Service)
	}
	if m.DataDir == DefaultDataDir {
		for _, name := range installed("/") {
			add(name)
		}
	}
	return out
}

// units are the package's services.
var units = []string{"muster.service", "muster-server.service", "muster-agent.service", "muster-upgrade.service"}

// installed returns the package's units that exist, or nil if systemd is not running, as in a container.
func installed(root string) []string {
	if _, err := os.Stat(filepath.Join(root, "run/systemd/system")); err != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(units), func(name string) bool {
		return !slices.ContainsFunc([]string{"etc", "usr/lib"}, func(dir string) bool {
			_, err := os.Stat(filepath.Join(root, dir, "systemd/system", name))
			return err == nil
		})
	})
}

// stop stops services, and also disables them unless the data is kept.
func stop(ctx context.Context, services []string, keepData bool) error {
	args := []string{"disable", "--now"}
	if keepData {
		args = []string{"stop"}
	}
	if out, err := exec.CommandContext(ctx, "systemctl", append(args, services...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("stop %s: %w: %s", strings.Join(services, ", "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
