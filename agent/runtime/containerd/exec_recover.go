package containerd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/containerd/containerd/api/services/tasks/v1"
	tasktypes "github.com/containerd/containerd/api/types/task"
	"github.com/containerd/containerd/v2/pkg/cio"
	"github.com/containerd/errdefs/pkg/errgrpc"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// RecoverCommands implements runtime.Sessions.
func (x *executor) RecoverCommands(ctx context.Context) error {
	runs, err := os.ReadDir(x.commandsDir())
	if os.IsNotExist(err) {
		return nil
	}
	for _, run := range runs {
		if run.Name() != x.run {
			err = errors.Join(err, x.recoverRun(x.context(ctx), filepath.Join(x.commandsDir(), run.Name())))
		}
	}
	return err
}

// recoverRun recovers the commands of one agent process.
func (x *executor) recoverRun(ctx context.Context, run string) error {
	entries, err := os.ReadDir(run)
	if os.IsNotExist(err) {
		return nil
	}
	for _, e := range entries {
		dir := filepath.Join(run, e.Name())
		if _, isAdopted := x.adopted.Load(dir); isAdopted {
			continue
		}
		if failure := x.recoverCommand(ctx, dir); failure != nil {
			err = errors.Join(err, fmt.Errorf("recover command %s: %w", e.Name(), failure))
		}
	}
	_ = os.Remove(run) // It fails while a command is left.
	return err
}

// recoverCommand adopts a client's command, and kills any other.
func (x *executor) recoverCommand(ctx context.Context, dir string) error {
	container, id, _ := strings.Cut(filepath.Base(dir), "_")
	c, state, err := x.loadCommand(ctx, container, id)
	switch {
	case err != nil:
	case state.GetStatus() == tasktypes.Status_CREATED:
		c.process.IO().Cancel()
		err = c.cleanup(ctx, c.process, nil)
	case strings.HasPrefix(id, streamPrefix):
		x.adopt(c, dir)
		return nil
	default:
		err = c.cleanup(ctx, c.process, c.kill(ctx, state.GetPid()))
	}
	if ignoreNotFound(err) != nil {
		return err
	}
	return safedir.Remove(dir)
}

// loadCommand finds a command, and begins to discard its output.
func (x *executor) loadCommand(ctx context.Context, container, id string) (*running, *tasktypes.Process, error) {
	task, _, err := x.taskOf(ctx, container)
	if err != nil {
		return nil, nil, err
	}
	known, err := x.client.TaskService().Get(ctx, &tasks.GetRequest{ContainerID: container, ExecID: id})
	if err != nil {
		return nil, nil, errgrpc.ToNative(err)
	}
	c := newRunning(runtime.Streams{TTY: known.GetProcess().GetTerminal()})
	p, err := task.LoadProcess(ctx, id, cio.NewAttach(c.opts("")...))
	if err != nil {
		return nil, nil, err
	}
	c.begin(p)
	return c, known.GetProcess(), c.watch(ctx, p)
}

// adopt follows a command whose client was connected to an earlier agent.
func (x *executor) adopt(c *running, dir string) {
	x.adopted.Store(dir, nil)
	gone := make(chan struct{})
	close(gone)
	x.background.start(func(ctx context.Context) {
		defer x.adopted.Delete(dir)
		ctx = x.context(ctx)
		c.closeInput(ctx)
		_, _ = c.follow(ctx, gone) // No client waits for the result.
		if ctx.Err() != nil {
			return
		}
		if err := safedir.Remove(dir); err != nil {
			x.cfg.Logger.Warn("removing the pipes of an exec command failed", "directory", dir, "error", err)
		}
		_ = os.Remove(filepath.Dir(dir)) // It fails while another command is left.
	})
}
