//go:build root

package containerd_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd"
	"github.com/musterhq/muster/internal/testing/poll"
)

const (
	// gate makes a script wait until the test creates /go.
	gate = "until [ -e /go ]; do sleep 0.05; done; "
	// sleeper has a child that countSleepers counts.
	sleeper       = "/bin/sleep 4321; :"
	countSleepers = "cat /proc/[0-9]*/cmdline 2>/dev/null | busybox tr '\\0' _ | busybox grep -o 'sleep_432[1]' | busybox wc -l"
)

// shell runs scripts in one container.
type shell struct {
	t      *testing.T
	daemon *daemon
	r      *containerd.Runtime
	id     string
}

func newShell(t *testing.T, config runtime.ContainerConfig) *shell {
	t.Helper()
	s := &shell{t: t, daemon: startDaemon(t)}
	s.r = s.daemon.runtime(t)
	importBusybox(t, s.r)
	sandbox(t, s.r, "p")
	s.id = run(t, s.r, "p", config).ID
	last := s.daemon.runtime(t) // The test may close the others.
	t.Cleanup(func() {
		if err := last.RemoveSandbox(context.Background(), "p"); err != nil {
			t.Error(err)
		}
	})
	return s
}

func serving(t *testing.T) *shell {
	t.Helper()
	return newShell(t, runtime.ContainerConfig{Command: []string{"serve"}})
}

// await repeats a script until it prints want.
func (s *shell) await(script, want string) {
	s.t.Helper()
	poll.NoError(s.t, func() error {
		out, _, err := s.r.Exec(s.t.Context(), "p", s.id, []string{"sh", "-c", script}, poll.Limit)
		if got := strings.TrimSpace(string(out)); err == nil && got != want {
			return fmt.Errorf("%s: got %q, want %q", script, got, want)
		}
		return err
	})
}

// start streams a script, and returns once it runs. leave disconnects its client.
func (s *shell) start(name, script string, streams runtime.Streams) (leave func()) {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	done := make(chan error, 1)
	go func(r *containerd.Runtime) {
		_, err := r.Stream(ctx, "p", s.id, []string{"sh", "-c", "echo $$ >/" + name + "; " + script}, streams)
		done <- err
	}(s.r)
	s.await("[ -s /"+name+" ] && echo started", "started")
	return func() {
		s.t.Helper()
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			s.t.Errorf("%s ended with %v", name, err)
		}
	}
}

// awaitNoCommands waits until the pipes of all commands are removed.
func (s *shell) awaitNoCommands() {
	s.t.Helper()
	poll.NoError(s.t, func() error {
		left, err := filepath.Glob(filepath.Join(s.daemon.dir, "muster", "commands", "*", "*"))
		if len(left) > 0 {
			return fmt.Errorf("left behind: %v", left)
		}
		return err
	})
}

func openInput(t *testing.T) io.Reader {
	r, w := io.Pipe()
	t.Cleanup(func() { w.Close() })
	return r
}

type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestCommandOutlivesItsClientAndContainerd(t *testing.T) {
	s := serving(t)
	streams := runtime.Streams{Stdin: strings.NewReader(strings.Repeat("x", 2<<20)), Stdout: failingWriter{}}
	s.start("copy", gate+"head -c 1024k /dev/zero && busybox wc -c >/result", streams)()
	s.daemon.kill(syscall.SIGKILL)
	s.daemon.start(t)
	s.await(": >/go; cat /result", "2097152")
	s.awaitNoCommands()

	s.start("endless", "sleep 4321", runtime.Streams{})()
	if err := s.r.RemoveSandbox(t.Context(), "p"); err != nil {
		t.Fatal(err)
	}
	s.awaitNoCommands()
}

func TestTerminalIsHungUp(t *testing.T) {
	s := serving(t)
	for name, input := range map[string]io.Reader{"with-input": openInput(t), "without-input": nil} {
		script := "(trap '' HUP; echo >/ready; " + gate + "echo survived >/result) >/dev/null 2>&1 & " + sleeper
		leave := s.start(name, script, runtime.Streams{Stdin: input, TTY: true})
		s.await("[ -e /ready ] && "+countSleepers, "1")
		leave()
		s.await(countSleepers, "0")
		s.await(": >/go; cat /result", "survived")
		s.await("busybox rm /go /ready /result", "")
		s.awaitNoCommands()
	}
}

func TestNextAgentRecoversCommands(t *testing.T) {
	s := serving(t)
	s.start("migration", "cat; head -c 1024k /dev/zero && "+gate+"echo finished >/result", runtime.Streams{Stdin: openInput(t)})
	s.start("terminal", sleeper, runtime.Streams{Stdin: openInput(t), TTY: true})
	s.start("short", "until [ -e /stop ]; do sleep 0.05; done", runtime.Streams{})
	first := s.r
	go func() { _, _, _ = first.Exec(t.Context(), "p", s.id, []string{"sh", "-c", sleeper}, 0) }()
	s.await(countSleepers, "2")
	first.Close()

	s.r = s.daemon.runtime(t)
	s.await(": >/stop; [ -d /proc/$(cat /short) ] || echo exited", "exited")
	for range 2 {
		if err := s.r.RecoverCommands(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	s.await(countSleepers, "0")
	s.await(": >/go; cat /result", "finished")
	s.awaitNoCommands()
}

// The container prints while its input is still in the console's socket.
func TestAttachDeliversInputAfterItsClientHasLeft(t *testing.T) {
	script := gate + "head -c 1024k /dev/zero; busybox wc -c >/result; exec serve"
	s := newShell(t, runtime.ContainerConfig{Command: []string{"sh", "-c", script}, Stdin: true, StdinOnce: true})
	ctx, cancel := context.WithCancel(t.Context())
	input, feed := io.Pipe()
	go func() {
		_, _ = feed.Write(make([]byte, 128<<10))
		cancel()
		feed.Close()
	}()
	if err := s.r.Attach(ctx, "p", s.id, runtime.Streams{Stdin: input}); !errors.Is(err, context.Canceled) {
		t.Errorf("ended with %v", err)
	}
	s.await(": >/go; cat /result", "131072")
}
