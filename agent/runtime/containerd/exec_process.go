package containerd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/pkg/cio"
	"github.com/containerd/errdefs"
	"github.com/containerd/errdefs/pkg/errgrpc"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/process/wait"
)

// How long to wait for the output of an exited command, which a child process may hold open, and for cleanup.
const (
	drainTimeout   = time.Second
	cleanupTimeout = 10 * time.Second
)

// waitRetry is the delay before a command is awaited again, while containerd is unavailable.
const waitRetry = time.Second

// running is a command and its streams.
type running struct {
	streams runtime.Streams
	once    sync.Once
	begun   chan struct{}  // closed when the process runs, or never will
	process client.Process // nil if it never will
	out     []*output
	// exited delivers the exit status or an error, until stopWatching is called.
	exited       <-chan client.ExitStatus
	stopWatching context.CancelFunc
	// detached is true once the caller has left, and the output is discarded.
	detached atomic.Bool
}

func newRunning(s runtime.Streams) *running { return &running{streams: s, begun: make(chan struct{})} }

func (c *running) begin(p client.Process) {
	c.once.Do(func() {
		c.process = p
		close(c.begun)
	})
}

// opts wires the streams. Standard output and error need a writer each, or one
// of them is lost.
func (c *running) opts(dir string) []cio.Opt {
	writer := func(w io.Writer) io.Writer {
		if w == nil {
			w = io.Discard
		}
		o := &output{w: w, muted: &c.detached}
		c.out = append(c.out, o)
		return o
	}
	var in io.Reader
	if c.streams.Stdin != nil {
		in = &input{c}
	}
	opts := []cio.Opt{cio.WithFIFODir(dir)}
	if c.streams.TTY {
		return append(opts, cio.WithStreams(in, writer(c.streams.Stdout), nil), cio.WithTerminal)
	}
	return append(opts, cio.WithStreams(in, writer(c.streams.Stdout), writer(c.streams.Stderr)))
}

// start starts the process, or deletes it if that fails.
func (c *running) start(ctx context.Context, p client.Process) error {
	err := c.watch(ctx, p) // The status of a command that stops its container is gone with the task.
	if err == nil {
		err = p.Start(ctx)
	}
	if err != nil {
		p.IO().Cancel()
		return c.cleanup(ctx, p, err)
	}
	c.begin(p)
	return nil
}

// finish waits for the process to exit, and deletes it. It kills the process when ctx ends or the limit is reached;
// 0 is no limit.
func (c *running) finish(ctx context.Context, limit time.Duration) (int, error) {
	if limit > 0 {
		var release context.CancelFunc
		ctx, release = context.WithTimeoutCause(ctx, limit, runtime.ErrTimeout)
		defer release()
	}
	code, err := c.awaitExit(ctx)
	if err != nil && ctx.Err() != nil {
		err = cmp.Or(c.kill(ctx, c.process.Pid()), context.Cause(ctx))
	}
	c.drain(ctx)
	return code, c.cleanup(ctx, c.process, err)
}

// follow waits for the process to exit, and deletes it. It hangs up a terminal when gone is closed. When ctx ends, it
// leaves the process to the next agent.
func (c *running) follow(ctx context.Context, gone <-chan struct{}) (int, error) {
	var group sync.WaitGroup
	alive, end := context.WithCancel(ctx)
	if c.streams.TTY {
		group.Go(func() { c.resize(alive) })
		group.Go(func() { c.hangUp(alive, gone) })
	}
	code, err := c.awaitExit(ctx)
	for errdefs.IsUnavailable(err) && wait.Sleep(ctx, waitRetry) {
		c.stopWatching()
		if err = c.watch(ctx, c.process); err == nil {
			code, err = c.awaitExit(ctx)
		}
	}
	end()
	group.Wait()
	if ctx.Err() != nil {
		c.stopWatching()
		c.process.IO().Cancel()
		return 0, ctx.Err()
	}
	c.drain(ctx)
	return code, c.cleanup(ctx, c.process, err)
}

// watch subscribes to the process's exit. The subscription outlasts ctx, for the exit of a killed process.
func (c *running) watch(ctx context.Context, p client.Process) (err error) {
	ctx, c.stopWatching = context.WithCancel(context.WithoutCancel(ctx))
	c.exited, err = p.Wait(ctx)
	return err
}

