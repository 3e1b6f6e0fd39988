package containerd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/containerd/containerd/api/types/runc/options"
	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/logs/console"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd/stdin"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/process/wait"
)

// prepareConsole creates the container's attach directory, and returns the shim's options.
func (r *Runtime) prepareConsole(s sandboxRecord, id string, c runtime.ContainerConfig) (*options.Options, error) {
	dir, opts := r.state.consoleDir(s.PodUID, id), shimOptions(s.OCI)
	if err := safedir.Remove(dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if !c.Stdin {
		return opts, nil
	}
	pipe := filepath.Join(dir, console.Stdin)
	if err := unix.Mkfifo(pipe, 0o600); err != nil {
		return nil, fmt.Errorf("create the container's stdin pipe: %w", err)
	}
	if c.TTY {
		return opts, nil
	}
	var err error
	opts.BinaryName, err = stdin.Prepare(dir, r.cfg.LogWriter[0], s.OCI.Command())
	return opts, err
}

// Attach implements runtime.Sessions.
func (r *Runtime) Attach(ctx context.Context, podUID, containerID string, s runtime.Streams) error {
	ctx = r.context(ctx)
	err := r.attach(ctx, podUID, containerID, s)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errdefs.IsNotFound(err), errors.Is(err, syscall.ECONNREFUSED): // The log writer ends with the program.
		return fmt.Errorf("attach to container %s: %w", containerID, runtime.ErrNotFound)
	case err != nil:
		return fmt.Errorf("attach to container %s: %w", containerID, err)
	}
	return nil
}

func (r *Runtime) attach(ctx context.Context, podUID, containerID string, s runtime.Streams) error {
	ctr, err := r.client.LoadContainer(ctx, containerID)
	if err != nil {
		return err
	}
	labels, err := ctr.Labels(ctx)
	if err != nil {
		return err
	}
	task, process, err := r.taskOf(ctx, containerID)
	if err != nil {
		return err
	}
	conn, err := console.Dial(r.state.consoleDir(podUID, containerID))
	if errors.Is(err, os.ErrNotExist) {
		return errors.New("the container was started by a version of Muster without attach support; restart the container")
	}
	if err != nil {
		return err
	}
	var fed chan struct{} // closed at the end of the input; nil without input
	defer func() { r.background.start(func(ctx context.Context) { leaveConsole(ctx, conn, fed) }) }()
	var group sync.WaitGroup
	defer group.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group.Go(func() {
		<-ctx.Done()
		_ = conn.SetReadDeadline(time.Now()) // This unblocks the readers, and leaves the input flowing.
	})
	exited, err := task.Wait(ctx)
	if err != nil {
		return err
	}
	if err := r.release(ctx, task, conn, s); err != nil {
		return err
	}
	group.Go(func() { resizeTask(ctx, task, s.Resize) })
	ended := make(chan struct{})
	output := &tailReader{chunks: make(chan []byte)}
	group.Go(func() { r.reapAfter(ctx, podUID, exited, ended) })
	group.Go(func() { output.fill(ctx, conn, ended) })
	detached := make(chan struct{})
	// These goroutines end when their reader does, which the caller unblocks.
	if s.Stdin != nil && labels[labelStdin] == "" {
		go func() { _, _ = io.Copy(io.Discard, s.Stdin) }()
	}
	if s.Stdin != nil && labels[labelStdin] != "" {
		fed = make(chan struct{})
		go func() {
			defer close(fed)
			if feedConsole(conn, s.Stdin, labels[labelStdin] == stdinOnce && !process.Terminal) {
				close(detached)
			}
		}()
	}
	done := make(chan error, 1)
	group.Go(func() { done <- readConsole(output, s) })
	select {
	case err = <-done:
		return err
	case <-detached:
		return nil
	}
}

// leaveConsole closes conn once the log writer has taken all input. It discards the output until then, because the log
// writer drops a client to which it cannot write, with the client's unread input.
func leaveConsole(ctx context.Context, conn *os.File, fed <-chan struct{}) {
	defer func() { _ = conn.Close() }()
	if fed == nil {
		return
	}
	_ = conn.SetReadDeadline(time.Time{})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // It ends when conn is closed.
		defer cancel()
		_, _ = io.Copy(io.Discard, conn)
	}()
	if wait.For(ctx, fed, wait.Forever) && console.CloseWrite(conn) == nil {
		<-ctx.Done()
	}
}

// reapAfter closes the output of a container that has exited. The shim holds it open until the task is
// deleted. It closes ended at the exit.
func (r *Runtime) reapAfter(ctx context.Context, podUID string, exited <-chan client.ExitStatus, ended chan<- struct{}) {
	if !wait.For(ctx, exited, wait.Forever) {
		return
	}
	close(ended)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout) // Finish even if the client disconnects.
	defer cancel()
	if _, err := r.Pod(ctx, podUID); err != nil && !errors.Is(err, runtime.ErrNotFound) {
		r.cfg.Logger.Warn("reaping the pod's exited containers failed", "pod", podUID, "error", err)
	}
}

// feedConsole forwards input, and reports whether its end detaches the client. With once, the end closes the
// container's stdin instead.
func feedConsole(conn io.Writer, input io.Reader, once bool) (detach bool) {
	buf := make([]byte, 32<<10)
	for {
		n, err := input.Read(buf)
		if n > 0 && console.Write(conn, console.Input, buf[:n]) != nil {
			return false // The program has ended.
		}
		if err != nil && once {
			_ = console.Write(conn, console.InputEnd, nil)
			return false
		}
		if err != nil {
			return true
		}
	}
}

func readConsole(conn io.Reader, s runtime.Streams) error {
	for {
		kind, data, err := console.Read(conn)
		if errors.Is(err, io.EOF) {
			return nil // The program has ended.
		}
		if err != nil {
			return err
		}
		to := s.Stdout
		if kind == console.Errors {
			to = s.Stderr
		}
		if to == nil {
			continue
		}
		if _, err := to.Write(data); err != nil {
			return err
		}
	}
}

func resizeTask(ctx context.Context, task client.Task, sizes <-chan runtime.Size) {
	for {
		select {
		case <-ctx.Done():
			return
		case size, ok := <-sizes:
			if !ok {
				return
			}
			// A failure, as for a process that has just exited, is harmless.
			_ = task.Resize(ctx, uint32(size.Width), uint32(size.Height))
		}
	}
}
