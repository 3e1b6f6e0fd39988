package containerd

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"path/filepath"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/pkg/cio"
	"github.com/containerd/errdefs"

	"github.com/musterhq/muster/agent/logs/console"
	"github.com/musterhq/muster/agent/logs/writer"
	"github.com/musterhq/muster/agent/logs/writer/unpack"
	"github.com/musterhq/muster/agent/runtime"
)

// errStandaloneWriter is not the container's failure. The next attempt uses Config.LogWriter.
var errStandaloneWriter = errors.New("the standalone log writer did not start")

// logWriters chooses the log writer of each task.
type logWriters struct {
	command    []string // Config.LogWriter
	losses     string   // Config.LogLosses
	standalone *unpack.Binary
	state      stateDir
}

// newLoggedTask creates a task with a log writer. A security module may forbid containerd to execute the
// standalone writer although the agent may, so the writer's socket must confirm that it has started.
func (w logWriters) newLoggedTask(ctx context.Context, podUID string, ctr client.Container, c runtime.ContainerConfig) (client.Task, error) {
	dir := w.state.consoleDir(podUID, ctr.ID())
	var standalone string
	// With a terminal, the shim starts the writer after runc, so their failures look alike.
	if !c.TTY {
		standalone = w.standalone.Path()
	}
	task, err := newTask(ctx, ctr, w.taskIO(cmp.Or(standalone, w.command[0]), dir, c))
	if standalone == "" || console.Exists(dir) || ctx.Err() != nil || errdefs.IsUnavailable(err) {
		return task, err
	}
	if err == nil { // containerd 1.6 takes a writer's exit for readiness.
		err = deleteTask(ctx, task)
	}
	err = errors.Join(errStandaloneWriter, err)
	w.standalone.Suspend(err)
	return nil, err
}

// taskIO makes the shim start the log writer and read a terminal's input.
func (w logWriters) taskIO(command, dir string, c runtime.ContainerConfig) cio.Creator {
	arg := writer.Config{Path: c.LogPath, Console: dir, Losses: w.losses}.Arg()
	uri := url.URL{Scheme: "binary", Path: command, RawQuery: url.Values{w.command[1]: {arg}}.Encode()}
	config := cio.Config{Terminal: c.TTY, Stdout: uri.String(), Stderr: uri.String()}
	if c.TTY && c.Stdin {
		config.Stdin = filepath.Join(dir, console.Stdin)
	}
	return func(string) (cio.IO, error) { return shimIO{config}, nil }
}

// shimIO is I/O that the shim handles entirely, outside this process.
type shimIO struct{ config cio.Config }

func (s shimIO) Config() cio.Config { return s.config }
func (shimIO) Cancel()              {}
func (shimIO) Wait()                {}
func (shimIO) Close() error         { return nil }
