// Package podexec runs a command in a container, with the options of `docker exec`.
package podexec

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/term"
	"k8s.io/apimachinery/pkg/util/httpstream"
	"k8s.io/apimachinery/pkg/util/httpstream/spdy"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/util/exec"
	"k8s.io/klog/v2"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	pingInterval = 5 * time.Second
	// resizeInterval is how often the terminal's size is read. Windows has no signal for a change.
	resizeInterval = 250 * time.Millisecond
)

// ExitStatus is the status of a command that has failed.
type ExitStatus int

// NotFound is the status of shells and of Docker for a missing program.
const NotFound ExitStatus = 127

func (s ExitStatus) Error() string { return "the command exited with status " + strconv.Itoa(int(s)) }

// Streams are a command's input and outputs. In may be nil.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
	// TTY gives the command a terminal. The process's standard input and output must be a terminal.
	TTY bool
}

// Container is a container in a cluster.
type Container struct {
	Access               kubeconfig.Access
	Namespace, Pod, Name string
}

// NotConnectedError means that a session has not begun, so it has consumed no input.
type NotConnectedError struct {
	error
	// Denied is true if the user lacks the permission.
	Denied bool
}

// Run runs a command until it exits. It returns an ExitStatus if the status is not 0.
func (c Container) Run(ctx context.Context, command []string, s Streams) error {
	err := c.stream(ctx, "exec", command, s)
	if exit, ok := errors.AsType[exec.CodeExitError](err); ok {
		return ExitStatus(exit.Code)
	}
	if err != nil && strings.Contains(err.Error(), "executable file not found") {
		_, _ = fmt.Fprintf(s.Err, "muster: the container has no program %q\n", command[0])
		return NotFound
	}
	return err
}

// Attach connects to the container's main process, until the process exits or the connection is lost.
func (c Container) Attach(ctx context.Context, s Streams) error {
	return c.stream(ctx, "attach", nil, s)
}

func (c Container) stream(ctx context.Context, subresource string, command []string, s Streams) error {
	at, err := url.Parse(c.Access.Server)
	if err != nil {
		return err
	}
	at = at.JoinPath("/api/v1/namespaces", c.Namespace, "pods", c.Pod, subresource)
	at.RawQuery = url.Values{
		"container": {c.Name}, "command": command, "stdout": {"true"},
		"stdin": {strconv.FormatBool(s.In != nil)}, "stderr": {strconv.FormatBool(!s.TTY)}, "tty": {strconv.FormatBool(s.TTY)},
	}.Encode()
	session := &session{raw: s.TTY && s.In != nil}
	defer session.restore()
	executor, err := session.connect(ctx, c.Access, at)
	if err != nil {
		return err
	}
	ctx = klog.NewContext(ctx, klog.Logger{}) // client-go logs an error if the command exits before its input ends.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	options := remotecommand.StreamOptions{Stdin: s.In, Stdout: checkedWriter{s.Out, cancel}, Stderr: s.Err}
	if s.TTY {
		options.Tty = true
		options.Stderr = nil
		options.TerminalSizeQueue = &sizes{ctx: ctx}
	}
	err = executor.StreamWithContext(ctx, options)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err == nil && !session.hasResult.Load():
		return errNoStatus
	case err != nil && session.status != http.StatusSwitchingProtocols:
		return NotConnectedError{error: err, Denied: session.status == http.StatusForbidden}
	}
	return err
}

// session is one upgraded connection.
type session struct {
	upgrader *spdy.SpdyRoundTripper
	// status is that of the response to the upgrade, or 0.
	status int
	// hasResult is true once the server has said how the command ended.
	hasResult atomic.Bool
	// raw puts the terminal in raw mode after the upgrade. Until then, Ctrl-C must interrupt the client.
	raw    bool
	before *term.State
}

// NewConnection implements client-go's spdy.Upgrader.
func (s *session) NewConnection(response *http.Response) (httpstream.Connection, error) {
	s.status = response.StatusCode
	conn, err := s.upgrader.NewConnection(response)
	if err != nil {
		return nil, err
	}
	if s.raw {
		s.before, err = term.MakeRaw(int(os.Stdin.Fd()))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("configure the terminal: %w", err), conn.Close())
	}
	return statusConnection{conn, &s.hasResult}, nil
}

func (s *session) restore() {
	if s.before != nil {
		_ = term.Restore(int(os.Stdin.Fd()), s.before) // The terminal may be gone.
	}
}

// connect uses SPDY, because client-go's WebSocket client ignores the dialer of a kubeconfig with a proxy.
func (s *session) connect(ctx context.Context, access kubeconfig.Access, at *url.URL) (remotecommand.Executor, error) {
	config, err := access.RESTConfig(ctx)
	if err != nil {
		return nil, err
	}
	tlsConfig, err := rest.TLSConfigFor(config)
	if err != nil {
		return nil, err
	}
	direct := &http.Transport{TLSClientConfig: tlsConfig, DialContext: config.Dial}
	s.upgrader, err = spdy.NewRoundTripperWithConfig(spdy.RoundTripperConfig{UpgradeTransport: direct, PingPeriod: pingInterval})
	if err != nil {
		return nil, err
	}
	authenticated, err := rest.HTTPWrappersForConfig(config, s.upgrader)
	if err != nil {
		return nil, err
	}
	return remotecommand.NewSPDYExecutorForTransports(authenticated, s, http.MethodPost, at)
}

// sizes reports the changes of the terminal's size.
type sizes struct {
	ctx  context.Context
	last remotecommand.TerminalSize
}

// Next implements remotecommand.TerminalSizeQueue.
func (s *sizes) Next() *remotecommand.TerminalSize {
	for {
		width, height, err := term.GetSize(int(os.Stdout.Fd()))
		if now := (remotecommand.TerminalSize{Width: uint16(width), Height: uint16(height)}); err == nil && now != s.last {
			s.last = now
			return &now
		}
		if !wait.Sleep(s.ctx, resizeInterval) {
			return nil
		}
	}
}
