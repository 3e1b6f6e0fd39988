// Package ssh runs scripts on another machine through the system's ssh, with one login for all of them.
//
// The remote command is the single word sh, which every login shell understands. Scripts, files and secrets travel
// on its standard input, so no process list shows them. A random marker ends each response. The shell may read ahead,
// so a Session sends nothing until the previous response has arrived.
package ssh

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/musterhq/muster/internal/text/shell"
)

const (
	// loginTimeout leaves time to confirm a host key and to type a passphrase.
	loginTimeout = 3 * time.Minute
	// closeTimeout is the time for the remote shell to exit.
	closeTimeout = 2 * time.Second
	// maxOutput limits one line, and the result of one query, in bytes.
	maxOutput = 1 << 20
)

// ErrClosed means that ssh has exited.
var ErrClosed = errors.New("the SSH connection ended")

// ScriptError means that a script has failed on the machine.
type ScriptError struct {
	// Message is the end of the script's messages, without control characters.
	Message string
}

func (e *ScriptError) Error() string { return e.Message }

// Client starts ssh.
type Client struct {
	// Arguments are the user's options. They take precedence over those of this package.
	Arguments []string
	// Stderr receives ssh's messages. Prompts use the terminal.
	Stderr io.Writer
}

// Session is a shell on a machine. It runs one script at a time, and ends if a script's context is canceled.
type Session struct {
	command *exec.Cmd
	in      io.WriteCloser
	out     io.Closer
	lines   *bufio.Scanner
	marker  string
}

// Open logs in to a destination.
func (c Client) Open(ctx context.Context, destination string) (*Session, error) {
	return c.open(ctx, destination, "-o", "ClearAllForwardings=yes")
}

func (c Client) open(ctx context.Context, destination string, options ...string) (*Session, error) {
	arguments := slices.Concat(c.Arguments, options, []string{
		"-T", "-o", "RemoteCommand=none", "-o", "ConnectTimeout=30", "-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=5",
		"--", destination, "sh",
	})
	command := exec.Command("ssh", arguments...)
	command.Stderr = &lineWriter{to: c.Stderr, prefix: destination + ": "}
	command.WaitDelay = time.Second // A jump host's ssh or a ControlMaster may keep the pipe open.
	in, err := command.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, fmt.Errorf("%w: install the OpenSSH client", err)
	}
	s := &Session{command: command, in: in, out: out, lines: bufio.NewScanner(out), marker: rand.Text()}
	s.lines.Buffer(nil, maxOutput)
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	var greeting tail
	if _, err := s.exchange(ctx, block(s.report("0")), greeting.add); err != nil {
		s.Close()
		for _, line := range greeting.lines { // A cloud image may name the user to log in as.
			_, _ = fmt.Fprintf(c.Stderr, "%s: %s\n", destination, line)
		}
		return nil, fmt.Errorf("log in: %w: check that `%s` works", err, c.commandLine(destination, "true"))
	}
	return s, nil
}

// commandLine returns an ssh command for the user to run.
func (c Client) commandLine(arguments ...string) string {
	return shell.Join(slices.Concat([]string{"ssh"}, c.Arguments, arguments)...)
}

// Close logs out.
func (s *Session) Close() {
	_ = s.in.Close()
	timer := time.AfterFunc(closeTimeout, func() { _ = s.command.Process.Kill() })
	defer timer.Stop()
	_ = s.command.Wait() // Each script has reported its own result.
}

// kill prefers SIGTERM, which lets ssh restore the terminal at a prompt. Windows has no such signal.
func (s *Session) kill() {
	if err := s.command.Process.Signal(syscall.SIGTERM); err != nil {
		_ = s.command.Process.Kill()
	}
	_ = s.in.Close()
	_ = s.out.Close()
}

// report returns the command that ends a response.
func (s *Session) report(status string) string {
	return fmt.Sprintf(`printf '\n%s %%s\n' %s`, s.marker, status)
}

// exchange sends a request, and passes each line of the response to a function. It returns whether the status is 0.
func (s *Session) exchange(ctx context.Context, request io.Reader, each func(string)) (bool, error) {
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	stop := context.AfterFunc(ctx, s.kill)
	defer stop()
	if _, err := io.Copy(s.in, request); err != nil {
		timer := time.AfterFunc(closeTimeout, s.kill) // The remaining output may say why.
		defer timer.Stop()
	}
	for s.lines.Scan() {
		status, isEnd := strings.CutPrefix(s.lines.Text(), s.marker+" ")
		if isEnd {
			return status == "0", nil
		}
		each(s.lines.Text())
	}
	if s.lines.Err() != nil {
		s.kill()
	}
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	return false, ErrClosed
}

// call is exchange for a response that consists of messages.
func (s *Session) call(ctx context.Context, request io.Reader, show func(string)) error {
	messages := tail{show: show}
	succeeded, err := s.exchange(ctx, request, messages.add)
	if err != nil || succeeded {
		return err
	}
	return &ScriptError{Message: messages.String()}
}

// block returns a request. One that was cut short lacks the closing brace, and runs nothing.
func block(commands ...string) io.Reader {
	return strings.NewReader("{\n" + strings.Join(commands, "\n") + "\n}\n")
}

// Do runs a script in the session's shell, so later scripts see its variables and functions.
func (s *Session) Do(ctx context.Context, script string) error {
	return s.call(ctx, block("{", script, "} </dev/null 2>&1", s.report("$?")), nil)
}

// Run runs a script, and shows each line of its output. The script runs to its end even if the connection is lost,
// because the second cat then takes its output.
func (s *Session) Run(ctx context.Context, script string, show func(string)) error {
	return s.call(ctx, block("{ (", script, ") </dev/null 2>&1", s.report("$?"), "} | { cat; cat >/dev/null; }"), show)
}

// Query returns the standard output of a script, which is untrusted. An error has only its standard error.
func (s *Session) Query(ctx context.Context, script string) ([]byte, error) {
	var out bytes.Buffer
	request := block("{ messages=$( (", script, ") </dev/null 2>&1 >&3); } 3>&1", s.report("$?"))
	succeeded, err := s.exchange(ctx, request, func(line string) {
		out.WriteString(line + "\n")
		if out.Len() > maxOutput {
			s.kill()
		}
	})
	if err != nil {
		return nil, err
	}
	if !succeeded {
		return nil, s.Do(ctx, `printf %s "$messages"; false`)
	}
	return bytes.TrimSpace(out.Bytes()), nil
}

// Upload writes a file, relative to the shell's working directory.
func (s *Session) Upload(ctx context.Context, name string, content []byte) error {
	// The content is consumed even on a full disk. Otherwise the shell would run the rest as commands.
	receive := fmt.Sprintf("{ head -c %d || kill $$; } | { cat >%s || { cat >/dev/null; false; }; } 2>&1", len(content), shell.Quote(name))
	if err := s.call(ctx, block(s.report("0"), receive, s.report("$?")), nil); err != nil {
		return err
	}
	return s.call(ctx, bytes.NewReader(content), nil)
}
