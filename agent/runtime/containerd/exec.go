package containerd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/containerd/containerd/api/services/tasks/v1"
	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/pkg/cio"
	"github.com/containerd/containerd/v2/pkg/oci"
	"github.com/containerd/errdefs"
	"github.com/containerd/errdefs/pkg/errgrpc"
	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/process/wait"
)

// executor runs commands in containers.
type executor struct {
	connection
	run string // distinguishes this process's commands from those of earlier agents
}

// Exec implements runtime.Containers.
func (x *executor) Exec(ctx context.Context, _, containerID string, command []string, limit time.Duration) ([]byte, int, error) {
	out := &head{left: runtime.MaxOutput}
	code, err := x.command(ctx, containerID, command, runtime.Streams{Stdout: out, Stderr: out}, limit)
	return out.bytes(), code, err
}

// Stream implements runtime.Sessions.
func (x *executor) Stream(ctx context.Context, _, containerID string, command []string, s runtime.Streams) (int, error) {
	return x.command(ctx, containerID, command, s, 0)
}

// command runs a command with a time limit; 0 for none. The command's directory holds its pipes, and lets the
// next agent find and kill it after a crash.
func (x *executor) command(ctx context.Context, containerID string, args []string, s runtime.Streams, limit time.Duration) (code int, err error) {
	ctx = x.context(ctx)
	task, process, err := x.taskOf(ctx, containerID)
	if err != nil {
		return 0, execError(containerID, err)
	}
	process.Args, process.Terminal = args, s.TTY
	if s.TTY {
		// This overrides the container's TERM, as containerd's CRI plugin does.
		if err := oci.WithEnv([]string{"TERM=xterm"})(ctx, nil, nil, &oci.Spec{Process: process}); err != nil {
			return 0, execError(containerID, err)
		}
	}
	id := "exec-" + rand.Text()
	dir := filepath.Join(x.commandsDir(), x.run, containerID+"_"+id)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return 0, err
	}
	defer func() {
		if removeErr := safedir.Remove(dir); err == nil {
			err = removeErr
		}
	}()
	c := &running{streams: s, limit: limit, begun: make(chan struct{})}
	defer c.begin(nil)
	p, err := task.Exec(ctx, id, process, cio.NewCreator(c.opts(dir)...))
	if err != nil {
		return 0, execError(containerID, err)
	}
	code, err = c.finish(ctx, p)
	if err != nil && ctx.Err() == nil && !errors.Is(err, runtime.ErrTimeout) {
		err = fmt.Errorf("failed to start exec %q: %w", id, err) // containerd's message, which kubectl shows
		if !errdefs.IsUnavailable(err) {
			err = &runtime.CommandError{Cause: err}
		}
	}
	if err != nil {
		return 0, execError(containerID, err)
	}
	return code, nil
}

// taskOf returns a container's task and a copy of its process spec.
func (x *executor) taskOf(ctx context.Context, containerID string) (client.Task, *specs.Process, error) {
	ctr, err := x.client.LoadContainer(ctx, containerID)
	if err != nil {
		return nil, nil, err
	}
	task, err := ctr.Task(ctx, nil)
	if err != nil {
		return nil, nil, err
	}
	spec, err := ctr.Spec(ctx)
	if err != nil {
		return nil, nil, err
	}
	process := *spec.Process
	return task, &process, nil
}

func execError(id string, err error) error {
	if errdefs.IsNotFound(err) {
		return fmt.Errorf("exec in container %s: %w", id, runtime.ErrNotFound)
	}
	return fmt.Errorf("failed to exec in container: %w", err)
}

// commandsDir holds a directory for each agent process that may have running commands.
func (x *executor) commandsDir() string { return filepath.Join(x.cfg.StateDir, "commands") }

// KillStaleCommands implements runtime.Sessions.
func (x *executor) KillStaleCommands(ctx context.Context) error {
	ctx = x.context(ctx)
	entries, err := os.ReadDir(x.commandsDir())
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name() == x.run {
			continue
		}
		if err := x.endRun(ctx, filepath.Join(x.commandsDir(), e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// endRun kills the commands of one agent process.
func (x *executor) endRun(ctx context.Context, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		container, id, _ := strings.Cut(e.Name(), "_")
		if err := x.endCommand(ctx, container, id); err != nil {
			return fmt.Errorf("kill command %s: %w", e.Name(), err)
		}
	}
	return safedir.Remove(dir)
}

func (x *executor) endCommand(ctx context.Context, container, id string) error {
	task, _, err := x.taskOf(ctx, container)
	if err != nil {
		return ignoreNotFound(err)
	}
	p, err := task.LoadProcess(ctx, id, nil)
	if err != nil {
		return ignoreNotFound(err)
	}
	known, err := x.client.TaskService().Get(ctx, &tasks.GetRequest{ContainerID: container, ExecID: id})
	if err != nil {
		return ignoreNotFound(errgrpc.ToNative(err))
	}
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	exited, err := p.Wait(ctx)
	if err != nil {
		return ignoreNotFound(err)
	}
	killGroup(known.GetProcess().GetPid())
	if err := p.Kill(ctx, syscall.SIGKILL); err != nil && !errdefs.IsNotFound(err) {
		return err
	}
	if !wait.For(ctx, exited, wait.Forever) {
		return ctx.Err()
	}
	_, err = p.Delete(ctx)
	return ignoreNotFound(err)
}

func ignoreNotFound(err error) error {
	if errdefs.IsNotFound(err) {
		return nil
	}
	return err
}

// killGroup kills a command's process group. runc makes every command the leader of a session, and so of a
// process group.
func killGroup(pid uint32) {
	if pid > 1 {
		_ = unix.Kill(-int(pid), syscall.SIGKILL) // The group may have ended already.
	}
}
