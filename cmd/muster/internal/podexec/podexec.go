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
	"time"

	"golang.org/x/term"
	"k8s.io/apimachinery/pkg/util/httpstream/spdy"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/util/exec"

	"github.com/musterhq/muster/cmd/muster/internal/identity/kubeconfig"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	pingInterval = 5 * time.Second
	// resizeInterval is how often the terminal's size is read. Windows has no signal for a change.
	resizeInterval = 250 * time.Millisecond
)

// ExitStatus is the status of a command that has failed.
type ExitStatus int

// notFound is the status of shells and of Docker for a missing program.
const notFound ExitStatus = 127

func (s ExitStatus) Error() string { return "the command exited with status " + strconv.Itoa(int(s)) }

// Streams are a command's input and outputs. In may be nil.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
	// TTY gives the command a terminal. The process's standard input and output must be a terminal.
	TTY bool
}

// Run runs a command until it exits. It returns an ExitStatus if the status is not 0.
func Run(ctx context.Context, access kubeconfig.Access, namespace, pod, container string, command []string, s Streams) error {
	at, err := url.Parse(access.Server)
	if err != nil {
		return err
	}
	at = at.JoinPath("/api/v1/namespaces", namespace, "pods", pod, "exec")
	at.RawQuery = url.Values{
		"container": {container}, "command": command, "stdout": {"true"},
		"stdin": {strconv.FormatBool(s.In != nil)}, "stderr": {strconv.FormatBool(!s.TTY)}, "tty": {strconv.FormatBool(s.TTY)},
	}.Encode()
	executor, err := connect(ctx, access, at)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	options := remotecommand.StreamOptions{Stdin: s.In, Stdout: s.Out, Stderr: s.Err}
	if s.TTY {
		before, err := term.MakeRaw(int(os.Stdin.Fd()))
		if err != nil {
			return fmt.Errorf("configure the terminal: %w", err)
		}
		defer func() { _ = term.Restore(int(os.Stdin.Fd()), before) }()
		options.Tty, options.Stderr, options.TerminalSizeQueue = true, nil, &sizes{ctx: ctx}
	}
	err = executor.StreamWithContext(ctx, options)
	if exit, ok := errors.AsType[exec.CodeExitError](err); ok {
		return ExitStatus(exit.Code)
	}
	if err != nil && strings.Contains(err.Error(), "executable file not found") {
		_, _ = fmt.Fprintf(s.Err, "muster: the container has no program %q\n", command[0])
		return notFound
	}
	return err
}

// connect uses SPDY, because client-go's WebSocket client ignores the dialer of a kubeconfig with a proxy.
func connect(ctx context.Context, access kubeconfig.Access, at *url.URL) (remotecommand.Executor, error) {
	config, err := access.RESTConfig(ctx)
	if err != nil {
		return nil, err
	}
	tlsConfig, err := rest.TLSConfigFor(config)
	if err != nil {
		return nil, err
	}
	direct := &http.Transport{TLSClientConfig: tlsConfig, DialContext: config.Dial}
	upgrader, err := spdy.NewRoundTripperWithConfig(spdy.RoundTripperConfig{UpgradeTransport: direct, PingPeriod: pingInterval})
	if err != nil {
		return nil, err
	}
	authenticated, err := rest.HTTPWrappersForConfig(config, upgrader)
	if err != nil {
		return nil, err
	}
	return remotecommand.NewSPDYExecutorForTransports(authenticated, upgrader, http.MethodPost, at)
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
