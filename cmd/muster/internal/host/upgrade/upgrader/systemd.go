package upgrader

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
)

// commandTimeout limits external commands, which may hang.
const commandTimeout = 30 * time.Second

// systemd controls Muster's services, whatever their unit names.
type systemd struct{ layout layout.Layout }

func (s systemd) services(ctx context.Context) ([]string, error) {
	pids, err := mainProcesses(ctx)
	var out []string
	for service, pid := range pids {
		// Compare paths, because the package manager may have replaced the file.
		program, _ := os.Readlink(programOf(pid))
		moved := program == s.layout.Link()+" (deleted)" // by Prepare
		if (moved || strings.HasPrefix(program, s.layout.Dir()+"/")) && isMember(pid) {
			out = append(out, service)
		}
	}
	slices.Sort(out)
	return out, err
}

// roles are the commands that run a member. Other commands, such as a scheduled backup, are ignored.
var roles = []string{"start", "server", "apiserver", "agent", "scheduler", "controller-manager"}

func isMember(pid int) bool {
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // empty if it has exited
	return slices.ContainsFunc(strings.Split(string(line), "\x00"), func(word string) bool { return slices.Contains(roles, word) })
}

// stopped is false for a service in a crash loop, and if systemd does not respond.
func (systemd) stopped(ctx context.Context, service string) bool {
	out, _ := output(ctx, "systemctl", "show", "--property=ActiveState", service)
	return strings.TrimSpace(out) == "ActiveState=inactive"
}

// restart does not wait, because a version that hangs never reports readiness.
func (systemd) restart(ctx context.Context, service string) error {
	// systemd refuses to start a unit that hit its start limit. If this fails and matters, so does the restart.
	_, _ = output(ctx, "systemctl", "reset-failed", service)
	_, err := output(ctx, "systemctl", "--no-block", "restart", service)
	return err
}

func (systemd) process(ctx context.Context, service, program string) (pid int, runs bool, err error) {
	pids, err := mainProcesses(ctx)
	if _, gone := os.Stat(programOf(pids[service])); err != nil || gone != nil {
		return 0, false, err
	}
	return pids[service], layout.Same(programOf(pids[service]), program), nil
}

func programOf(pid int) string { return fmt.Sprintf("/proc/%d/exe", pid) }

func mainProcesses(ctx context.Context) (map[string]int, error) {
	out, err := output(ctx, "systemctl", "show", "--property=Id,MainPID", "*.service")
	pids := map[string]int{}
	for unit := range strings.SplitSeq(out, "\n\n") {
		values := map[string]string{}
		for line := range strings.Lines(unit) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			values[key] = value
		}
		if pid, _ := strconv.Atoi(values["MainPID"]); pid > 0 {
			pids[values["Id"]] = pid
		}
	}
	return pids, err
}

func output(ctx context.Context, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %.300s", program, strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return string(out), nil
}

// versionOf runs a binary to get its version.
func versionOf(ctx context.Context, program string) (string, error) {
	out, err := output(ctx, program, "version")
	if err != nil {
		return "", fmt.Errorf("the binary does not run on this machine: %w", err)
	}
	if words := strings.Fields(out); len(words) > 1 && words[0] == "muster" {
		return words[1], nil
	}
	return "", fmt.Errorf("%s is not Muster: its version command prints %.100q", program, out)
}
