package cni

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/containernetworking/cni/pkg/invoke"
	"github.com/containernetworking/cni/pkg/types"
	"github.com/containernetworking/cni/pkg/version"
)

// waitDelay is how long a plugin's output is read after it exits: its children may keep the pipes open.
const waitDelay = time.Second

// runner executes plugins for libcni, whose default runner has no timeout.
type runner struct {
	version.PluginDecoder
	timeout time.Duration
}

// FindInPath implements invoke.Exec.
func (*runner) FindInPath(plugin string, dirs []string) (string, error) {
	return invoke.FindInPath(plugin, dirs)
}

// ExecPlugin implements invoke.Exec.
func (r *runner) ExecPlugin(ctx context.Context, program string, configuration []byte, environment []string) ([]byte, error) {
	limited, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	var output, stderr bytes.Buffer
	c := exec.CommandContext(limited, program)
	c.Env, c.Stdin, c.Stdout, c.Stderr = environment, bytes.NewReader(configuration), &output, &stderr
	// Kill the plugin if the agent dies, or the next agent's DEL would race with it. The kernel sends
	// Pdeathsig when the parent thread exits, so the thread is locked.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
	c.WaitDelay = waitDelay
	err := c.Run()
	switch {
	case err == nil || (errors.Is(err, exec.ErrWaitDelay) && limited.Err() == nil):
		return output.Bytes(), nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case limited.Err() != nil:
		return nil, fmt.Errorf("%s timed out after %s and was killed", filepath.Base(program), r.timeout)
	}
	err = pluginError(err, output.Bytes(), stderr.String())
	if isGone(environment, err.Error()) {
		return output.Bytes(), nil
	}
	return nil, err
}

// isGone reports whether DEL failed only because there was nothing to delete. Many plugins return an error
// for that, and containerd ignores the same messages. Otherwise the pod could never terminate, and the
// remaining plugins would not run.
func isGone(environment []string, message string) bool {
	value := func(name string) string {
		for _, v := range slices.Backward(environment) { // The last value wins.
			if text, ok := strings.CutPrefix(v, name+"="); ok {
				return text
			}
		}
		return ""
	}
	return value("CNI_COMMAND") == "DEL" &&
		(strings.Contains(message, "not found") || (value("CNI_NETNS") == "" && strings.Contains(message, "no such file or directory")))
}

// pluginError extracts a plugin's error: the JSON object that the specification requires, or else any output.
func pluginError(err error, output []byte, stderr string) error {
	reported := &types.Error{}
	if json.Unmarshal(output, reported) == nil && reported.Msg != "" {
		return reported
	}
	if message := strings.TrimSpace(string(output) + stderr); message != "" {
		return fmt.Errorf("%w: %s", err, message)
	}
	return err
}