func (c *running) awaitExit(ctx context.Context) (code int, err error) {
	select {
	case status := <-c.exited:
		return int(status.ExitCode()), errgrpc.ToNative(status.Error())
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// hangUp waits for gone, and then signals the session leader as the kernel does when a terminal closes. The kernel
// signals the foreground process group when the leader exits. The shim closes the terminal at the end of its input,
// but not if there is no input or if input is left unread.
func (c *running) hangUp(ctx context.Context, gone <-chan struct{}) {
	if !wait.For(ctx, gone, wait.Forever) {
		return
	}
	for {
		err := c.process.Kill(ctx, syscall.SIGHUP)
		if !errdefs.IsUnavailable(err) || !wait.Sleep(ctx, waitRetry) {
			break
		}
	}
	_ = c.process.Kill(ctx, syscall.SIGCONT) // The process may have exited.
	c.closeInput(ctx)
}

// closeInput closes the shim's own writer of the input pipe. The input ends once the agent's writer is closed, too.
func (c *running) closeInput(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	_ = c.process.CloseIO(ctx, client.WithStdinCloser) // The process may have just exited.
}

// cleanup deletes the process. It waits for the output first, because deleting closes the pipes.
func (c *running) cleanup(ctx context.Context, p client.Process, err error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	c.stopWatching()
	p.IO().Wait()
	defer p.IO().Cancel() // Delete leaves the pipes open if the container is gone.
	if _, deleteErr := p.Delete(ctx, client.WithProcessKill); deleteErr != nil && !errdefs.IsNotFound(deleteErr) && err == nil {
		return fmt.Errorf("clean up: %w", deleteErr)
	}
	return err
}

// kill kills the process and its group, and waits for the exit.
func (c *running) kill(ctx context.Context, pid uint32) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	defer c.process.IO().Cancel()
	killGroup(pid)
	if err := c.process.Kill(ctx, syscall.SIGKILL); err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("kill: %w", err)
	}
	_, _ = c.awaitExit(ctx) // Deleting the process reports if it is still running.
	return nil
}

// drain waits for the end of the output. It gives up if the output is idle while the reader is not blocked,
// which means that a child process holds it open.
func (c *running) drain(ctx context.Context) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.process.IO().Wait()
	}()
	defer func() { <-done }()
	tick := time.NewTicker(drainTimeout / 10)
	defer tick.Stop()
	quiet := time.Now()
	for {
		select {
		case <-done:
			return
		case <-ctx.Done():
			c.process.IO().Cancel()
			return
		case now := <-tick.C:
			for _, o := range c.out {
				if o.moved() {
					quiet = now
				}
			}
			if now.Sub(quiet) > drainTimeout {
				c.process.IO().Cancel()
				return
			}
		}
	}
}

func (c *running) resize(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case size, ok := <-c.streams.Resize:
			if !ok {
				return
			}
			// A failure, as for a process that has just exited, is harmless.
			_ = c.process.Resize(ctx, uint32(size.Width), uint32(size.Height))
		}
	}
}

// input is a command's standard input, whose end closes the shim's side, too.
type input struct{ *running }

func (i *input) Read(b []byte) (int, error) {
	<-i.begun
	if i.process == nil {
		return 0, io.EOF
	}
	n, err := i.streams.Stdin.Read(b)
	// Closing a terminal's input would hang it up while the client still reads.
	if err != nil && !i.streams.TTY {
		i.closeInput(context.Background())
	}
	return n, err
}

// output forwards a stream and tracks its activity. It never fails, because a pipe without a reader would block the
// command.
type output struct {
	w       io.Writer
	muted   *atomic.Bool
	mu      sync.Mutex
	writing bool
	count   int
	seen    int
}

func (o *output) Write(b []byte) (int, error) {
	o.mark(true)
	defer o.mark(false)
	if !o.muted.Load() {
		_, _ = o.w.Write(b)
	}
	return len(b), nil
}

func (o *output) mark(writing bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.writing = writing
	o.count++
}

// moved reports whether a write is in progress or has happened since the last call.
func (o *output) moved() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	was := o.seen
	o.seen = o.count
	return o.writing || o.count != was
}

// head keeps the beginning of an output.
type head struct {
	mu   sync.Mutex
	left int
	buf  bytes.Buffer
}

func (h *head) bytes() []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	return bytes.Clone(h.buf.Bytes())
}

func (h *head) Write(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := min(len(b), h.left)
	h.left -= n
	h.buf.Write(b[:n])
	return len(b), nil
}
