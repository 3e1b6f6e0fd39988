// Package stream implements the server side of Kubernetes' exec, attach and port-forward protocols: SPDY/3.1,
// WebSocket with channels, and SPDY over WebSocket. Its callers connect the streams to a pod.
package stream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"google.golang.org/grpc/status"
	"k8s.io/cri-streaming/pkg/streaming/remotecommand"
	"k8s.io/klog/v2"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/wsstream"
	"k8s.io/utils/exec"
)

// The timeouts are kubelet's defaults.
const (
	idleTimeout     = 4 * time.Hour
	creationTimeout = 30 * time.Second
)

// Streams holds a command's input and outputs. Those that the client did not request are nil.
type Streams struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Resize         <-chan remotecommand.TerminalSize
	// Detach is closed when the client has disconnected and Stdin has been read to its end.
	Detach <-chan struct{}
}

// Command is ready to run in a container.
type Command interface {
	// Run blocks until the command has exited and its output is written. The exit code is 0 for an attach.
	// After s.Detach, Run may return an error instead, as soon as the input is delivered.
	Run(s Streams) (exitCode int, err error)
	// Close disconnects from the command, which keeps running. It may be called before Run.
	Close()
}

// Options are the parameters of an exec or attach request.
type Options struct {
	Stdin, Stdout, Stderr, TTY bool
	// Command is used in error messages. It is empty for an attach.
	Command []string
}

func (o *Options) attach() bool { return len(o.Command) == 0 }

// check rejects the same options as kubelet, with the same message.
func (o *Options) check() error {
	if o.TTY {
		o.Stderr = false
	}
	if !o.Stdin && !o.Stdout && !o.Stderr {
		return errors.New("you must specify at least 1 of stdin, stdout, stderr")
	}
	return nil
}

// quiet turns off the logging of the protocols' libraries, which log every closed
// connection as an error.
func quiet(ctx context.Context) context.Context { return klog.NewContext(ctx, klog.Logger{}) }

// IsUpgrade reports whether the request asks for a protocol upgrade.
func IsUpgrade(r *http.Request) bool { return httpstream.IsUpgradeRequest(r) }

// ServeCommand connects a client to a command, which outlives the client (see session). The context passed to open
// ends the connection to the command, and open's error is reported as kubelet would. The client's connection is
// closed on return.
func ServeCommand(w http.ResponseWriter, r *http.Request, o Options, open func(ctx context.Context) (Command, error)) {
	if err := o.check(); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	r = r.WithContext(quiet(ctx))
	s := newSession(o, open)
	go s.watch(ctx, cancel)
	h := &hijacker{ResponseWriter: w, gone: s.disconnect, channels: wsstream.IsWebSocketRequest(r), lossy: true}
	if wsstream.IsWebSocketRequestWithStreamCloseProtocol(r) {
		serveV5(h, r, o, s.open)
		return
	}
	command, err := s.open(ctx)
	if err != nil {
		http.Error(w, status.Convert(err).Message(), http.StatusInternalServerError)
		return
	}
	defer command.Close()
	want := &remotecommand.Options{Stdin: o.Stdin, Stdout: o.Stdout, Stderr: o.Stderr, TTY: o.TTY}
	run := executor{command, o, h}
	if o.attach() {
		remotecommand.ServeAttach(h, r, run, "", "", "", want, idleTimeout, creationTimeout, remotecommand.SupportedStreamingProtocols)
		return
	}
	remotecommand.ServeExec(h, r, run, "", "", "", nil, want, idleTimeout, creationTimeout, remotecommand.SupportedStreamingProtocols)
}

// executor adapts a Command to the interfaces of the protocols' library.
type executor struct {
	Command
	options Options
	client  *hijacker
}

// ExecInContainer implements remotecommand.Executor.
func (e executor) ExecInContainer(ctx context.Context, _, _, _ string, _ []string, in io.Reader, out, errs io.WriteCloser, _ bool, resize <-chan remotecommand.TerminalSize, _ time.Duration) error {
	return e.run(ctx, in, out, errs, resize)
}

// AttachContainer implements remotecommand.Attacher.
func (e executor) AttachContainer(ctx context.Context, _, _, _ string, in io.Reader, out, errs io.WriteCloser, _ bool, resize <-chan remotecommand.TerminalSize) error {
	return e.run(ctx, in, out, errs, resize)
}

func (e executor) run(ctx context.Context, in io.Reader, out, errs io.WriteCloser, resize <-chan remotecommand.TerminalSize) error {
	s := Streams{Stdin: in, Resize: resize}
	if errs != nil {
		s.Stderr = errs
	}
	if out != nil {
		s.Stdout = out
	}
	if out != nil && e.options.TTY {
		go keepAlive(ctx, e.client.conn, out)
	}
	code, err := e.Run(s)
	if err != nil {
		return errors.New(status.Convert(err).Message())
	}
	if code != 0 {
		return exec.CodeExitError{Err: errors.New(exitText(e.options.Command, code)), Code: code}
	}
	return nil
}

// exitText matches containerd's message to kubelet.
func exitText(args []string, code int) string {
	return fmt.Sprintf("error executing command %v, exit code %d", args, code)
}
