package containerd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/pkg/cio"
	"github.com/containerd/containerd/v2/pkg/oci"
	"github.com/containerd/errdefs"
	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// The prefix of a command's ID tells the next agent whether to kill the command or to adopt it.
const (
	execPrefix   = "exec-"
	streamPrefix = "stream-"
)

// executor runs commands in containers.
type executor struct {
	connection
	run        string // distinguishes this process's commands from those of earlier agents
	background *background
	// adopted has the directories of the commands that were taken over from earlier agents, as keys.
	adopted sync.Map
	entered entered
}

// Exec implements runtime.Containers.
func (x *executor) Exec(ctx context.Context, _, containerID string, command []string, limit time.Duration) ([]byte, int, error) {
	out := &head{left: runtime.MaxOutput}
	c := newRunning(runtime.Streams{Stdout: out, Stderr: out})
	code, err := x.command(ctx, containerID, execPrefix, withCommand(command), c, func(ctx context.Context) (int, error) {
		return c.finish(ctx, limit)
	})
	return out.bytes(), code, err
}

// Stream implements runtime.Sessions.
func (x *executor) Stream(caller context.Context, _, containerID string, command []string, s runtime.Streams) (int, error) {
	return x.stream(caller, containerID, withCommand(command), newRunning(s))
}

// processEdit turns the container's process into that of a command.
type processEdit func(*specs.Process)

func withCommand(args []string) processEdit { return func(p *specs.Process) { p.Args = args } }

func (x *executor) stream(caller context.Context, containerID string, edit processEdit, c *running) (int, error) {
	type result struct {
		code int
		err  error
	}
	done := make(chan result, 1)
	x.background.start(func(ctx context.Context) {
		code, err := x.command(ctx, containerID, streamPrefix, edit, c, func(ctx context.Context) (int, error) {
			return c.follow(ctx, caller.Done())
		})
		done <- result{code, err}
	})
	select {
	case r := <-done:
		return r.code, r.err
	case <-caller.Done():
		c.detached.Store(true)
		return 0, caller.Err()
	}
}

// command starts a command, and then calls await. The command's directory holds its pipes, and lets the next agent
// find the command.
func (x *executor) command(ctx context.Context, containerID, prefix string, edit processEdit, c *running, await func(context.Context) (int, error)) (code int, err error) {
	ctx = x.context(ctx)
	task, process, err := x.taskOf(ctx, containerID)
	if err != nil {
		return 0, execError(containerID, err)
	}
	process.Terminal = c.streams.TTY
	if c.streams.TTY {
		// This overrides the container's TERM, as containerd's CRI plugin does.
		if err := oci.WithEnv([]string{"TERM=xterm"})(ctx, nil, nil, &oci.Spec{Process: process}); err != nil {
			return 0, execError(containerID, err)
		}
	}
	edit(process)
	id := prefix + rand.Text()
	dir := filepath.Join(x.commandsDir(), x.run, containerID+"_"+id)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return 0, err
	}
	defer func() {
		if x.background.stopped() { // The command may still be running.
			return
		}
		if removeErr := safedir.Remove(dir); err == nil {
			err = removeErr
		}
	}()
	defer c.begin(nil)
	p, err := task.Exec(ctx, id, process, cio.NewCreator(c.opts(dir)...))
	if err != nil {
		return 0, execError(containerID, err)
	}
	err = c.start(ctx, p)
	if err == nil {
		code, err = await(ctx)
	}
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
